"""How fast a node begins sessions, so that those who watch already come first.

A viewer who arrives fills a buffer, and may bring a new channel. So a rush can use up the processor long before the
node has too many viewers. Once a second, `SessionRate` finds how many fit into the time that running sessions leave.
Each process that serves viewers has a `SessionQueue` with a share of that rate.
"""

import math
from typing import NamedTuple

from edge.decide.overload.judge import FEW_VIEWERS, Strain
from edge.state.token_bucket import TokenBucket

PROCESSOR_MAX = 0.9  # share of the time, for running and new sessions together
START_VIEWERS = 10  # a new session each second costs about as much as so many viewers
WAIT_MAX_S = 0.5
_BURST_S = 1.0
_SMOOTHING_S = 1.5  # segments make the load swing


class Arrivals(NamedTuple):
    """New sessions in some period."""

    begun: int = 0
    turned_away: int = 0


class SessionRate:
    """The rate of one node. It compares the work that was done with the time that it took, so it fits any machine.

    Args:
        queue_max_s: the waiting time of requests from which on no session begins.
    """

    def __init__(self, queue_max_s: float) -> None:
        self._queue_max_s = queue_max_s
        self._updated_at: float | None = None
        self._processor = 0.0  # smoothed
        self._work = 0.0  # in viewers, smoothed
        self.per_s = math.inf
        self.is_behind = False  # then recordings and prefetching wait

    def update(self, strain: Strain, running: int, arrivals: Arrivals, now: float) -> None:
        """Add what has happened since the last call. `running` is from `work_in_viewers`."""
        before, self._updated_at = self._updated_at, now
        if before is None or now <= before:
            return
        weight = 1 - math.exp((before - now) / _SMOOTHING_S)
        # What a node does anyway must not pass for the cost of its first viewers.
        work = max(FEW_VIEWERS, running) + START_VIEWERS * arrivals.begun / (now - before)
        self._work += (work - self._work) * weight
        self._processor += (strain.processor - self._processor) * weight
        spare = self._work * PROCESSOR_MAX / self._processor - running if self._processor else math.inf
        # In a rush, do not wait for the smoothed value: `work` includes queued sessions, so `spare` is too high.
        processor = max(self._processor, strain.processor if arrivals.turned_away else 0.0)
        if strain.queue_s >= self._queue_max_s or processor >= PROCESSOR_MAX:
            spare = 0.0
        self.per_s = max(0.0, spare / START_VIEWERS, FEW_VIEWERS - running)
        self.is_behind = arrivals.turned_away > 0 or not self.per_s


class SessionQueue:
    """New sessions in one process. Nobody enters who would wait for longer than `WAIT_MAX_S`."""

    def __init__(self) -> None:
        self._bucket: TokenBucket | None = None  # None: there is no limit
        self._begun = 0
        self._turned_away = 0

    def set_rate(self, per_s: float, now: float) -> None:
        """Let so many begin each second; `_BURST_S` of them at once."""
        before = self._bucket
        self._bucket = TokenBucket(per_s, max(1.0, per_s * _BURST_S), now) if per_s < math.inf else None
        if before and self._bucket:
            self._bucket.spend(
                min(before.burst - before.tokens(now), self._bucket.burst + per_s * WAIT_MAX_S)
            )

    def turns_away(self, now: float) -> bool:
        """Whether it is full for a session that arrives now; counts it if so."""
        bucket = self._bucket
        is_full = bucket is not None and (not bucket.rate or bucket.wait_s(now) > WAIT_MAX_S)
        self._turned_away += is_full
        return is_full

    def enter(self, now: float) -> float:
        """Add a session that was not turned away; return the seconds until its turn."""
        self._begun += 1
        if self._bucket is None:
            return 0.0
        wait_s = self._bucket.wait_s(now)
        self._bucket.spend(1)
        return wait_s

    def add_arrivals(self, arrivals: Arrivals) -> None:
        """Count those of another process."""
        self._begun += arrivals.begun
        self._turned_away += arrivals.turned_away

    def take_arrivals(self) -> Arrivals:
        """Those since the last call."""
        arrivals = Arrivals(self._begun, self._turned_away)
        self._begun = 0
        self._turned_away = 0
        return arrivals
