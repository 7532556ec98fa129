"""The subject "orders" of `edge.decide`."""
