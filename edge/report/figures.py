"""Adds up the sums and curves of all nodes. Negative values become zero only after that."""

import math
from array import array
from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from itertools import pairwise
from statistics import fmean

from edge.decide.viewers.health import UNREACHABLE
from edge.report.answers import Curves, keep_most_watched, most_watched, stream_id
from edge.report.pacing import paced
from edge.report.records import (
    BLOCK_S,
    CDN_BYTES,
    CDN_SESSIONS,
    FROM_ORIGINS,
    REFUSED,
    SENT,
    STEP_S,
    STRANDED,
    TOTAL,
    TROUBLE,
    VIEWERS,
    NameOf,
    Series,
    Span,
    Sums,
    decode,
    empty_series,
    merge_series,
    unpack,
)
from edge.report.schema import Audience, Curve, OtherCdn, Trouble
from edge.state.bounded import BoundedDict
from edge.state.viewers.usage import OTHER

STREAMS_LISTED = 100
STREAMS_PLOTTED = 3
POINTS_MAX = 720
_STREAM_STEPS_MAX = 310_000  # that one node sends; so a longer span has the peaks of fewer streams
_STREAM_IDS_MAX = 200
_STREAMS_ADDED_MAX = 5000
_ZONE_PEAKS_MAX = 64
_COUNTED_AFTER_S = 2.0  # by then, nodes have counted a step
_ZONE = "zone"  # a group of viewers


