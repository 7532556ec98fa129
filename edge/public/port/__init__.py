"""The subject "port" of `edge.public`."""
