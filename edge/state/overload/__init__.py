"""The subject "overload" of `edge.state`."""
