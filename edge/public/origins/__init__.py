"""The subject "origins" of `edge.public`."""
