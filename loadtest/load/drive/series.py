"""Counts of all workers for each second, as series of a report."""

import math
from collections import Counter, defaultdict
from collections.abc import Sequence
from dataclasses import dataclass, field

from loadtest.load.drive.counters import SecondCounts
from loadtest.load.drive.histograms import COARSE, Histogram
from loadtest.load.report.files import mean, thin_series

_WORST = ("p50_ms", "p99_ms", "lateness_ms", "processor")  # combined by their maximum, and not by mean or sum
_SUMS = (
    *("viewers", "starting", "stalled", "lowered", "requests", "failed", "held_back"),
    *("media_bytes", "media_s", "cache_hit", "cache_miss", "cache_origin"),
)
Series = dict[str, list[float]]


@dataclass(slots=True)
class Second:
    """One second of all workers."""

    workers: int = 0  # that have reported
    sums: defaultdict[str, float] = field(default_factory=lambda: defaultdict(int))  # as in `SecondCounts`
    errors: Counter[str] = field(default_factory=Counter)
    p50_ms: float = 0.0
    p99_ms: float = 0.0
    lateness_ms: float = 0.0
    processor: float = 0.0  # of the busiest worker, as a share of a core
    latencies: Histogram | None = field(default_factory=lambda: Histogram(COARSE))


class SecondsLog:
    """Adds up the counts of all workers for each second."""

    def __init__(self, workers: int) -> None:
        self._workers = workers
        self._rows: list[Second] = []
        self.complete: list[Second] = []  # those that all workers have reported

    def add(self, counts: SecondCounts) -> bool:
        """Add one second of one worker; whether that second is complete now."""
        while len(self._rows) <= counts.second:
            self._rows.append(Second())
        row = self._rows[counts.second]
        assert row.latencies
        row.workers += 1
        for name, value in counts.sums.items():
            row.sums[name] += value
        row.errors.update(counts.errors)
        row.lateness_ms = max(row.lateness_ms, round(1000 * counts.lateness_s, 1))
        row.processor = max(row.processor, round(counts.processor, 3))
        row.latencies.add(counts.latencies)
        if row.workers < self._workers:
            return False
        row.p50_ms, row.p99_ms = row.latencies.percentile_ms(50), row.latencies.percentile_ms(99)
        row.latencies = None  # thousands of histograms would fill the memory
        self.complete.append(row)
        return True

    def series(self, wanted: Sequence[float]) -> Series:
        """Series of at most 2,000 points; `wanted` has the viewers of the scenario for each second."""
        rows = self.complete
        series: Series = {"t_s": [float(second) for second in range(len(rows))]}
        series["wanted"] = [round(one, 3) for one in wanted[: len(rows)]]
        series |= {name: [round(one.sums[name], 3) for one in rows] for name in _SUMS}
        series["mbps"] = [round(8 * one.sums["bytes"] / 1e6, 3) for one in rows]
        return _thin(series | {name: [getattr(one, name) for one in rows] for name in _WORST})


def add_series(machines: Sequence[Series], offsets_s: Sequence[float]) -> Series:
    """The sum of several machines' series, each of which began later than the first by an offset."""
    pairs = list(zip(machines, offsets_s, strict=True))
    length = max(math.ceil(one["t_s"][-1] + offset_s) + 1 for one, offset_s in pairs)
    total: Series = {"t_s": [float(second) for second in range(length)]}
    for name in (name for name in machines[0] if name != "t_s" and all(name in one for one in machines)):
        values = [0.0] * length
        for one, offset_s in pairs:
            for second, value in _by_second(one["t_s"], one[name]):
                index = second + round(offset_s)
                if index < length:
                    values[index] = max(values[index], value) if name in _WORST else values[index] + value
        total[name] = [round(value, 3) for value in values]
    return _thin(total)


def _by_second(times: list[float], values: list[float]) -> list[tuple[int, float]]:
    """A value for each second; a point of a thinned series stands for several."""
    ends = [*times[1:], times[-1] + 1]
    return [
        (second, value)
        for at_s, end_s, value in zip(times, ends, values, strict=True)
        for second in range(int(at_s), int(end_s))
    ]


def _thin(series: Series) -> Series:
    return thin_series(series, lambda name: max if name in _WORST else lambda values: round(mean(values), 3))
