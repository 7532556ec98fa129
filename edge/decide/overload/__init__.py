"""The subject "overload" of `edge.decide`."""
