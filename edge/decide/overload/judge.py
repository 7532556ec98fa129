"""The safe load: how many viewers a node can serve at the moment, given its settings, bandwidth and processes.

A node reports it as its capacity, so routing, admission and monsoon mode need not know what limits it.
"""

import math
from dataclasses import dataclass
from typing import NamedTuple

from edge.model import Load

PROCESSOR_SAFE = 0.8  # share of its time up to which the busiest process, or all together, may work
# Lag and processor time have other causes than viewers, too. Neither lowers the capacity below so many,
FEW_VIEWERS = 100
_LAG_CAPACITY_MIN = 0.1  # or, in the case of lag, this share of the configured viewers if that is less.
REFUSING_DIGITS = 3  # of a capacity from which on viewers are refused; two would waste up to 9%
_RENDITION_VIEWERS = 4  # filling a rendition costs at least as much as so many viewers
# Share of the time; below, what a node does anyway outweighs its viewers.
_ESTIMATE_FROM = 0.3
_ESTIMATE_UNTIL = 0.15
_SMOOTHING_S = 3.0
_STEADY = 0.03  # share by which the number of viewers may change in a second
_CHANGE_MIN = 0.1  # of the estimate, since each change moves viewers and is sent to the whole cluster


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeLimits:
    """Configured limits of a node."""

    viewers: int  # 0: it takes no viewers
    lag_s: float = 0.25  # event-loop lag from which on it accepts no new viewers


@dataclass(frozen=True, slots=True)
class SafeLoad:
    """The safe load of a node."""

    capacity: int  # viewers
    limited_by: str  # streams, bandwidth, lag, processor, queue or connections

    def within_bandwidth(self, viewers: float, digits: int = 2) -> SafeLoad:
        """The same, unless the bandwidth is enough only for fewer viewers."""
        return SafeLoad(_round_down(viewers, digits), "bandwidth") if viewers < self.capacity else self


class Strain(NamedTuple):
    """How near the processes that serve viewers are to their limits."""

    processor: float = 0.0  # share of the time, 0 to 1
    queue_s: float = 0.0  # for which requests wait in nginx or a worker process
    lacks_connections: bool = False


def work_in_viewers(viewers: int, renditions: int) -> int:
    """What running sessions cost. A node can be full with few viewers, if each watches another channel."""
    return viewers + _RENDITION_VIEWERS * renditions


class MeasuredCapacity:
    """Estimates from the strain with the present viewers how many a node can serve.

    A viewer who arrives costs as much as ten who watch. So the cost of a viewer is measured only while their number
    is steady, and a burst of new ones fills the node only if it keeps it busy for some seconds.

    Args:
        queue_max_s: the waiting time from which on it takes no more.
    """

    def __init__(self, queue_max_s: float) -> None:
        self._queue_max_s = queue_max_s
        self._processor = 0.0  # smoothed
        self._cost = 0.0  # share of the time for each viewer, smoothed; 0: not known
        self._last_viewers = 0
        self._last_at = -math.inf
        self._was_steady = False
        self._estimate = 0  # 0: there is none

    def update(self, strain: Strain, viewers: int, now: float, renditions: int = 0) -> SafeLoad | None:
        """Add the strain of the last second, and return the limit that it sets, if any."""
        weight = 1 - math.exp((self._last_at - now) / _SMOOTHING_S)
        self._processor += (strain.processor - self._processor) * weight
        work = work_in_viewers(viewers, renditions)
        viewers_min = max(1, viewers + FEW_VIEWERS - work)
        is_steady = abs(viewers - self._last_viewers) <= _STEADY * viewers
        has_few = 2 * work < FEW_VIEWERS
        if has_few:
            self._cost = 0.0
        elif is_steady and self._was_steady:  # the strain may be a second older than the count
            self._cost += (strain.processor / work - self._cost) * (weight if self._cost else 1.0)
        self._last_viewers = viewers
        self._last_at = now
        self._was_steady = is_steady
        cost = max(
            self._cost, self._processor / work if not has_few and self._processor >= PROCESSOR_SAFE else 0
        )
        if not cost or self._processor < (_ESTIMATE_UNTIL if self._estimate else _ESTIMATE_FROM):
            self._estimate = 0
        else:
            # Further viewers may watch the present renditions. If viewers left, so would their share of these.
            work_max = PROCESSOR_SAFE / cost
            estimate = max(viewers_min, viewers + work_max - work, viewers * work_max / work)
            if abs(estimate - self._estimate) > _CHANGE_MIN * estimate:
                self._estimate = _round_down(estimate, 2)
        limits = [SafeLoad(self._estimate, "processor")] if self._estimate else []
        if strain.lacks_connections or strain.queue_s >= self._queue_max_s:
            limits.append(
                SafeLoad(max(viewers_min, viewers), "connections" if strain.lacks_connections else "queue")
            )
        return min(limits, key=lambda limit: limit.capacity, default=None)


def compute_safe_load(
    load: Load, lag_s: float, limits: NodeLimits, measured: SafeLoad | None = None
) -> SafeLoad:
    """The safe load with unlimited bandwidth; `lag_s` is the exact event-loop lag, which is rounded in `load`."""
    safe = SafeLoad(limits.viewers, "streams")
    if not load.streams or not limits.viewers:
        return safe
    if measured and measured.capacity < safe.capacity:
        safe = measured
    if lag_s >= limits.lag_s:
        viewers = max(load.streams, min(FEW_VIEWERS, int(_LAG_CAPACITY_MIN * limits.viewers)))
        if viewers < safe.capacity:
            safe = SafeLoad(viewers, "lag")
    return safe


def _round_down(viewers: float, digits: int) -> int:
    """To few digits, since each change is sent to the whole cluster; at least 1, since 0 means no viewers at all."""
    step: int = 10 ** max(0, len(str(int(viewers))) - digits)
    return max(1, int(viewers // step) * step)
