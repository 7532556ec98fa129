"""A run as its report.json describes it; parts may be missing."""

import math
from bisect import bisect_right
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cached_property
from typing import Any

from loadtest.report.files import Spans, merge_spans

_SUMMED = 4  # points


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

    def has(self, name: str) -> bool:
        """Whether a series has a value."""
        return any(math.isfinite(one) for one in self.series(name))

    def series(self, name: str) -> list[float]:
        """The points of a series, NaN where there is no value; empty if there is no such series."""
        if name == "origin_offload":
            pairs = zip(self.series("requests_rps"), self.series("origin_rps"), strict=False)
            return [1 - origin / requests if requests else 1.0 for requests, origin in pairs]
        if name == "bitrate_kbps":
            return _ratios([8 * one / 1000 for one in self.series("media_bytes")], self.series("media_s"))
        if name == "hit_ratio" and self.kind == "drive":
            results = [self.series(f"cache_{one}") for one in ("hit", "miss", "origin")]
            return _ratios(results[0], [sum(one) for one in zip(*results, strict=True)])
        points = self.report.get("series", {}).get(name, [])
        return [math.nan if one is None else float(one) for one in points[: len(self.times)]]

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
    """Of sums over several points: the video of a second may come with the audio of another."""
    spans = [slice(max(0, end - _SUMMED), end) for end in range(1, len(parts) + 1)]
    return [sum(parts[one]) / whole if (whole := sum(wholes[one])) else math.nan for one in spans]
