"""What the players in the sample report about themselves with CMCD (CTA-5004), and its sums for each place.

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
class PlaceReports:
    """Sums over players, each with the number of viewers for which it stands."""

    sessions: float = 0.0
    stalls: float = 0.0
    kbps: float = 0.0
    with_kbps: float = 0.0  # sessions whose bitrate is known
    throughputs: defaultdict[int, float] = field(
        default_factory=lambda: defaultdict(float)
    )  # sessions by kbit/s
    stalled: tuple[str, ...] = ()  # addresses, at most `STALLED_ADDRESSES_MIN`

    def add_player(self, player: PlayerReport, address: str, weight: float) -> None:
        """Count one."""
        self.sessions += weight
        self.stalls += weight * player.stalls
        self.kbps += weight * player.kbps
        self.with_kbps += weight * bool(player.kbps)
        if player.throughput_kbps:
            self.throughputs[round_to_two_digits(player.throughput_kbps)] += weight
        if player.stalls >= _STALLED:
            self._add_stalled([address])

    def add(self, other: PlaceReports) -> None:
        """Count those of another process or provider."""
        self.sessions += other.sessions
        self.stalls += other.stalls
        self.kbps += other.kbps
        self.with_kbps += other.with_kbps
        for kbps, sessions in other.throughputs.items():
            self.throughputs[kbps] += sessions
        self._add_stalled(other.stalled)

    def summary(self, zone: str, isp: str, share: float) -> PlaceQuality:
        """The means, rounded. `share` is for how much each viewer counts at this node."""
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

    def _add_stalled(self, addresses: Iterable[str]) -> None:
        self.stalled = tuple(dict.fromkeys((*self.stalled, *addresses)))[:STALLED_ADDRESSES_MIN]


def sum_reports(parts: Iterable[tuple[ZoneIsp, PlaceReports]]) -> dict[ZoneIsp, PlaceReports]:
    """The sums for each place."""
    sums = dict[ZoneIsp, PlaceReports]()
    for place, reports in parts:
        sums.setdefault(place, PlaceReports()).add(reports)
    return sums


def quality_of(
    reports: Mapping[ZoneIsp, PlaceReports], own: ZoneIsp, sessions_min: int, share: float
) -> Quality:
    """What a node gossips: the `PLACES_TOLD` places with most sessions, in order of zone and provider.

    Args:
        reports: by the place of the viewers.
        own: the place of the node, for viewers whose place is unknown.
        sessions_min: smaller places are left out, because they could reveal a single viewer's data.
        share: see `PlaceReports.summary`.
    """
    own_zone, own_isp = own
    sums = sum_reports(
        ((zone or own_zone, provider), of_place)
        for (zone, isp), of_place in reports.items()
        for provider in dict.fromkeys(("", isp or own_isp))
    )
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
