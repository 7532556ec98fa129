"""The subject "origins" of `edge.node`."""
