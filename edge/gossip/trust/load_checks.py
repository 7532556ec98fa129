"""Checks whether a node's load reports are possible, given its earlier reports and the capacity of the other nodes.

A viewer counts for ten seconds after its last request (`edge.state.viewers.active`).
So viewers that were gained between two
reports must still be in any report of the next seconds; a node whose count drops earlier does not count viewers.
"""

import math
from collections import deque
from dataclasses import dataclass, field
from statistics import median
from typing import NamedTuple

from edge.gossip.trust.reputation import Fault
from edge.model import REPORT_STEPS_PER_S, Load
from edge.state.reports import Report

CHECK_EVERY_S = 0.5
_VIEWER_S = 8.0  # a viewer counts at least this long; less than ten seconds because reports arrive late
_DROP_SHARE = 0.5  # a drop is large below this share of the viewers,
_DROP_MIN = 10  # less this many
# A capacity is false if it exceeds both its own maximum and the median of all nodes by the first factor, or the median
# alone by the second one.
CAPACITY_GROWTH_MAX = 4
CAPACITY_OUTLIER = 64
_CAPACITIES_MIN = 4  # needed for a median
# A node that has found a thin link counts with at least this, or those that know no limit yet would look like liars.
_THIN_LINK_CAPACITY = 4000


class LoadFloor(NamedTuple):
    """Viewers that a node reported before its count dropped. They can only have left gradually."""

    streams: int
    at: float

    def viewers(self, now: float) -> int:
        """Return how many of them may still be there; the number falls to 0 within `_VIEWER_S`."""
        return max(0, int(self.streams * (1 - (now - self.at) / _VIEWER_S)))


@dataclass(slots=True, eq=False, repr=False)
class LoadHistory:
    """Load reports of one process during the last seconds."""

    since: float  # time of the first report
    generation: int = 0  # start of the process, see `edge.model.generation_of`
    version: int = -1  # of the latest report that was checked
    capacity: int = 0  # the largest plausible one so far
    floor: LoadFloor | None = None  # set while the node reports a sudden drop
    _maxima: tuple[int, int] = (0, 0)  # most viewers in the current window and in the previous one
    _window_start: float = field(init=False)
    _reports: deque[tuple[float, int, int]] = field(init=False)

    def __post_init__(self) -> None:
        self._window_start = self.since
        self._reports = deque(maxlen=int(_VIEWER_S / CHECK_EVERY_S) + 2)

    def check(self, report: Report[Load], cluster_median: float) -> Fault | None:
        """Add a report that is newer than all before, and return what is impossible about it, if anything.

        `cluster_median` is the median capacity of all nodes; 0 if it is not known.
        """
        load = report.value
        swings = self._swings(report)
        self.floor = self._find_floor(report)
        self.version = report.version
        self._reports.append((report.at, report.version, load.streams))
        if cluster_median and self._is_too_large(load.viewers_max, cluster_median):
            return Fault.CAPACITY
        self.capacity = max(self.capacity, load.viewers_max)
        return Fault.SWING if swings else None

    def max_streams(self, since: float) -> int:
        """Return the most viewers in any report since `since`, or in the latest report."""
        latest = self._reports[-1][2] if self._reports else 0
        return max([latest, *(streams for at, _, streams in self._reports if at >= since)])

    def _is_too_large(self, capacity: int, cluster_median: float) -> bool:
        own_limit = CAPACITY_GROWTH_MAX * (self.capacity or math.inf)  # none for the first report
        grown = capacity > max(own_limit, CAPACITY_GROWTH_MAX * cluster_median)
        return grown or capacity > CAPACITY_OUTLIER * cluster_median

    def _find_floor(self, report: Report[Load]) -> LoadFloor | None:
        """Return the earlier report of which most viewers must still be there, if this report lacks most of them."""
        if not _is_large_drop(report.value.streams, max(self._maxima)):
            return None
        floors = [LoadFloor(streams, at) for at, _, streams in self._reports]
        highest = max(floors, key=lambda floor: floor.viewers(report.at), default=None)
        if highest and _is_large_drop(report.value.streams, highest.viewers(report.at)):
            return highest
        return None

    def _swings(self, report: Report[Load]) -> bool:
        """Whether viewers are missing that were gained less than `_VIEWER_S` ago."""
        streams = report.value.streams
        if report.at - self._window_start >= _VIEWER_S:
            self._maxima = (streams, self._maxima[0])
            self._window_start = report.at
        elif streams > self._maxima[0]:
            self._maxima = streams, self._maxima[1]
        # Most reports show no drop: do not search the history for them.
        if streams >= _DROP_SHARE * max(self._maxima) or not self._reports or streams >= self._reports[-1][2]:
            return False
        lowest = math.inf
        gained = 0.0
        for at, version, earlier in self._reports:
            if report.at - at < _VIEWER_S and report.version - version < _VIEWER_S * REPORT_STEPS_PER_S:
                gained = max(gained, earlier - lowest)
                lowest = min(lowest, earlier)
        return _is_large_drop(streams, gained)


def _is_large_drop(streams: int, expected: float) -> bool:
    """Whether far fewer viewers are reported than expected."""
    return streams < _DROP_SHARE * expected - _DROP_MIN


def median_capacity(loads: list[Load]) -> float:
    """Return the median of all capacities above 0, or 0 if there are fewer than `_CAPACITIES_MIN`."""
    reported = [
        max(load.viewers_max, _THIN_LINK_CAPACITY if load.bandwidth_source else 0)
        for load in loads
        if load.capacity
    ]
    return median(reported) if len(reported) >= _CAPACITIES_MIN else 0.0
