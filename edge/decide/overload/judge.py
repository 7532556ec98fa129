"""The judge of "too busy": how many viewers a node can serve, how fast it may begin sessions, and how healthy it is.

It compares the work that was done with the processor time that it took, so it fits any machine. Work is counted in
viewers: a rendition that is being filled costs as much as 4, and beginning one session each second as much as 10.

Strain is how near the serving processes are to their limits. Lag is the time by which the event loop is late. A fill is
a request for a missing object, to the origin or another node.
"""

import math
from enum import StrEnum
from typing import NamedTuple

from edge.config import Config
from edge.decide.overload import thresholds
from edge.decide.overload.bandwidth_cap import BandwidthCap
from edge.decide.overload.thresholds import (
    FEW_VIEWERS,
    PROCESSOR_FULL,
    PROCESSOR_WITH_STARTS,
    RESTRICTED_LOAD,
)
from edge.model import BANDWIDTH_SOURCES, Load
from edge.state.overload.session_queue import Arrivals
from edge.state.overload.traffic import ServedNow
from edge.state.smoothing import smooth

_RENDITION_VIEWERS = 4
_START_VIEWERS = 10
# Time constants. Segments make the processor time swing.
_CAPACITY_SMOOTHING_S = 3.0
_RATE_SMOOTHING_S = 1.5
_STEADY = 0.03  # share by which a steady number of viewers may change in a second
# Reported figures change in steps, because each change moves viewers and is sent to the whole cluster.
_CHANGE_MIN = 0.1  # of the estimated capacity
_ESTIMATE_STEP = 1.05  # of a capacity that is estimated from the machine
_LAG_STEPS_MS = (0, 5, 10, 20, 50, 100, 200, 500, 1000, 2000, 5000)
REFUSING_DIGITS = 3  # of a capacity at which viewers are refused; two would waste up to 9%


class Strain(NamedTuple):
    """How near the processes that serve viewers are to their limits."""

    processor: float = 0.0  # share of the time, 0 to 1
    queue_s: float = 0.0  # for which requests wait in nginx or a worker process
    lacks_connections: bool = False
    waiting: float = 0.0  # share of their busy time in which the node's own processes waited for a core


class Limit(StrEnum):
    """What limits a capacity. The values are labels of metrics."""

    SETTING = "streams"  # `node.capacity`
    MACHINE = "machine"  # nothing is short, and the capacity is an estimate
    BANDWIDTH = "bandwidth"
    LAG = "lag"
    PROCESSOR = "processor"
    QUEUE = "queue"
    CONNECTIONS = "connections"


class Capacity(NamedTuple):
    """How many viewers a node can serve at the moment."""

    viewers: int
    limit: Limit

    def within_bandwidth(self, viewers: float, digits: int = 2) -> Capacity:
        """This capacity, or a lower one if the bandwidth is enough only for so many `viewers`."""
        return Capacity(_round_down(viewers, digits), Limit.BANDWIDTH) if viewers < self.viewers else self


