"""The scenarios: how many viewers each zone has, and what fails."""

import math
from collections.abc import Callable
from dataclasses import dataclass

from loadtest.checks.comparison.paths.plan import BACK_MAX_S, BADLY_PEERED, PLACES, PathFault
from loadtest.checks.comparison.topology import (
    ADDRESSES,
    BACKUP_ORIGIN,
    NETWORKS,
    ORIGIN,
    SEGMENT_S,
    TROUBLED,
    ZONE_CAPACITY,
    ZONES,
    Zone,
    read_ladder,
)
from loadtest.load.nodes.network import Hosts

_USUAL = 0.5  # of a zone's bandwidth
_CROWD_BEFORE, _CROWD = 0.1, 0.8
_LOW_LATENCY = 0.25  # each of these viewers sends four times as many requests
_TROUBLE_AT = 0.25  # of the length of a run
_RECOVERY = 0.6  # of that length, added after a peak
_FULL_RECOVERY = 1.05  # from the lowest bitrate, players may need the whole minute of the aim
_PAUSE_S = 10  # without any viewers, before a second peak
_MIXED_MEDIA3 = 0.5
_PATHS_CAPACITY = 60  # the troubled zone is half full, and each other zone has room for its viewers
_MONSOON_LOSS = 0.02
_BEYOND = 1.5  # of the viewers who fit at the lowest bitrate
TENTH, NO_WORSE = 0.1, 1.0
FIFTH = 0.2


@dataclass(frozen=True, slots=True, kw_only=True)
class Parameters:
    """What a user can change; it applies to all systems."""

    seconds: int = 60  # of each run
    session_s: int = 60  # mean length; short, so that sessions begin during every fault
    seed: int = 1  # the first
    seeds: int = 3  # how many
    demand: float = 1.3  # in zone-overload, as a share of the zone's bandwidth
    origin_link: float = 0.4  # in thin-link and thin-uplink, as a share of the sum of all renditions
    peering_link: float = 0.9  # in bad-peering, as a share of what its viewers need at the lowest bitrate
    peering_queue_ms: int = 200
    peering_onset_s: int = 30
    back_s: int = BACK_MAX_S  # the longest wait for viewers after a repair
    fault_s: int | None = None  # in bad-peering and monsoon-loss; None: that of the scenario
    peaks: int = 1  # how often the crowd of a peak comes; only the last time is measured
    media3: float = 0.0  # share of the viewers with its rules
    http1: bool = False  # whether viewers have HTTP/1.1 in place of HTTP/2

    @property
    def trouble_at_s(self) -> int:
        """When the fault or the crowd begins."""
        return round(_TROUBLE_AT * self.seconds)


@dataclass(frozen=True, slots=True, kw_only=True)
class Trouble:
    """What changes during a run, and stays so until its end. Demands are shares of a zone's bandwidth."""

    demand_before: float = _USUAL  # in each zone
    demand_troubled: float = _USUAL  # afterwards, in the troubled zone
    demand_elsewhere: float = _USUAL
    zone_capacity: int = ZONE_CAPACITY  # smaller for large crowds, so that two cores can play them
    recovery: float = 0.0  # for this share of its length, a run goes on after the crowd has left
    is_low_latency: bool = False  # the stream, during the whole run
    has_cold_zone: bool = (
        False  # the troubled one; there are many streams, and viewers and origin are far away
    )
    is_encoder_frozen: bool = False  # of the primary origin, whose web server still answers
    has_backups: bool = True  # whether the viewers' page knows the URLs of the other zones
    killed: Hosts = ()  # they lose power, so they do not even refuse connections
    cut: tuple[Hosts, Hosts] | None = None
    origin_link: float | None = None  # to the troubled zone, as a share of the sum of all renditions
    link_ends: tuple[Hosts, Hosts] = ((ORIGIN,), TROUBLED.caches)  # from which hosts it leads to which
    path: PathFault | None = None  # it is repaired, and has viewers and times of its own

    @property
    def viewer_networks(self) -> Hosts:
        """The networks from which viewers come."""
        return tuple(place.addresses for place in PLACES) if self.path else NETWORKS

    @property
    def origins(self) -> Hosts:
        """The primary origin first. There is a backup only if the primary's encoder freezes."""
        return (ORIGIN, BACKUP_ORIGIN) if self.is_encoder_frozen else (ORIGIN,)

    @property
    def is_peak(self) -> bool:
        """Whether the crowd leaves again."""
        return self.recovery > 0

    @property
    def zones(self) -> tuple[Zone, ...]:
        """At a peak, with a bad path and beside a cold zone, each has only one cache, which saves processor time."""
        small = tuple(zone._replace(caches=zone.caches[:1]) for zone in ZONES)
        if self.has_cold_zone:
            return (TROUBLED, *small[1:])
        return small if self.is_peak or self.path else ZONES

    def balancers(self, zone: Zone) -> Hosts:
        """The hosts with a zone's HAProxy. A second one would be idle unless the first fails alone."""
        return zone.balancer_pair if self.killed == zone.balancer_pair[:1] else (zone.balancer,)

    def viewers(self, zone: Zone) -> tuple[int, int]:
        """The viewers of a zone before and after."""
        after = self.demand_troubled if zone == TROUBLED else self.demand_elsewhere
        return round(self.demand_before * self.zone_capacity), round(after * self.zone_capacity)

    def seconds(self, parameters: Parameters) -> int:
        """The length of the measured part of a run."""
        return parameters.seconds + round(self.recovery * parameters.seconds)

    def lead_s(self, parameters: Parameters) -> int:
        """When that part begins: at once, or after an earlier peak, at the same point of a segment."""
        if not self.is_peak or parameters.peaks == 1:
            return 0
        return SEGMENT_S * math.ceil((parameters.seconds + _PAUSE_S) / SEGMENT_S)

    def media3(self, parameters: Parameters) -> float:
        """The share of the viewers with its rules. Peaks and bad paths have both kinds of players."""
        return parameters.media3 or (_MIXED_MEDIA3 if self.is_peak or self.path else 0.0)


