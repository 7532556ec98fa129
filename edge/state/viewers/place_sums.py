"""The sums of the sample for each place: how its viewers are, and what their players report with CMCD (CTA-5004).

A place is a zone and a provider in it; the provider "" stands for the whole zone. Each player counts once, however
often it reports.
"""

import math
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field

from edge.model import PLACES_TOLD, PlaceQuality, Quality
from edge.state.places import ZoneIsp
from edge.state.reports import round_to_two_digits
from edge.state.smoothing import smooth
from edge.state.viewers.session_health import State

_STALLS_TAU_S = 6.0  # some segments long, but shorter than the evaluation of a bitrate cap
STALLED_ADDRESSES_MIN = 3  # one address may be the only one that reports, among many viewers
_STALLED = 0.1  # the share of a player's recent requests from which its address counts as stalled
_QUARTILE = 0.25
_STALL_STEP = 5  # per mille; rounds off noise, which would cause gossip


@dataclass(slots=True)
class PlayerReport:
    """What one player has said lately. Rates are in kbit/s; 0: unknown."""

    kbps: int = 0  # encoded bitrate
    throughput_kbps: int = 0
    stalls: float = 0.0  # the share of its recent requests for which its buffer had run empty
    at: float = -math.inf

    def add(self, kbps: int | None, throughput_kbps: int | None, now: float, *, has_stalled: bool) -> None:
        """Note the data of a request for video."""
        self.kbps = kbps or self.kbps
        self.throughput_kbps = throughput_kbps or self.throughput_kbps
        self.stalls = smooth(self.stalls, has_stalled, now - self.at, _STALLS_TAU_S)
        self.at = now


@dataclass(slots=True)
class PlaceSums:
    """Sums over sessions, each with the number of viewers for which it stands."""

    states: dict[State, float] = field(default_factory=dict)
    # Of the players that report
    sessions: float = 0.0
    stalls: float = 0.0
    kbps: float = 0.0
    with_kbps: float = 0.0  # sessions whose bitrate is known
    throughputs: dict[int, float] = field(default_factory=dict)  # sessions by kbit/s
    stalled: tuple[str, ...] = ()  # addresses, at most `STALLED_ADDRESSES_MIN`

    @classmethod
    def of_session(cls, state: State, player: PlayerReport | None, address: str, weight: float) -> PlaceSums:
        """Those of one session."""
        if player is None:
            return cls({state: weight})
        throughputs = {round_to_two_digits(player.throughput_kbps): weight} if player.throughput_kbps else {}
        stalled = (address,) if player.stalls >= _STALLED else ()
        with_kbps = weight if player.kbps else 0.0
        return cls(
            {state: weight},
            weight,
            weight * player.stalls,
            weight * player.kbps,
            with_kbps,
            throughputs,
            stalled,
        )

    def count(self, *states: State) -> float:
        """The viewers in some states; without any, all viewers."""
        return sum(self.states.get(state, 0.0) for state in states or self.states)

    def add(self, other: PlaceSums) -> None:
        """Add further sessions."""
        for state, viewers in other.states.items():
            self.states[state] = self.states.get(state, 0.0) + viewers
        for kbps, sessions in other.throughputs.items():
            self.throughputs[kbps] = self.throughputs.get(kbps, 0.0) + sessions
        self.sessions += other.sessions
        self.stalls += other.stalls
        self.kbps += other.kbps
        self.with_kbps += other.with_kbps
        self.stalled = tuple(dict.fromkeys(self.stalled + other.stalled))[:STALLED_ADDRESSES_MIN]

    def summary(self, zone: str, isp: str, share: float) -> PlaceQuality:
        """The means of what players report, rounded. `share` is for how much each viewer counts at this node."""
        stalls = 1000 * self.stalls / self.sessions if len(self.stalled) == STALLED_ADDRESSES_MIN else 0
        return PlaceQuality(
            zone=zone,
            isp=isp,
            sessions=round_to_two_digits(self.sessions),
            kbps=round_to_two_digits(self.kbps / self.with_kbps) if self.with_kbps else 0,
            reach_kbps=weighted_quantile(self.throughputs.items(), _QUARTILE),
            stalls=_STALL_STEP * round(stalls / _STALL_STEP),
            elsewhere=round(1000 * (1 - share)),
        )


def sum_places(parts: Iterable[tuple[ZoneIsp, PlaceSums]]) -> dict[ZoneIsp, PlaceSums]:
    """The sums for each place."""
    sums = defaultdict[ZoneIsp, PlaceSums](PlaceSums)
    for place, part in parts:
        sums[place].add(part)
    return dict(sums)


def quality_of(places: Mapping[ZoneIsp, PlaceSums], sessions_min: int, share: float) -> Quality:
    """What players report at the largest places. One below `sessions_min` could reveal a viewer's data."""
    of_zones = (((zone, ""), part) for (zone, _), part in places.items())
    sums = {**places, **sum_places(of_zones)}
    large = [place for place in sorted(sums) if round(sums[place].sessions) >= sessions_min]
    large.sort(key=lambda place: -sums[place].sessions)
    return tuple(sums[place].summary(*place, share) for place in sorted(large[:PLACES_TOLD]))


def weighted_quantile(weighted: Collection[tuple[int, float]], share: float) -> int:
    """The value that a share of the weight does not exceed, such as 0.5 for the median; 0 if there is none."""
    remaining = share * sum(weight for _, weight in weighted)
    for value, weight in sorted(weighted):
        remaining -= weight
        if remaining <= 0:
            return value
    return 0
