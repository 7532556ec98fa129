"""The queue of new sessions in one process. It lets them begin at the process's share of the node's `SessionRate`."""

import math
from typing import NamedTuple

from edge.state.token_bucket import TokenBucket

WAIT_MAX_S = 0.5
_BURST_S = 1.0


class Arrivals(NamedTuple):
    """New sessions in some period."""

    begun: int = 0
    turned_away: int = 0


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
            # A new bucket is full, which would allow a new burst. So the tokens that were spent from the old one are
            # spent again, but no more than a burst and a full queue take at the new rate.
            taken = before.burst - before.tokens(now)
            self._bucket.spend(min(taken, self._bucket.burst + per_s * WAIT_MAX_S))

    def turns_away(self, now: float) -> bool:
        """Whether it is full for a session that arrives now; counts it if so."""
        bucket = self._bucket
        is_full = bucket is not None and (not bucket.rate or bucket.wait_s(now) > WAIT_MAX_S)
        if is_full:
            self._turned_away += 1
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