@dataclass(frozen=True, slots=True)
class Scenario:
    """A kind of trouble; `aim` is the most stalled time of `edge`, as a multiple of the baseline's."""

    name: str
    aim: float
    trouble: Callable[[Parameters], Trouble]
    title: str  # in the picture


def _flash_crowd(_: Parameters) -> Trouble:
    return Trouble(demand_before=_CROWD_BEFORE, demand_troubled=_CROWD, demand_elsewhere=_CROWD)


def _node_lost(_: Parameters) -> Trouble:
    return Trouble(killed=TROUBLED.caches[:1])


def _balancer_lost(_: Parameters) -> Trouble:
    return Trouble(killed=TROUBLED.balancer_pair[:1])


def _zone_lost(_: Parameters) -> Trouble:
    return Trouble(killed=TROUBLED.servers)


def _low_latency(_: Parameters) -> Trouble:
    share = _LOW_LATENCY
    return Trouble(is_low_latency=True, demand_before=share, demand_troubled=share, demand_elsewhere=share)


def _zone_overload(parameters: Parameters) -> Trouble:
    return Trouble(demand_troubled=parameters.demand)


def _double_peak(_: Parameters) -> Trouble:
    return Trouble(recovery=_RECOVERY, demand_troubled=2, zone_capacity=16)


def _fivefold_peak(_: Parameters) -> Trouble:
    return Trouble(recovery=_RECOVERY, demand_troubled=5, zone_capacity=10)


def _peak_beyond(_: Parameters) -> Trouble:
    rates_kbps = read_ladder().variants_kbps
    demand = _BEYOND * rates_kbps[-1] / rates_kbps[0]
    return Trouble(
        recovery=_FULL_RECOVERY,
        demand_before=1 / 3,
        demand_troubled=demand,
        demand_elsewhere=demand,
        zone_capacity=3,
    )


def _origin_cut(_: Parameters) -> Trouble:
    return Trouble(cut=(TROUBLED.caches, (ORIGIN,)))


def _frozen_origin(_: Parameters) -> Trouble:
    return Trouble(is_encoder_frozen=True)


def _thin_link(parameters: Parameters) -> Trouble:
    return Trouble(origin_link=parameters.origin_link)


def _thin_uplink(parameters: Parameters) -> Trouble:
    """No other zone can help, with fills or by serving viewers."""
    inside = (TROUBLED.balancer, *TROUBLED.caches, TROUBLED.viewers)
    outside = tuple(host for host in ADDRESSES if host not in (*inside, TROUBLED.network))
    return Trouble(origin_link=parameters.origin_link, link_ends=(outside, inside))


def _bad_peering(parameters: Parameters) -> Trouble:
    needs_kbps = [BADLY_PEERED.seats * kbps for kbps in read_ladder().variants_kbps]
    fault = PathFault(
        at_s=30,
        for_s=parameters.fault_s or 120,
        link_kbps=parameters.peering_link * needs_kbps[0],
        queue_ms=parameters.peering_queue_ms,
        onset_s=parameters.peering_onset_s,
        first_kbps=needs_kbps[-1],
    )
    return Trouble(path=fault, zone_capacity=_PATHS_CAPACITY)


def _monsoon_loss(parameters: Parameters) -> Trouble:
    """The fault lasts for two intervals of steering, so that a needless move would show."""
    fault = PathFault(at_s=20, for_s=parameters.fault_s or 60, loss=_MONSOON_LOSS)
    return Trouble(path=fault, zone_capacity=_PATHS_CAPACITY)


BAD_PEERING = Scenario("bad-peering", FIFTH, _bad_peering, "thin link to one provider")
MONSOON_LOSS = Scenario("monsoon-loss", NO_WORSE, _monsoon_loss, "packet loss to all viewers")
SCENARIOS = {
    one.name: one
    for one in (
        Scenario("flash-crowd", NO_WORSE, _flash_crowd, "a crowd arrives"),
        Scenario("node-lost", NO_WORSE, _node_lost, "a cache loses power"),
        Scenario("zone-overload", TENTH, _zone_overload, "the zone is full"),
        Scenario("origin-cut", TENTH, _origin_cut, "the origin is cut off"),
        Scenario("thin-link", TENTH, _thin_link, "thin link to the origin"),
        Scenario("thin-uplink", TENTH, _thin_uplink, "thin link to everything"),
        Scenario("low-latency", NO_WORSE, _low_latency, "low latency, no fault"),
        Scenario("balancer-lost", NO_WORSE, _balancer_lost, "a load balancer loses power"),
        Scenario("zone-lost", NO_WORSE, _zone_lost, "the zone loses power"),
        Scenario("frozen-origin", TENTH, _frozen_origin, "the primary encoder freezes"),
        Scenario("peak-2x", NO_WORSE, _double_peak, "twice the zone's bandwidth"),
        Scenario("peak-5x", NO_WORSE, _fivefold_peak, "five times the zone's bandwidth"),
        Scenario("peak-beyond", TENTH, _peak_beyond, "too many for any bitrate"),
        BAD_PEERING,
        MONSOON_LOSS,
    )
}
PATHS = (BAD_PEERING.name, MONSOON_LOSS.name)
PEAKS = tuple(name for name in SCENARIOS if name.startswith("peak-"))
