"""Players that follow reroutes, share thin links and adapt their bitrates. Each stands for `WEIGHT` viewers."""

import math
from collections.abc import Iterable

import numpy as np

from edge.decide.routing.reroutes import GROUPS_MAX
from edge.state.viewers.active import VIEWER_TTL_S
from loadtest.load.scenario.schema import Audience
from loadtest.simulations.bad_paths.failures import Failure
from loadtest.simulations.match.fleet import Bools, Fleet, Ints
from loadtest.simulations.match.population import Population

WEIGHT = 500
STEP_S = 2
_STEERED_SHARE = 0.8  # assumption
_CLIMB_S = 6  # for each rendition; assumption
_USUAL_TAU_S = 600  # as in `edge.state.viewers.session_health`
_SLOW_SHARE = 0.4
_WINDOW_S = 12


class Players:
    """Arrays are by player, and the first `count` are watching. Places and zones are numbers."""

    def __init__(self, audience: Audience, fleet: Fleet, rng: np.random.Generator) -> None:
        population = Population(audience)
        shares = np.outer(population.shares.sum(axis=1), list(population.isp_shares.values())).ravel()
        size = math.ceil(audience.peak / WEIGHT)
        self.places = [(zone, isp) for zone in fleet.zones for isp in population.isp_shares]
        self.count = 0
        self.place = rng.choice(len(shares), size, p=shares)
        self.home = self.place // len(population.isp_shares)
        self.group = rng.integers(GROUPS_MAX, size=size)
        self.is_steered = rng.random(size) < _STEERED_SHARE
        self.zone = self.home.copy()
        self.moves = np.zeros(size, dtype=np.int64)  # in its session
        self._ladder = np.array([rung.kbps for rung in audience.rung])
        self._wanted = rng.choice(len(self._ladder), size, p=[rung.share for rung in audience.rung])
        self._rung = self._wanted.astype(np.float64)
        self.kbps = self._ladder[self._wanted]  # goodput
        self._usual_kbps = self.kbps.copy()
        self._last_zone = self.home.copy()
        self._arrived_at = np.zeros(size)
        self._stalled_at = np.zeros(size)
        self._poll_at = np.zeros(size)
        self._links_kbps = dict[Failure, float]()
        self._session_s = audience.session_s
        self._rng = rng

    def arrivals(self, viewers: float) -> Ints:
        """Follow the curve. Return the players that are new, or replace one whose session has ended."""
        count = min(len(self.zone), round(viewers / WEIGHT))
        is_new = self._rng.random(count) < STEP_S / self._session_s
        is_new[self.count :] = True
        self.count = count
        return np.flatnonzero(is_new)

    def start(self, new: Ints, zones: Ints, is_displaced: Bools, now: int) -> None:
        """Begin sessions. Those that a full zone has passed on get a shard of the other zone, and so stay there."""
        self.zone[new] = zones
        self._arrive(new, zones, now)
        self.moves[new] = 0
        follows = self.is_steered[new] & ~is_displaced
        self._poll_at[new] = np.where(follows, now + self._rng.integers(30, size=len(new)), math.inf)

    def poll(self, zones: Ints, ttls_s: Ints, now: int) -> None:
        """Get the steering manifests that are due. `zones` is by place and group, `ttls_s` by serving zone first."""
        due = np.flatnonzero(self._poll_at[: self.count] <= now)
        self._poll_at[due] = now + ttls_s[self.zone[due], self.place[due], self.group[due]]
        told = zones[self.place[due], self.group[due]]
        differs = told != self.zone[due]
        self.moves[due[differs]] += 1
        self._arrive(due[differs], told[differs], now)

    def play(self, failures: Iterable[Failure], now: int) -> float:
        """Play for a step. Return the stalled seconds of all viewers."""
        self._rung = np.minimum(self._wanted, self._rung + STEP_S / _CLIMB_S)
        kbps = self._ladder[self._rung.astype(np.int64)]
        stalled = 0.0
        for failure in failures:
            hit = self.of(failure)
            limit_kbps = float(failure.kbps)
            if not failure.is_last_mile:
                link_kbps = self._links_kbps.setdefault(failure, failure.kbps * len(hit))
                hit = hit[self.zone[hit] == self.home[hit]]
                limit_kbps = self._fair_share(link_kbps, hit)
            highest = max(0, int((self._ladder <= limit_kbps).sum()) - 1)
            self._rung[hit] = np.minimum(self._rung[hit], highest)
            kbps[hit] = np.minimum(kbps[hit], min(limit_kbps, self._ladder[highest]))
            if limit_kbps < self._ladder[0]:
                self._stalled_at[hit] = now
                stalled += len(hit) * (1 - limit_kbps / self._ladder[0])
        self.kbps += (kbps - self.kbps) * (2 * STEP_S / _WINDOW_S)
        self._usual_kbps = np.maximum(self.kbps, self._usual_kbps * math.exp(-STEP_S / _USUAL_TAU_S))
        return stalled * WEIGHT * STEP_S

    def of(self, failure: Failure) -> Ints:
        """The players of its place."""
        return np.flatnonzero(self.place[: self.count] == self.places.index(failure.place))

    def are_back(self, failure: Failure) -> bool:
        """Whether all players of its place that follow steering are at their own zone."""
        own = self.of(failure)
        return bool(((self.zone[own] == self.home[own]) | np.isinf(self._poll_at[own])).all())

    def counted(self, now: int) -> tuple[Ints, Ints]:
        """Players and their zones as nodes count them: twice, if they have just moved."""
        recent = np.flatnonzero(self._arrived_at[: self.count] > now - VIEWER_TTL_S)
        moved = recent[self.moves[recent] > 0]
        return np.r_[: self.count, moved], np.r_[self.zone[: self.count], self._last_zone[moved]]

    def is_measured(self, chosen: Ints, now: int) -> Bools:
        """Whether they have been at their node for long enough."""
        return self._arrived_at[chosen] <= now - _WINDOW_S

    def is_poor(self, chosen: Ints, now: int) -> Bools:
        """Whether they have just stalled, or get far less than they had at their node."""
        is_slow = self.kbps[chosen] < _SLOW_SHARE * self._usual_kbps[chosen]
        return is_slow | (self._stalled_at[chosen] > now - _WINDOW_S)

    def _arrive(self, chosen: Ints, zones: Ints, now: int) -> None:
        self._last_zone[chosen] = self.zone[chosen]
        self.zone[chosen] = zones
        self._arrived_at[chosen] = now
        self._usual_kbps[chosen] = 0
        self._stalled_at[chosen] = 0

    def _fair_share(self, link_kbps: float, sharing: Ints) -> float:
        """What each player can get, if those that want less leave the rest to the others."""
        left = len(sharing)
        for kbps, count in zip(self._ladder, np.bincount(self._wanted[sharing]).tolist(), strict=False):
            if kbps * left > link_kbps:
                return link_kbps / left
            link_kbps -= kbps * count
            left -= count
        return math.inf
