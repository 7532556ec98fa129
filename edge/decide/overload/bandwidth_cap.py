"""How many viewers fit into a node's bandwidth, and the bitrate cap with which more of them do.

The cap begins as an equal share of the bandwidth, with which all viewers fit. Many use less than their share, so it
rises while bandwidth is left, and falls again if that was too much. A node that is merely full needs no cap while other
nodes take the new viewers.
"""

import math
from typing import NamedTuple

from edge.config import MonsoonConfig
from edge.state.reports import round_to_two_digits

# Shares of the bandwidth
MEDIA_SHARE = 0.88  # the rest is for TCP and TLS, and for players that fill their buffers
_CONGESTED = 0.93
_ROOM_BELOW = 0.8
_IDLE_BELOW = 0.5  # above this, players may choose less than they want
# Time constants
_PRESENT_S = 4.0  # segments make the traffic swing
_WANTED_RISE_S = 10.0  # players that start fill their buffers, so the bitrate of a moment says little
_WANTED_FALL_S = 20.0
_WANTED_FALL_BUSY_S = 300.0
# Shares of `load_full`
_EARLY_AT = 0.86  # begins the cap while the whole cluster fills
_ENDS_AT = 0.9
_REQUESTS_KBPS = 20  # of playlists and HTTP headers for a viewer, whatever the bitrate
_RUSH = 1.1  # viewers over their smoothed number; new ones begin at a low bitrate
_STEP = 1.5
_FACTOR_MAX = 4.0  # the cap over the equal share; above this, it limits hardly anybody
_HOLD_MAX = 16  # dwells
_FALL_MIN = 1.1  # factors by which the cap changes; each change is an event
_RISE_MIN = 1.3
_FOLLOW_DWELLS = 2.0  # until players have followed a cap


class Usage(NamedTuple):
    """What a node serves at the moment."""

    viewers: int
    kbps: float
    capacity: int  # viewers, as configured; a cap would only add to a lack of processor time
    growth: float = 1.0  # see `Growth`
    may_cap: bool = True  # False: monsoon mode is off, or an override is in effect


