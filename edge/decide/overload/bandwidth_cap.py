"""How many viewers fit into a node's bandwidth, and the bitrate cap with which more of them do.

    cap = factor · bandwidth / viewers

The factor begins at 0.88, with which all viewers fit: 100 viewers on 100 Mbit/s get 880 kbit/s. Many use less than
their share, so the factor rises by half while bandwidth is left, and falls again if that was too much. After each rise
that fails, the next one waits twice as long. A node that is merely full needs no cap while other nodes take the new
viewers.

Waiting times are counted in dwells, multiples of the setting `monsoon.dwell_s`. The floor is the lowest cap that is
allowed. The wanted bitrate is what a viewer would play on average without a cap, and with enough bandwidth.
"""

import math
from typing import NamedTuple

from edge.config import MonsoonConfig
from edge.decide.overload.learning import Bandwidth
from edge.decide.overload.thresholds import LINK_CONGESTED, LINK_IDLE, LINK_MEDIA, LINK_ROOM
from edge.state.reports import round_to_two_digits
from edge.state.smoothing import smooth

# Time constants
_PRESENT_S = 4.0  # segments make the traffic swing
_WANTED_RISE_S = 10.0  # players that start fill their buffers, so the bitrate of a moment says little
_WANTED_FALL_S = 20.0
_WANTED_FALL_BUSY_S = 300.0
# Shares of `monsoon.load_full`
_EARLY_AT = 0.86  # begins the cap while the whole cluster fills
_ENDS_AT = 0.9
_REQUESTS_KBPS = 20  # of playlists and HTTP headers for a viewer, whatever the bitrate
_RUSH = 1.1  # viewers over their smoothed number; new ones begin at a low bitrate
_STEP = 1.5  # of the factor
_FACTOR_MAX = 4.0  # above this, the cap limits hardly anybody
_PATIENCE_MAX = 16
_FALL_MIN = 1.1  # factors by which the cap changes at least; each change is an event
_RISE_MIN = 1.3
_FOLLOW_DWELLS = 2.0  # until players have followed a cap
_CROWDED = 1.1  # viewers over those who fit at the lowest bitrate
_CROWDED_USE = 0.7  # share of the bandwidth; with less, their stream needs less than its playlist states
_FEW_VIEWERS = 10  # what fewer play says little about a crowd, and would make the capacity jump
_FULL = 0.9  # load at or above which the bandwidth holds viewers back
_TRIAL_VIEWERS = 1.1  # factor of the capacity during a trial; with more, a cap would follow it


class LinkUse(NamedTuple):
    """What a node serves at the moment."""

    viewers: int
    kbps: float
    capacity: int  # `node.capacity`, or 0; a cap would only add to a lack of processor time
    growth: float = 1.0  # the factor by which the viewers will have grown once players have followed a cap
    may_cap: bool = True  # False: monsoon mode is off, or an override is in effect


