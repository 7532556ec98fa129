"""The subject "routing" of `edge.node`."""
