"""`edge` and plain nginx caches, with the same viewers and faults, as real processes in network namespaces."""
