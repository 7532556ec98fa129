"""The subject "viewers" of `edge.node`."""
