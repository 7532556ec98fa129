"""The subject "viewers" of `edge.state`."""
