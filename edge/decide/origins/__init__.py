"""The subject "origins" of `edge.decide`."""
