"""The subject "routing" of `edge.public`."""