class CapacityCap:
    """The cap of one node. Times are monotonic seconds.

    Args:
        config: thresholds.
        bandwidth_kbps: of the node; 0: unknown, so that its capacity in viewers stands for it.
    """

    def __init__(self, config: MonsoonConfig, bandwidth_kbps: int) -> None:
        self._config = config
        self._bandwidth_kbps = bandwidth_kbps
        self._has_own_floor = config.ladder_kbps != MonsoonConfig().ladder_kbps or config.level_max <= 2
        self.kbps: int | None = None
        self.load = 0.0  # what viewers would use without a cap, over what there is
        self.viewers = math.inf  # who fit at the bitrates that they want
        self.viewers_max = math.inf  # who fit at the lowest bitrate
        # Means of the viewers; 0: unknown
        self._lowest_kbps = 0.0
        self._highest_kbps = 0.0
        self._wanted_kbps = 0.0
        # Smoothed
        self._present_viewers = 0.0
        self._present_kbps = 0.0
        self._factor = 1.0
        self._was_raised = False
        self._hold = 1
        self._updated_at = -math.inf
        self._changed_at = -math.inf
        self._needed_at = -math.inf
        self._fitted_at = math.inf
        self._above_floor_at = math.inf

    def set_renditions(self, lowest_kbps: float, highest_kbps: float) -> None:
        """Note the bitrates between which viewers can choose, as means; 0: unknown."""
        if self._bandwidth_kbps and lowest_kbps and not self._lowest_kbps:
            self._wanted_kbps = 0.0  # the estimate begins again, at the highest rendition
        self._lowest_kbps = lowest_kbps
        self._highest_kbps = highest_kbps

    def update(self, usage: Usage, now: float) -> None:
        """Begin, change or end the cap, and find how many viewers fit."""
        self._measure(usage, now - self._updated_at)
        self._updated_at = now
        budget_kbps = self._bandwidth_kbps or self._wanted_kbps * usage.capacity
        self.load = self._wanted_kbps * usage.viewers / budget_kbps if budget_kbps else 0.0
        if budget_kbps and usage.may_cap:
            self._update_cap(usage, budget_kbps, now)
        else:
            self.kbps = None
        if self.kbps is None or self.kbps > _STEP * self._floor_kbps:
            self._above_floor_at = now
        if self._bandwidth_kbps:
            self.viewers = self._bandwidth_kbps / self._wanted_kbps if self._wanted_kbps else math.inf
            at_lowest = self._bandwidth_kbps / self._least_kbps(now) if usage.may_cap else 0.0
            self.viewers_max = max(self.viewers, at_lowest)

    @property
    def _follows_ladder(self) -> bool:
        """Whether bitrates may fall to the lowest rendition, whatever `ladder_kbps` is."""
        return bool(self._bandwidth_kbps and self._lowest_kbps) and not self._has_own_floor

    @property
    def _floor_kbps(self) -> float:
        config = self._config
        if self._follows_ladder:
            return self._lowest_kbps
        return config.ladder_kbps if config.level_max <= 2 else config.ladder_kbps / 2

    @property
    def _viewer_kbps(self) -> float:
        return self._present_kbps / max(1.0, self._present_viewers)

    def _least_kbps(self, now: float) -> float:
        """The bandwidth that each viewer needs at least.

        Playlists state peak bitrates, and some players follow no cap. So it is measured once the cap is at its floor.
        The reserves stay: on a full link each viewer gets less, which must not look like room for more of them.
        """
        dwells = (now - self._above_floor_at) / self._config.dwell_s
        is_measured = dwells >= (1 if self._viewer_kbps < self._lowest_kbps else _FOLLOW_DWELLS)
        media_kbps = max(self._viewer_kbps, self._lowest_kbps / 2) if is_measured else self._lowest_kbps
        kbps = (media_kbps + _REQUESTS_KBPS) / MEDIA_SHARE
        return max(kbps, 0 if self._follows_ladder else self._config.ladder_kbps)

    def _measure(self, usage: Usage, elapsed_s: float) -> None:
        """Estimate what viewers want. A full link hides it, since players adapt: so it is remembered from before."""
        weight = 1 - math.exp(-elapsed_s / _PRESENT_S)
        self._present_viewers += (usage.viewers - self._present_viewers) * weight
        self._present_kbps += (usage.kbps - self._present_kbps) * weight
        kbps = usage.kbps / usage.viewers if usage.viewers else 0.0
        if not (usage.viewers and usage.may_cap):
            self._wanted_kbps = kbps
        elif not self._wanted_kbps:
            self._wanted_kbps = max(kbps, self._highest_kbps if self._bandwidth_kbps else 0)
        else:
            kbps = self._viewer_kbps
            tau_s = _WANTED_RISE_S if kbps > self._wanted_kbps else self._wanted_fall_s(usage)
            weight = 1 - math.exp(-elapsed_s / tau_s)
            if self.kbps is None:
                self._wanted_kbps += (kbps - self._wanted_kbps) * weight
            # A download is forgotten as soon as it ends.
            self._wanted_kbps = min(self._wanted_kbps, max(kbps, self._highest_kbps or math.inf))

    def _wanted_fall_s(self, usage: Usage) -> float:
        """The fuller the link, the less a low bitrate says about what viewers want."""
        if not self._bandwidth_kbps:
            return _WANTED_FALL_S
        used = self._present_kbps / self._bandwidth_kbps
        if used >= MEDIA_SHARE:
            return math.inf
        is_rush = usage.viewers > _RUSH * self._present_viewers
        return _WANTED_FALL_BUSY_S if used >= _IDLE_BELOW or is_rush else _WANTED_FALL_S

    def _update_cap(self, usage: Usage, budget_kbps: float, now: float) -> None:
        config = self._config
        used = self._present_kbps / budget_kbps
        share_kbps = budget_kbps / max(1, usage.viewers * usage.growth)
        full = config.load_full * (_EARLY_AT if usage.growth > 1 else 1)
        is_busy = max(self._present_kbps, usage.kbps) >= _IDLE_BELOW * budget_kbps
        is_far_over = is_busy and self.load >= _STEP * config.load_full
        will_be_over = usage.growth > 1 and min(used, self.load) * usage.growth >= full
        # Players that absorb a small shortage lose less than with a cap, which costs all of them a rendition.
        is_over = is_far_over or will_be_over or (self.load >= config.load_full and used >= _ROOM_BELOW)
        self._fitted_at = min(self._fitted_at, now) if is_over else now
        if self.load * usage.growth >= _ENDS_AT * full:
            self._needed_at = now
        if self.kbps is not None:
            self._adjust(used, share_kbps, now)
            if self._factor > _FACTOR_MAX:
                self._wanted_kbps = self._viewer_kbps
            if now - self._needed_at >= config.dwell_s or self._factor > _FACTOR_MAX:
                self.kbps = None
                self._fitted_at = now
        elif is_far_over or now - self._fitted_at >= config.smoothing_s:
            self.kbps = 0
            self._above_floor_at = now
            self._changed_at = now
            self._factor = MEDIA_SHARE
            self._was_raised = False
            self._hold = 1
        if self.kbps is None:
            return
        kbps = self._factor * share_kbps
        kbps = kbps if kbps > _STEP * self._floor_kbps else self._floor_kbps
        if not self.kbps / _FALL_MIN <= kbps <= self.kbps * _RISE_MIN:
            self.kbps = round_to_two_digits(kbps)

    def _adjust(self, used: float, share_kbps: float, now: float) -> None:
        """Change the factor by one step; `used` is the share of the bandwidth."""
        dwells = (now - self._changed_at) / self._config.dwell_s
        can_fall = self._factor * share_kbps > _STEP * self._floor_kbps
        # Near the limit, an attempt would stall viewers: they have no lower rendition to make room with.
        can_rise = MEDIA_SHARE * share_kbps > _STEP * self._floor_kbps or used < _IDLE_BELOW
        if used > _CONGESTED and can_fall and dwells >= (1 if self._was_raised else _FOLLOW_DWELLS):
            self._factor /= _STEP
            self._changed_at = now
            self._hold = min(_HOLD_MAX, 2 * self._hold) if self._was_raised else self._hold
            self._was_raised = False
        elif used < _ROOM_BELOW and can_rise and dwells >= _FOLLOW_DWELLS * self._hold:
            self._factor *= _STEP
            self._changed_at = now
            self._was_raised = True
