"""Latency histograms that can be added without loss: HDR, 1 µs to 60 s."""

from collections.abc import Iterable

from hdrh.histogram import HdrHistogram  # type: ignore[import-untyped]

FINE, COARSE = 3, 2  # significant digits
_MAX_US = 60_000_000
_WAITING_MAX = 256
_PERCENTILES = {"p50": 50.0, "p90": 90.0, "p99": 99.0, "p999": 99.9}


class Histogram:
    """Counts durations; only histograms with the same number of significant digits can be added."""

    def __init__(self, digits: int = FINE) -> None:
        self._counted = HdrHistogram(1, _MAX_US, digits)
        self._waiting: list[float] = []  # many at once are counted in less time

    def record(self, seconds: float) -> None:
        """Count a duration; those above a minute count as a minute."""
        self._waiting.append(seconds)
        if len(self._waiting) >= _WAITING_MAX:
            self._count_waiting()

    @property
    def _hdr(self) -> HdrHistogram:
        self._count_waiting()
        return self._counted

    def _count_waiting(self) -> None:
        for seconds in self._waiting:
            self._counted.record_value(min(_MAX_US, max(1, round(seconds * 1e6))))
        self._waiting.clear()

    def add(self, encoded: str) -> None:
        """Add another histogram."""
        self._hdr.add(HdrHistogram.decode(encoded.encode()))

    def encode(self) -> str:
        """As base64 in the format that all HDR libraries read."""
        return str(self._hdr.encode().decode())

    def reset(self) -> None:
        """Remove all counts."""
        self._hdr.reset()

    @property
    def count(self) -> int:
        """Number of durations."""
        return int(self._hdr.get_total_count())

    def percentile_ms(self, percentile: float) -> float:
        """A percentile in milliseconds; 0 if there is no duration."""
        if not self.count:  # the library would search all buckets
            return 0.0
        return float(self._hdr.get_value_at_percentile(percentile)) / 1000

    def figures(self) -> dict[str, float]:
        """Count, percentiles and maximum, milliseconds."""
        percentiles = {name: self.percentile_ms(percentile) for name, percentile in _PERCENTILES.items()}
        return {
            "count": self.count,
            **percentiles,
            "max": self._hdr.get_max_value() / 1000 if self.count else 0.0,
        }


def merge_histograms(encoded: Iterable[str]) -> Histogram:
    """The sum of several histograms."""
    total = Histogram()
    for one in encoded:
        total.add(one)
    return total