class Judge:
    """Judges one node. Times are monotonic seconds.

    `estimate` is how many viewers its machine is likely to serve. It counts only if `node.capacity` is not set.
    """

    def __init__(self, config: Config, estimate: int) -> None:
        self._admission = config.admission
        self._viewers_max = config.node.capacity
        self._estimated = EstimatedCapacity(config, estimate)
        self._measured = MeasuredCapacity(config.admission.lag_s)
        self._strain = Strain()  # of the last second
        self._by_strain: Capacity | None = None  # the last result of `_measured`; None: strain sets no limit
        self.bandwidth = BandwidthCap(config.monsoon, config.admission.kbps)
        self.session_rate = SessionRate(config.admission.lag_s)
        self.capacity = self._capacity_without_strain(0)  # at the bitrates that viewers want
        self.capacity_max = self.capacity  # at the lowest bitrate
        self.load = Load(0, 0, 0, self.capacity.viewers, 0, 0)  # the last `report`

    @property
    def is_strained(self) -> bool:
        """Whether the node's own processes may slow viewers down."""
        strain = self._strain
        is_late = max(self.load.lag_ms / 1000, strain.queue_s) >= self._admission.lag_s
        return is_late or strain.lacks_connections or strain.processor >= PROCESSOR_WITH_STARTS

    def on_strain(
        self, strain: Strain, viewers: int, renditions: int, arrivals: Arrivals, now: float
    ) -> None:
        """Add the strain of the last second, and the work that has caused it."""
        self._strain = strain
        self._by_strain = self._measured.update(strain, viewers, now, renditions)
        if self._admission.enabled:
            self.session_rate.update(strain, _work(viewers, renditions), arrivals, now)

    def report(
        self, served: ServedNow, lag_s: float, *, level: int, is_failing: bool, is_draining: bool
    ) -> Load:
        """Update the capacities, and return the load report for the cluster.

        `lag_s` is that of the event loop, and `level` that of monsoon mode. `is_failing` says that fills fail. A node
        that `is_draining` must get no viewers, however it is doing.
        """
        bandwidth = self.bandwidth
        of_processes = self._capacity_of_processes(served.viewers, lag_s)
        # Bandwidth may be enough for fewer: at the bitrates that viewers want, and at the lowest bitrate.
        self.capacity = of_processes.within_bandwidth(bandwidth.viewers)
        self.capacity_max = self.capacity
        if bandwidth.viewers_max > bandwidth.viewers:  # a bitrate cap would make room for more viewers
            self.capacity_max = of_processes.within_bandwidth(bandwidth.viewers_max, REFUSING_DIGITS)
        has_two_capacities = self.capacity_max.viewers > self.capacity.viewers
        self.load = Load(
            streams=served.viewers,
            kbps=served.kbps,
            rps=served.rps,
            capacity=self.capacity.viewers,
            health=0 if is_draining else _health(lag_s, is_failing=is_failing),
            lag_ms=max(step for step in _LAG_STEPS_MS if step <= lag_s * 1000),  # rounded down
            level=level,
            bandwidth_kbps=bandwidth.limit_kbps,
            capacity_max=self.capacity_max.viewers if has_two_capacities else 0,
            bandwidth_source=BANDWIDTH_SOURCES.index(bandwidth.limit_source) if bandwidth.limit_kbps else 0,
        )
        return self.load

    def _capacity_of_processes(self, viewers: int, lag_s: float) -> Capacity:
        """The capacity if bandwidth were unlimited: the lowest that the setting, the strain and the lag allow."""
        capacities = [self._capacity_without_strain(viewers)]
        if viewers and self._by_strain:
            capacities.append(self._by_strain)
        if viewers and lag_s >= self._admission.lag_s:  # a late node is full with the viewers that it has
            always_fit = min(FEW_VIEWERS, int(thresholds.FEW_VIEWERS_SHARE * capacities[0].viewers))
            capacities.append(Capacity(max(viewers, always_fit), Limit.LAG))
        return min(capacities, key=lambda capacity: capacity.viewers)

    def _capacity_without_strain(self, viewers: int) -> Capacity:
        if self._viewers_max is None:
            return Capacity(self._estimated.update(viewers), Limit.MACHINE)
        return Capacity(self._viewers_max, Limit.SETTING)


class EstimatedCapacity:
    """The capacity of a node without `node.capacity`, while nothing is short.

    It is a weight for routing and planning, and no limit. With an estimate of 1,000, it is 1,000 up to 800 viewers, and
    1,050 up to 840. It falls a step later than it rises, so that a viewer who comes and goes changes nothing.
    """

    def __init__(self, config: Config, estimate: int) -> None:
        level_from = min(config.monsoon.load_high, config.monsoon.load_full)
        self._load_max = thresholds.ESTIMATE_LOAD_MAX * min(
            1.0, config.full_load, level_from / RESTRICTED_LOAD
        )
        self._estimate = estimate
        self._steps = 0

    def update(self, viewers: int) -> int:
        """The capacity with so many viewers."""
        needed = math.ceil(math.log(max(1, viewers) / self._load_max / self._estimate, _ESTIMATE_STEP))
        self._steps = max(0, needed, min(self._steps, needed + 1))
        return math.ceil(self._estimate * _ESTIMATE_STEP**self._steps)