class BandwidthCap:
    """The cap of one node. Times are monotonic seconds.

    If the node's `bandwidth_kbps` is 0 (unknown), `node.capacity` stands for it. Without both, there is no cap.
    """

    def __init__(self, config: MonsoonConfig, bandwidth_kbps: int) -> None:
        self._config = config
        self.limit_kbps = bandwidth_kbps
        self.limit_source = "set"  # one of `BANDWIDTH_SOURCES`
        self._follows_count = not bandwidth_kbps  # whether `node.capacity` stands for the bandwidth
        self._is_trying = False  # whether the link carries more than the limit
        # Whether the operator has set the floor, by `ladder_kbps` or by limiting the level.
        self._has_own_floor = config.ladder_kbps is not None or config.level_max <= 2
        self._cap_kbps: int | None = None
        self.load = 0.0  # what viewers would use without a cap, over what there is
        self.viewers = math.inf  # who fit at the bitrates that they want
        self.viewers_max = math.inf  # who fit at the lowest bitrate
        # Mean bitrates of the viewers' lowest and highest renditions, and without a cap; 0: unknown
        self._lowest_kbps = 0.0
        self._highest_kbps = 0.0
        self._wanted_kbps = 0.0
        # The number of viewers and the traffic of the node, smoothed
        self._present_viewers = 0.0
        self._present_kbps = 0.0
        self._factor = 1.0  # the cap over each viewer's share of the bandwidth
        self._was_raised = False  # whether the last change of the factor was a rise
        self._patience = 1  # multiplies the time before the factor rises
        # The last time at which:
        self._updated_at = -math.inf  # the estimates were updated
        self._changed_at = -math.inf  # the factor changed
        self._needed_at = -math.inf  # a cap was needed
        self._fitted_at = math.inf  # the viewers fitted without a cap
        self._above_floor_at = math.inf  # there was no cap, or it was clearly above its floor

    @property
    def kbps(self) -> int | None:
        """The cap. A trial lifts it."""
        return None if self._is_trying else self._cap_kbps

    @property
    def is_full(self) -> bool:
        """Whether viewers want about as much as the limit, or more."""
        return self.limit_kbps > 0 and self.load >= _FULL

    def set_limit(self, known: Bandwidth) -> None:
        """Use a bandwidth that the node has found out itself."""
        self.limit_kbps = known.kbps
        self.limit_source = known.source
        self._is_trying = known.is_trying and known.kbps > 0

    def set_renditions(self, lowest_kbps: float, highest_kbps: float) -> None:
        """Note the bitrates between which viewers can choose, as means; 0: unknown."""
        if not self._follows_count and lowest_kbps and not self._lowest_kbps:
            self._wanted_kbps = 0.0  # the estimate begins again, at the highest rendition
        self._lowest_kbps = lowest_kbps
        self._highest_kbps = highest_kbps

    def update(self, use: LinkUse, now: float) -> None:
        """Begin, change or end the cap, and find how many viewers fit: at the wanted bitrate, and at the lowest."""
        self._follows_count = use.capacity > 0 and not self.limit_kbps
        self._estimate_wanted(use, now - self._updated_at)
        self._updated_at = now
        # If the bandwidth is unknown, it is taken to be just enough for the configured number of viewers.
        link_kbps = self.limit_kbps or self._wanted_kbps * use.capacity
        self.load = self._wanted_kbps * use.viewers / link_kbps if link_kbps else 0.0
        if link_kbps and use.may_cap:
            self._update_cap(use, link_kbps, now)
        else:
            self._cap_kbps = None
        if self._cap_kbps is None or self._is_above_floor(self._cap_kbps):
            self._above_floor_at = now
        if self.limit_kbps:
            self.viewers = self.limit_kbps / self._wanted_kbps if self._wanted_kbps else math.inf
            at_lowest = self.limit_kbps / self._least_kbps(now) if use.may_cap else 0.0
            # If far too many are in, each gets less than the lowest bitrate. That must not look like room for more.
            is_crowded = use.viewers > _CROWDED * self.viewers_max
            if is_crowded and self._present_kbps >= _CROWDED_USE * self.limit_kbps:
                at_lowest = min(at_lowest, self.viewers_max)
            self.viewers_max = max(self.viewers, at_lowest)
            if self._is_trying:  # only as many as a cap could make room for again
                self.viewers = min(_TRIAL_VIEWERS * self.viewers, self.viewers_max)
        else:
            self.viewers = math.inf
            self.viewers_max = math.inf

    @property
    def _follows_ladder(self) -> bool:
        """Whether bitrates may fall to the lowest rendition, whatever `ladder_kbps` is."""
        return bool(self.limit_kbps and self._lowest_kbps) and not self._has_own_floor

    @property
    def _floor_kbps(self) -> float:
        """The lowest cap: the lowest rendition, or else the cap of the highest level that is allowed."""
        config = self._config
        if self._follows_ladder:
            return self._lowest_kbps
        return config.playable_kbps if config.level_max <= 2 else config.playable_kbps / 2

    @property
    def _viewer_kbps(self) -> float:
        """What each viewer gets at present."""
        return self._present_kbps / max(1.0, self._present_viewers)

    def _is_above_floor(self, kbps: float) -> bool:
        """Whether a cap can fall by a whole step."""
        return kbps > _STEP * self._floor_kbps

    def _least_kbps(self, now: float) -> float:
        """The bandwidth that each viewer needs at least.

        At first that is the bitrate of the lowest rendition. But playlists state peak bitrates, and some players follow
        no cap. So once the cap has been at its floor for long enough, it is what viewers really get.
        """
        dwells_at_floor = (now - self._above_floor_at) / self._config.dwell_s
        have_players_followed = self._viewer_kbps < self._lowest_kbps
        is_measured = dwells_at_floor >= (1 if have_players_followed else _FOLLOW_DWELLS)
        media_kbps = max(self._viewer_kbps, self._lowest_kbps / 2) if is_measured else self._lowest_kbps
        # With the reserves. On a full link each viewer gets less, which must not look like room for more of them.
        kbps = (media_kbps + _REQUESTS_KBPS) / LINK_MEDIA
        return kbps if self._follows_ladder else max(kbps, self._config.playable_kbps)

    def _estimate_wanted(self, use: LinkUse, elapsed_s: float) -> None:
        """Estimate the bitrate that viewers want. A cap or a full link hides it, so it is remembered from before."""
        self._present_viewers = smooth(self._present_viewers, use.viewers, elapsed_s, _PRESENT_S)
        self._present_kbps = smooth(self._present_kbps, use.kbps, elapsed_s, _PRESENT_S)
        latest_kbps = use.kbps / use.viewers if use.viewers else 0.0
        is_quiet = use.viewers < _FEW_VIEWERS and self._present_kbps < LINK_IDLE * self.limit_kbps
        if is_quiet and use.may_cap and self._highest_kbps and self._cap_kbps is None:
            self._wanted_kbps = self._highest_kbps
        elif not (use.viewers and use.may_cap):
            self._wanted_kbps = latest_kbps
        elif not self._wanted_kbps:  # the first estimate errs on the high side
            self._wanted_kbps = max(latest_kbps, 0 if self._follows_count else self._highest_kbps)
        else:
            kbps = self._viewer_kbps
            if self._cap_kbps is None:  # under a cap, the estimate does not follow what viewers get
                tau_s = _WANTED_RISE_S if kbps > self._wanted_kbps else self._wanted_fall_s(use)
                self._wanted_kbps = smooth(self._wanted_kbps, kbps, elapsed_s, tau_s)
            # Only a download takes more than the highest rendition. It is forgotten as soon as it ends.
            self._wanted_kbps = min(self._wanted_kbps, max(kbps, self._highest_kbps or math.inf))

    def _wanted_fall_s(self, use: LinkUse) -> float:
        """How slowly the estimate falls. The fuller the link, the less a low bitrate says about what viewers want."""
        if self._follows_count:
            return _WANTED_FALL_S
        used = self._present_kbps / (self.limit_kbps or math.inf)
        if used >= LINK_MEDIA:
            return math.inf
        is_rush = use.viewers > _RUSH * self._present_viewers
        return _WANTED_FALL_BUSY_S if used >= LINK_IDLE or is_rush else _WANTED_FALL_S

    def _update_cap(self, use: LinkUse, link_kbps: float, now: float) -> None:
        """Adjust or end the present cap, or begin one.

        A cap begins at once if the link is far too full, and else once it has been too full for `smoothing_s`.
        `self.load` is the share of the link that viewers want, and `used` is the share that they get.
        """
        config = self._config
        used = self._present_kbps / link_kbps
        share_kbps = link_kbps / max(1, use.viewers * use.growth)
        is_growing = use.growth > 1
        full_load = config.load_full * _EARLY_AT if is_growing else config.load_full
        is_busy = max(self._present_kbps, use.kbps) >= LINK_IDLE * link_kbps
        is_far_too_full = is_busy and self.load >= _STEP * config.load_full
        # While the link has room, players absorb a small shortage. A cap would cost all of them a rendition.
        is_too_full = self.load >= config.load_full and used >= LINK_ROOM
        will_be_too_full = is_growing and min(used, self.load) * use.growth >= full_load
        fits = not (is_far_too_full or is_too_full or will_be_too_full)
        self._fitted_at = now if fits else min(self._fitted_at, now)
        if self.load * use.growth >= _ENDS_AT * full_load:
            self._needed_at = now
        if self._cap_kbps is not None:
            self._adjust_factor(used, share_kbps, now)
            self._follow_or_end(self._cap_kbps, share_kbps, now)
        elif is_far_too_full or now - self._fitted_at >= config.smoothing_s:
            self._above_floor_at = now
            self._changed_at = now
            self._factor = LINK_MEDIA
            self._was_raised = False
            self._patience = 1
            self._cap_kbps = round_to_two_digits(self._cap_for(share_kbps))

    def _cap_for(self, share_kbps: float) -> float:
        """The cap by the formula; the floor, if it is within a step of that."""
        kbps = self._factor * share_kbps
        return kbps if self._is_above_floor(kbps) else self._floor_kbps

    def _follow_or_end(self, cap_kbps: int, share_kbps: float, now: float) -> None:
        """End a cap that is no longer needed, or limits nobody. Else change it, unless the change would be small.

        If it limits nobody, viewers get what they want. So their present bitrate becomes the estimate of the wanted
        one.
        """
        limits_nobody = self._factor > _FACTOR_MAX
        if limits_nobody:
            self._wanted_kbps = self._viewer_kbps
        if limits_nobody or now - self._needed_at >= self._config.dwell_s:
            self._cap_kbps = None
            self._fitted_at = now
            return
        kbps = self._cap_for(share_kbps)
        if kbps < cap_kbps / _FALL_MIN or kbps > cap_kbps * _RISE_MIN:
            self._cap_kbps = round_to_two_digits(kbps)

    def _adjust_factor(self, used: float, share_kbps: float, now: float) -> None:
        """Lower the factor by a step on a congested link, or raise it on one with room.

        `used` is the share of the link that is in use, and `share_kbps` is each viewer's equal part of the link.
        """
        dwells = (now - self._changed_at) / self._config.dwell_s
        can_fall = self._is_above_floor(self._factor * share_kbps)
        # Near the floor, a rise that fails would stall viewers: they have no lower rendition to make room with.
        can_rise = self._is_above_floor(LINK_MEDIA * share_kbps) or used < LINK_IDLE
        dwells_before_fall = 1 if self._was_raised else _FOLLOW_DWELLS  # a failed rise is taken back sooner
        if used > LINK_CONGESTED and can_fall and dwells >= dwells_before_fall:
            self._factor /= _STEP
            self._changed_at = now
            if self._was_raised:
                self._patience = min(_PATIENCE_MAX, 2 * self._patience)
            self._was_raised = False
        elif used < LINK_ROOM and can_rise and dwells >= _FOLLOW_DWELLS * self._patience:
            self._factor *= _STEP
            self._changed_at = now
            self._was_raised = True