@dataclass(eq=False, repr=False)
class SpanFigures:
    """The figures of a span. Add the totals of all nodes, choose the streams, and add the curves."""

    span: Span  # of the report
    name_of: NameOf  # the stream of a playlist
    # Whether a node's own figures cover some time. Then others' figures of its viewers do not count.
    has_recorded: Callable[[str, float, float], bool]

    def __post_init__(self) -> None:
        self._totals = defaultdict[str, dict[str, float]](dict)  # by group and name
        self._zones = defaultdict[str, dict[str, float]](dict)  # by VIEWERS or SENT, and zone
        self._series = defaultdict[tuple[str, str], dict[int, Series]](dict)  # by group, name and block
        self._stranded: dict[tuple[str, int], Series] = {}  # by node and block
        self._aliases = BoundedDict[str, str](_STREAMS_ADDED_MAX)  # streams, by what other nodes call them
        self._chosen: dict[str, str] = {}  # streams, by id

    def add_totals(self, zone: str, totals: Mapping[str, Mapping[str, float]]) -> None:
        """Add those of one node."""
        for group, amounts in totals.items():
            table = self._totals[group]
            for given, amount in amounts.items():
                name = self.name_of(given) if group in (VIEWERS, SENT) else given
                table[name] = table.get(name, 0.0) + amount
                if name != given:
                    self._aliases.put(given, name)
        for name in (VIEWERS, SENT):
            self._zones[name][zone] = self._zones[name].get(zone, 0.0) + totals.get(TOTAL, {}).get(name, 0.0)
        if len(self._totals[VIEWERS]) > 2 * _STREAMS_ADDED_MAX:
            keep_most_watched(self._totals, _STREAMS_ADDED_MAX)

    def choose_streams(self) -> list[str]:
        """Return the ids of the streams whose curves are needed."""
        streams = most_watched(self._totals, min(STREAMS_LISTED, _STREAM_STEPS_MAX // self.span.steps))
        names = [(name, name) for name in streams]
        names += [(alias, name) for alias, name in self._aliases.items() if name in streams]
        self._chosen = {stream_id(given): name for given, name in names[:_STREAM_IDS_MAX]}
        return list(self._chosen)

    def add_curves(self, zone: str, curves: Curves) -> None:
        """Add those of one node."""
        has_peak = zone in most_watched(self._zones, _ZONE_PEAKS_MAX)
        for block, data in paced(curves):
            sums = defaultdict(dict, decode(data, Sums) or {})
            parts = [(TOTAL, name, packed) for name, packed in sums[TOTAL].items()]
            parts += [(TOTAL, TROUBLE, packed) for packed in sums[TROUBLE].values()]
            parts += [
                (VIEWERS, name, sums[VIEWERS][ident])
                for ident, name in self._chosen.items()
                if ident in sums[VIEWERS]
            ]
            if has_peak and VIEWERS in sums[TOTAL]:
                parts.append((_ZONE, zone, sums[TOTAL][VIEWERS]))
            for group, name, packed in parts:
                merge_series(self._series[group, name], block, unpack(packed))
            for node, packed in sums[STRANDED].items():  # all other nodes count the same viewers
                merge_series(self._stranded, (node, block), unpack(packed), max)

    def count_stranded(self, now_s: float) -> None:
        """After the last curves: add the viewers of lost nodes to those in trouble."""
        reasons = self._totals[TROUBLE]
        for (node, block), series in paced(self._stranded.items()):
            for step, start_s in enumerate(range(block * BLOCK_S, (block + 1) * BLOCK_S, STEP_S)):
                end_s = min(start_s + STEP_S, now_s - _COUNTED_AFTER_S)
                if series[step] and self.has_recorded(node, min(start_s, end_s), end_s):
                    series[step] = 0
            merge_series(self._series[TOTAL, TROUBLE], block, series)
            reasons[UNREACHABLE] = reasons.get(UNREACHABLE, 0.0) + sum(series[self.span.part_of(block)])

    def total(self) -> Audience:
        """Of the whole cluster."""
        totals = self._totals[TOTAL]
        return _audience("", self._peak(TOTAL, VIEWERS), totals.get(VIEWERS, 0), totals.get(SENT, 0))

    def streams(self) -> list[Audience]:
        """Those that were watched most, and then the rest."""
        names = most_watched(self._totals, STREAMS_LISTED)
        streams = [self._part(self._totals, VIEWERS, name) for name in paced(names)]
        rest = _audience(OTHER, None, self._rest(VIEWERS, names), self._rest(SENT, names))
        return [stream for stream in (*streams, rest) if stream.viewer_minutes or stream.sent_bytes]

    def zones(self) -> list[Audience]:
        """All zones, the one with most viewer time first."""
        names = most_watched(self._zones, len(self._zones[VIEWERS]))
        return [self._part(self._zones, _ZONE, name) for name in paced(names)]

    def trouble(self) -> Trouble:
        """Viewers who have vanished no longer watch, but belong to the time of which a share was trouble."""
        reasons = self._totals[TROUBLE]
        troubled_s = sum(reasons.values())
        all_s = self._totals[TOTAL].get(VIEWERS, 0) + reasons.get("vanished", 0) + reasons.get(UNREACHABLE, 0)
        minutes = {
            reason: round(viewer_s / 60, 2) for reason, viewer_s in sorted(reasons.items()) if viewer_s
        }
        share = round(troubled_s / max(1, all_s, troubled_s), 6)
        return Trouble(share, minutes, *self._peak(TOTAL, TROUBLE), *self._peak(TOTAL, REFUSED))

    def origin_bytes(self) -> int:
        """What all origins have sent to nodes."""
        return round(self._totals[TOTAL].get(FROM_ORIGINS, 0))

    def cdns(self) -> list[OtherCdn]:
        """Those that got sessions."""
        return [
            OtherCdn(name, round(sessions), round(self._totals[CDN_BYTES].get(name, 0)))
            for name, sessions in sorted(self._totals[CDN_SESSIONS].items())
        ]

    def curve(self, now_s: float) -> Curve:
        """The steps that are complete, in at most `POINTS_MAX` points."""
        count = max(0, min(self.span.steps, int(now_s - _COUNTED_AFTER_S - self.span.start_s) // STEP_S))
        width = max(1, math.ceil(count / POINTS_MAX))

        def points(group: str, name: str, reduce: Callable[[Sequence[float]], float]) -> list[float]:
            steps = self._steps(group, name)[:count]
            parts = (steps[first : first + width] for first in paced(range(0, count, width)))
            return [round(max(0.0, reduce(part)) / STEP_S, 2) for part in parts]

        sent = points(TOTAL, SENT, fmean)
        watching = points(TOTAL, VIEWERS, fmean)
        # Bytes count at once, and viewers some seconds later. So a single step has no bitrate if the audience doubles
        # or halves in the next one.
        if width == 1:
            pairs = pairwise([*watching, *watching[-1:]])
            watching = [viewers if viewers / 2 <= later <= 2 * viewers else 0 for viewers, later in pairs]
        return Curve(
            step_s=width * STEP_S,
            viewers=points(TOTAL, VIEWERS, max),
            in_trouble=points(TOTAL, TROUBLE, max),
            refused=points(TOTAL, REFUSED, max),
            kbps=[
                _kbps(rate / viewers) if viewers >= 0.5 else None
                for rate, viewers in zip(sent, watching, strict=True)
            ],
            sent_kbps=[_kbps(rate) for rate in sent],
            origin_kbps=[_kbps(rate) for rate in points(TOTAL, FROM_ORIGINS, fmean)],
            streams={
                name: points(VIEWERS, name, max) for name in most_watched(self._totals, STREAMS_PLOTTED)
            },
        )

    def _part(self, totals: Mapping[str, Mapping[str, float]], group: str, name: str) -> Audience:
        viewer_s = totals[VIEWERS].get(name, 0)
        peak = self._peak(group, name) if (group, name) in self._series or not viewer_s else None
        return _audience(name, peak, viewer_s, totals[SENT].get(name, 0))

    def _rest(self, group: str, names: list[str]) -> float:
        """What is not of these streams, unless that is only the error of rounding."""
        total = self._totals[TOTAL].get(group, 0)
        rest = total - sum(self._totals[group].get(name, 0) for name in names)
        return rest if rest > 1e-6 * total else 0.0

    def _peak(self, group: str, name: str) -> tuple[int, float | None]:
        """The most viewers, and the first step that had so many."""
        steps = self._steps(group, name)
        if (peak := round(max(steps) / STEP_S)) <= 0:
            return 0, None
        least = (peak - 0.5) * STEP_S
        return peak, self.span.start_s + STEP_S * next(
            step for step, value in enumerate(steps) if value >= least
        )

    def _steps(self, group: str, name: str) -> Series:
        blocks = self._series.get((group, name), {})
        steps = array("f")
        for block in self.span.blocks:
            steps += (blocks.get(block) or empty_series())[self.span.part_of(block)]
        return steps


def _audience(
    name: str, peak: tuple[int, float | None] | None, viewer_s: float, sent_bytes: float
) -> Audience:
    viewers, at_s = peak or (None, None)
    kbps = _kbps(sent_bytes / viewer_s) if viewer_s >= 1 else None
    return Audience(name, viewers, at_s, round(max(0, viewer_s) / 60, 2), round(sent_bytes), kbps)


def _kbps(bytes_per_s: float) -> int:
    return round(8 * bytes_per_s / 1000)
