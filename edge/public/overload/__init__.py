"""The subject "overload" of `edge.public`."""
