"""The subject "orders" of `edge.node`."""
