"""The subject "viewers" of `edge.decide`."""
