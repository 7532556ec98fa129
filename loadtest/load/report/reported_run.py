"""A run as its report.json describes it; parts may be missing."""

import math
from bisect import bisect_right
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import cached_property
from statistics import median
from typing import Any

from loadtest.load.report.files import Spans, mean, merge_spans

_WINDOW_MIN_S = 4
_RATES = ("requests", "mbps", "held_back", "processor")  # of a drive; they swing with each segment
# How the seconds of a window are combined. Those without responses have 0, and do not count.
_LATENCIES: dict[str, Callable[[list[float]], float]] = {"p50_ms": median, "p99_ms": max}


@dataclass(frozen=True)
class ReportedRun:
    """One run on a page; the label distinguishes two runs on the same page."""

    report: dict[str, Any]
    label: str = ""

    @property
    def kind(self) -> str:
        """`sim` or `drive`."""
        return str(self.report.get("kind", "sim"))

    @property
    def spans(self) -> Spans:
        """The times that were simulated or measured, seconds."""
        if periods := self.report.get("stretches"):
            return merge_spans((float(one["begin_s"]), float(one["end_s"])) for one in periods)
        return [(min(self.times), max(self.times) or 1.0)] if self.times else [(0.0, 1.0)]

    @cached_property
    def times(self) -> list[float]:
        """The time of each point of the series."""
        return [float(one) for one in self.report.get("series", {}).get("t_s", [])]

    @cached_property
    def window_s(self) -> int:
        """The time over which rates of a drive are averaged: a whole number of segments."""
        media_s, segments = (
            self.report.get("counts", {}).get("media_s"),
            sum(self.report.get("rungs", {}).values()),
        )
        segment_s = max(1, round(media_s / segments)) if media_s and segments else 2
        return segment_s * math.ceil(_WINDOW_MIN_S / segment_s)

    def has(self, name: str) -> bool:
        """Whether a series has a value."""
        return any(math.isfinite(one) for one in self.series(name))

    def series(self, name: str) -> list[float]:
        """The points of a series, NaN where there is no value; empty if there is no such series."""
        if name == "origin_offload":
            pairs = zip(self.series("requests_rps"), self.series("origin_rps"), strict=False)
            return [1 - origin / requests if requests else 1.0 for requests, origin in pairs]
        return self._drive_series(name) if self.kind == "drive" else self._points(name)

    def _drive_series(self, name: str) -> list[float]:
        if name == "bitrate_kbps":
            return _ratios([8 * one / 1000 for one in self._means("media_bytes")], self._means("media_s"))
        if name == "hit_ratio":
            results = [self._means(f"cache_{one}") for one in ("hit", "miss", "origin")]
            return _ratios(results[0], [sum(one) for one in zip(*results, strict=True)])
        if combine := _LATENCIES.get(name):
            return [combine([ms for ms in one if ms > 0] or [math.nan]) for one in self._windows(name)]
        return self._means(name) if name in _RATES else self._points(name)

    def _points(self, name: str) -> list[float]:
        points = self.report.get("series", {}).get(name, [])
        return [math.nan if one is None else float(one) for one in points[: len(self.times)]]

    def _windows(self, name: str) -> list[list[float]]:
        """For each point, the values of the `window_s` that end with it."""
        points = self._points(name)
        starts = (bisect_right(self.times, at_s - self.window_s) for at_s in self.times[: len(points)])
        return [points[start : end + 1] for end, start in enumerate(starts)]

    def _means(self, name: str) -> list[float]:
        return [mean(one) for one in self._windows(name)]

    def pieces(self, name: str) -> Iterator[tuple[list[float], list[float]]]:
        """Times and values of a series, separate for each span, so that no line crosses a gap."""
        starts = [start_s for start_s, _ in self.spans]
        pieces: dict[int, tuple[list[float], list[float]]] = {}
        for at_s, value in zip(self.times, self.series(name), strict=False):
            times, values = pieces.setdefault(bisect_right(starts, at_s), ([], []))
            times.append(at_s)
            values.append(value)
        yield from pieces.values()


def _ratios(parts: list[float], wholes: list[float]) -> list[float]:
    return [part / whole if whole else math.nan for part, whole in zip(parts, wholes, strict=True)]
