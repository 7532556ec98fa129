"""A histogram with the buckets of a Prometheus histogram. Observing a value is cheap enough for every datagram."""

from bisect import bisect_left
from collections.abc import Iterator


class Histogram:
    """Counts values by bucket: one for each of the ascending, inclusive upper `bounds`, and one for the rest."""

    __slots__ = ("bounds", "counts", "total")

    def __init__(self, bounds: tuple[float, ...]) -> None:
        self.bounds = bounds
        self.counts = [0] * (len(bounds) + 1)
        self.total = 0.0  # sum of all values

    def observe(self, value: float) -> None:
        """Count one value."""
        self.counts[bisect_left(self.bounds, value)] += 1
        self.total += value

    def __add__(self, other: Histogram) -> Histogram:
        both = Histogram(self.bounds)
        both.counts = [count + more for count, more in zip(self.counts, other.counts, strict=True)]
        both.total = self.total + other.total
        return both

    def cumulative(self) -> Iterator[tuple[float, int]]:
        """Each bound, infinity last, with the number of values up to it."""
        count = 0
        for bound, added in zip((*self.bounds, float("inf")), self.counts, strict=True):
            count += added
            yield bound, count
