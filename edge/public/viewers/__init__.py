"""The subject "viewers" of `edge.public`."""
