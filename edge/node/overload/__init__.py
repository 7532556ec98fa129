"""The subject "overload" of `edge.node`."""
