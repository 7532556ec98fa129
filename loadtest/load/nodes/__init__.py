"""Real nodes as processes on loopback, and hosts of their own in network namespaces."""
