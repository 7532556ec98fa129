"""The subject "orders" of `edge.state`."""