class MeasuredCapacity:
    """Estimates the capacity from the strain with the present viewers.

        capacity = viewers · PROCESSOR_FULL / processor time

    If 1,000 viewers take 40% of the time, the allowed 80% carry 2,000. Viewers who are arriving cost far more than
    those who watch, so the cost of a viewer is measured only while their number is steady. A burst of new ones fills
    the node only if it keeps it busy for some seconds.

    The node is also full once requests wait for `queue_max_s`.
    """

    def __init__(self, queue_max_s: float) -> None:
        self._queue_max_s = queue_max_s
        self._processor = 0.0  # smoothed
        self._cost = 0.0  # processor time for the work of one viewer, smoothed; 0: not known
        self._last_viewers = 0
        self._last_at = -math.inf
        self._was_steady = False
        self._estimate = 0  # viewers; 0: processor time sets no limit

    def update(self, strain: Strain, viewers: int, now: float, renditions: int = 0) -> Capacity | None:
        """Add the strain of the last second, and return the capacity that it allows; None if it sets no limit."""
        work = _work(viewers, renditions)
        cost = self._measure_cost(strain.processor, viewers, work, now)
        viewers_min = max(1, viewers + FEW_VIEWERS - work)  # the work of `FEW_VIEWERS` always fits
        # Low processor time says little about the cost of viewers. The threshold has hysteresis.
        processor_min = (
            thresholds.PROCESSOR_COUNTS_UNTIL if self._estimate else thresholds.PROCESSOR_COUNTS_FROM
        )
        if cost and self._processor >= processor_min:
            work_max = PROCESSOR_FULL / cost
            # With room left, `with_more` is the larger: further viewers watch renditions that are filled already.
            # Above the limit, `with_fewer` is: viewers who leave also end their share of the renditions.
            with_more = viewers + work_max - work
            with_fewer = viewers * work_max / work
            estimate = max(viewers_min, with_more, with_fewer)
            if abs(estimate - self._estimate) > _CHANGE_MIN * estimate:
                self._estimate = _round_down(estimate, 2)
        else:
            self._estimate = 0
        capacities = [Capacity(self._estimate, Limit.PROCESSOR)] if self._estimate else []
        if strain.lacks_connections:
            capacities.append(Capacity(max(viewers_min, viewers), Limit.CONNECTIONS))
        elif strain.queue_s >= self._queue_max_s:
            capacities.append(Capacity(max(viewers_min, viewers), Limit.QUEUE))
        return min(capacities, key=lambda capacity: capacity.viewers, default=None)

    def _measure_cost(self, processor: float, viewers: int, work: int, now: float) -> float:
        """Update the smoothed figures, and return the processor time for the work of one viewer; 0 if unknown."""
        elapsed_s = now - self._last_at
        self._processor = smooth(self._processor, processor, elapsed_s, _CAPACITY_SMOOTHING_S)
        is_steady = abs(viewers - self._last_viewers) <= _STEADY * viewers
        # Steady twice in a row, since the strain may be a second older than the count.
        can_measure = is_steady and self._was_steady
        self._last_viewers = viewers
        self._last_at = now
        self._was_steady = is_steady
        if 2 * work < FEW_VIEWERS:  # so little work is not what takes the time
            self._cost = 0.0
            return 0.0
        if can_measure and self._cost:
            self._cost = smooth(self._cost, processor / work, elapsed_s, _CAPACITY_SMOOTHING_S)
        elif can_measure:
            self._cost = processor / work
        if self._processor >= PROCESSOR_FULL:  # a busy node cannot wait for its viewers to become steady
            return max(self._cost, self._processor / work)
        return self._cost


class SessionRate:
    """How many sessions a node may begin each second, in the time that its running sessions leave.

    A viewer who arrives fills a buffer, and may bring a new channel. So a rush can use up the processor long before
    the node has too many viewers.

        rate = (work · PROCESSOR_WITH_STARTS / processor time - work of running sessions) / 10

    If the work of 800 viewers takes 45% of the time, the allowed 90% carry 1,600. The spare 800 begin 80 sessions.

    No session begins once requests wait for `queue_max_s`.
    """

    def __init__(self, queue_max_s: float) -> None:
        self._queue_max_s = queue_max_s
        self._updated_at: float | None = None
        self._processor = 0.0  # smoothed
        self._work = 0.0  # of running and beginning sessions, smoothed
        self.per_s = math.inf  # the result: sessions that may begin each second
        self.is_behind = False  # whether new sessions are turned away; then recordings and prefetching wait

    def update(self, strain: Strain, running: int, arrivals: Arrivals, now: float) -> None:
        """Add what has happened since the last call. `running` is the work of the running sessions."""
        before, self._updated_at = self._updated_at, now
        if before is None or now <= before:
            return
        elapsed_s = now - before
        # An idle node uses processor time too. A minimum of work keeps that from making its first viewers look costly.
        work = max(FEW_VIEWERS, running) + _START_VIEWERS * arrivals.begun / elapsed_s
        self._work = smooth(self._work, work, elapsed_s, _RATE_SMOOTHING_S)
        self._processor = smooth(self._processor, strain.processor, elapsed_s, _RATE_SMOOTHING_S)
        affordable = self._work * PROCESSOR_WITH_STARTS / self._processor if self._processor else math.inf
        # In a rush, `work` includes sessions that still wait, so too much seems affordable. Therefore, while sessions
        # are turned away, a single busy second counts without smoothing.
        processor = max(self._processor, strain.processor) if arrivals.turned_away else self._processor
        is_busy = processor >= PROCESSOR_WITH_STARTS or strain.queue_s >= self._queue_max_s
        spare = 0.0 if is_busy else affordable - running
        self.per_s = max(0.0, spare / _START_VIEWERS, FEW_VIEWERS - running)  # the first few always begin
        self.is_behind = arrivals.turned_away > 0 or not self.per_s


def _work(viewers: int, renditions: int) -> int:
    """What running sessions cost. A node can be full with few viewers, if each watches another channel."""
    return viewers + _RENDITION_VIEWERS * renditions


def _health(lag_s: float, *, is_failing: bool) -> int:
    """100 without lag, falling evenly to 0 with it; half of that while fills fail."""
    harmless_s = thresholds.LAG_HARMLESS_S
    lost = min(1.0, max(0.0, (lag_s - harmless_s) / (thresholds.LAG_USELESS_S - harmless_s)))
    return round(100 * (1 - lost) * (0.5 if is_failing else 1))


def _round_down(viewers: float, digits: int) -> int:
    """To so many significant digits; at least 1, since a capacity of 0 means that a node takes no viewers at all."""
    step: int = 10 ** max(0, len(str(int(viewers))) - digits)
    return max(1, int(viewers // step) * step)
