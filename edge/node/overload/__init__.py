"""The loops that measure a node, call `edge.decide.overload`, and tell the cluster the results."""
