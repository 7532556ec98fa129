"""Benchmarks and the other checks of edge itself: the comparison with nginx, soak runs and random faults."""
