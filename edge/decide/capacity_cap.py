"""The bitrate cap of a node that cannot send what its viewers want.

The cap begins as an equal share of the bandwidth, with which all viewers fit. Many use less than their share, so it
rises while bandwidth is left, and falls again if that was too much. A node that is merely full needs no cap: new
viewers go to other nodes. Only if they would be refused does it make room for them.
"""

import math
from typing import NamedTuple

from edge.config import MonsoonConfig
from edge.state.traffic import round_to_two_digits

_MEAN_S = 10.0  # players that start fill their buffers, so the bitrate of a moment says little
_ENDS_AT = 0.9  # of the load that begins it
_ROOM_BELOW = 0.8  # of the bandwidth
_STEP = 1.5
_FACTOR_MIN = 0.8  # the cap over the equal share
_FACTOR_MAX = 4.0  # above this, the cap limits hardly anybody
_HOLD_MAX = 16  # dwells
_CHANGE_MIN = 0.1
_FOLLOW_DWELLS = 2.0  # until players have followed a cap


class Usage(NamedTuple):
    """What a node serves at the moment."""

    viewers: int
    kbps: float
    capacity: int  # viewers, as configured; a cap would only add to a lack of processor time
    is_refusing: bool = False  # whether it refuses new sessions for lack of bandwidth


class CapacityCap:
    """The cap of one node. Times are monotonic seconds.

    Args:
        config: thresholds.
        bandwidth_kbps: of the node; 0: unknown, so that its capacity in viewers stands for it.
    """

    def __init__(self, config: MonsoonConfig, bandwidth_kbps: int) -> None:
        self._config = config
        self._bandwidth_kbps = bandwidth_kbps
        self.kbps: int | None = None
        self.relieves = False  # whether the cap does enough, or may yet
        self.load = 0.0  # what viewers would use without a cap, over what there is
        self._viewer_kbps = 0.0  # mean without a cap
        self._factor = 1.0
        self._hold = 1
        self._updated_at = -math.inf
        self._began_at = -math.inf
        self._changed_at = -math.inf
        self._needed_at = -math.inf
        self._fitted_at = math.inf

    @property
    def viewers_max(self) -> int | None:
        """How many viewers would fit without the cap; None if there is no cap, or the bandwidth is unknown."""
        if self.kbps is None or not self._bandwidth_kbps:
            return None
        return max(1, round_to_two_digits(self._bandwidth_kbps / self._viewer_kbps))

    def update(self, usage: Usage, now: float) -> None:
        """Begin, change or end the cap."""
        config = self._config
        viewers = usage.viewers
        if self.kbps is None and viewers:
            weight = 1 - math.exp((self._updated_at - now) / _MEAN_S) if self._viewer_kbps else 1.0
            self._viewer_kbps += (usage.kbps / viewers - self._viewer_kbps) * weight
        self._updated_at = now
        budget_kbps = self._bandwidth_kbps or self._viewer_kbps * usage.capacity
        self.load = self._viewer_kbps * viewers / budget_kbps if budget_kbps else 0.0
        is_over = self.load >= config.load_full
        self._fitted_at = min(self._fitted_at, now) if is_over else now
        # Below `ladder_kbps`, more viewers would cost too much of everybody's picture.
        may_make_room = usage.is_refusing and self.load > 0 and budget_kbps > viewers * config.ladder_kbps
        if may_make_room or self.load >= _ENDS_AT * config.load_full:
            self._needed_at = now
        if self.kbps is not None:
            self._adjust(usage.kbps / budget_kbps if budget_kbps else 0.0, now, needs_room=may_make_room)
            if now - self._needed_at >= config.dwell_s or self._factor > _FACTOR_MAX:
                self.kbps = None
                self._fitted_at = now
                self._viewer_kbps = 0.0
        elif may_make_room or now - self._fitted_at >= config.smoothing_s:
            self.kbps = 0
            self._began_at = now
            self._changed_at = now
            self._factor = _FACTOR_MIN if may_make_room else 1.0
            self._hold = 1
        if self.kbps is None:
            self.relieves = is_over
            return
        wanted = max(config.ladder_kbps / 2, self._factor * budget_kbps / max(1, viewers))
        if abs(wanted - self.kbps) > _CHANGE_MIN * wanted:
            self.kbps = round_to_two_digits(wanted)
        is_new = now - max(self._began_at, self._changed_at) < _FOLLOW_DWELLS * config.dwell_s
        self.relieves = is_new or usage.kbps < config.load_full * budget_kbps

    def _adjust(self, used: float, now: float, *, needs_room: bool) -> None:
        """Change the factor by one step; `used` is the share of the bandwidth."""
        dwells = (now - self._changed_at) / self._config.dwell_s
        if (needs_room or used > 1) and dwells >= 1 and self._factor > _FACTOR_MIN:
            self._factor = max(_FACTOR_MIN, self._factor / _STEP)
            self._changed_at = now
            self._hold = min(_HOLD_MAX, 2 * self._hold)
        elif used < _ROOM_BELOW and not needs_room and dwells >= _FOLLOW_DWELLS * self._hold:
            self._factor = self._factor * _STEP
            self._changed_at = now
