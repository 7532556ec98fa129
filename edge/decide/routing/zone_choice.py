"""Chooses the zone in which a session begins: for answers in DNS, and for the node at which the viewer then arrives.

Each zone has an intake: the share that it takes of the viewers who are offered to it. Viewers are offered to the zones
in the order of HTTP routing, nearest first. The intake falls gradually with the load, so a zone that fills settles at
the load at which as many viewers come as go. A threshold would send all of them back and forth.

Nothing here depends on which node asks, so name servers with equal views give equal answers.

A place is where a viewer is: a zone and a region. A tier is a set of zones that are equally near to it. Overflow is the
viewers whom their nearest tier has not taken.
"""

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple
from zlib import crc32

from edge.decide.overload.admission import Priority, load_limit
from edge.decide.overload.fair_share import at_fair_share
from edge.decide.routing.query import BUSY_SHARE, RouteQuery
from edge.decide.routing.reroutes import Reroute
from edge.decide.routing.tiers import Layout, NodePlacement, zone_regions
from edge.decide.routing.zone_address import fitness
from edge.decide.viewers.sites import Position, distance_km, zone_positions
from edge.state.places import Place
from edge.state.view import ClusterView, NodeView

# Loads are viewers over the number at which a zone is full.
FILLING_LOAD = 0.7  # above this, and above the mean load, the intake falls
_RAMP = 0.1  # so much higher it is 0; the rest is for answers that are still cached
_SHORTEST_TTL = 1 / 3  # of the usual one
_SPREAD = 0x9E3779B1  # 2^32 over the golden ratio: mixes the bits of a checksum


@dataclass(frozen=True, slots=True, kw_only=True)
class Zone:
    """The sums of one zone."""

    name: str
    region: str
    position: Position | None
    addresses: tuple[str, ...]  # of the nodes that have its capacity
    capacity: float  # viewers at which it is full; 0: it takes none
    viewers: int  # also those of draining nodes; without capacity, all that it had at last
    expected: float  # viewers at the peak of the scheduled events that are near
    intake: float = 0.0
    overflow_intake: float = 0.0  # for overflow from other zones; it reaches 0 before `intake` falls
    reason: str = "has no node that takes viewers"  # for the intake

    @property
    def load(self) -> float:
        """Viewers over capacity; 1 without capacity."""
        return self.viewers / self.capacity if self.capacity else 1.0


class Split(NamedTuple):
    """Where the viewers of one place go."""

    shares: tuple[tuple[Zone, float], ...]  # the nearest zone first; they add up to 1
    ttl_factor: float  # 1 for the usual TTL

    def zone_for(self, client: bytes) -> Zone:
        """The zone for a subnet or resolver. If shares change a little, few clients get another one."""
        # The hash puts the client on a scale from 0 to 1, on which the shares follow each other.
        point = (crc32(client) * _SPREAD & 0xFFFFFFFF) / 2**32
        for zone, share in self.shares:
            point -= share
            if point < 0:
                return zone
        return self.shares[-1][0]

    def ttl_s(self, usual_s: int) -> int:
        """The TTL of its answers."""
        return max(1, round(usual_s * self.ttl_factor))


def sum_zones(
    view: ClusterView, full_load: float, expected: Mapping[str, float] | None = None
) -> tuple[Zone, ...]:
    """Sum up the nodes of each zone that has addresses, and give each zone its intake. Sorted by name.

    Only the nodes in the best state that any node of the cluster has (the lowest `fitness`) add capacity. So even if
    all nodes are unreachable, DNS still has zones to answer with.

    Args:
        view: the cluster.
        full_load: share of its capacity at or above which a node gets no new viewers.
        expected: by zone, the peaks of the events that are running or about to begin.
    """
    nodes = nodes_for_viewers(at_fair_share(view))
    best = min(map(fitness, nodes), default=0)
    regions = zone_regions(view)
    positions = zone_positions(node.member for node in nodes)
    by_zone: dict[str, list[NodeView]] = {}
    for node in nodes:
        by_zone.setdefault(node.member.zone, []).append(node)
    zones = []
    for name, members in sorted(by_zone.items()):
        fittest = [node for node in members if fitness(node) == best]
        # A lost zone keeps the viewers that it reported last, because they are about to come to other zones.
        counted = [node for node in members if node.alive] if fittest else members
        zone = Zone(
            name=name,
            region=regions.get(name, ""),
            position=positions.get(name),
            addresses=zone_addresses(fittest),
            capacity=sum(_capacity(node, full_load) for node in fittest),
            viewers=sum(node.viewers for node in counted),
            expected=expected.get(name, 0.0) if expected else 0.0,
        )
        zones.append(zone)
    return _with_intakes(zones) if zones else ()


def nodes_for_viewers(view: ClusterView) -> list[NodeView]:
    """The nodes that DNS may lead viewers to, in whatever state they are.

    If any has IPv4, those without it are left out: resolvers would give their empty answer to all viewers.
    """
    nodes = [node for node in view.nodes if node.member.zone_ips and _is_for_viewers(node)]
    with_ipv4 = [node for node in nodes if any(":" not in ip for ip in node.member.zone_ips)]
    return with_ipv4 or nodes


def _is_for_viewers(node: NodeView) -> bool:
    if node.load is None:
        return not node.alive  # before its first report, nobody knows whether a live node is ready
    return node.load.value.capacity > 0


def zone_addresses(nodes: Sequence[NodeView]) -> tuple[str, ...]:
    """The addresses at which viewers reach some nodes, sorted. Dead ones are left out, unless all are dead."""
    addresses = {address for node in nodes for address in node.member.zone_ips}
    return tuple(sorted(addresses.difference(*(node.way_in.dead for node in nodes)) or addresses))


class ZoneChoice:
    """Decisions for one result of `sum_zones`."""

    def __init__(self, zones: Sequence[Zone]) -> None:
        self.zones: Mapping[str, Zone] = {zone.name: zone for zone in zones}
        self._layout: Layout | None = None

    def keeps(self, here: str, place: Place) -> bool:
        """Whether the zone `here` serves a new viewer from `place`, and does not redirect them to a nearer zone."""
        zone = self.zones.get(here)
        home = self.zones.get(place.zone)
        return zone is not None and (zone.intake == 1 or zone.intake > (home.intake if home else 0))

    def rerouted(self, zone: Zone, reroute: Reroute | None, client: bytes) -> Zone:
        """Where a subnet or resolver goes that would get `zone` without the reroute of its place."""
        other = self.zones.get(reroute.zone_for(client.hex(), zone.name)) if reroute else None
        return other if other and other.load < 1 else zone

    def tiers(self, place: Place) -> list[list[Zone]]:
        """The zones with capacity, in groups that are equally near to a place, the nearest first."""
        if self._layout is None:
            self._layout = _layout_of(list(self.zones.values()))
        layout = self._layout
        tiers = layout.tiers(RouteQuery("", place.zone, region=place.region))
        return [[self.zones[layout.zones[index]] for index in tier.zones] for tier in tiers]

    def split(self, place: Place) -> Split:
        """Divide the viewers of a place among the zones, of which there must be some."""
        tiers = self.tiers(place)
        home = self.zones.get(place.zone)
        is_lost = home is not None and not home.capacity  # the viewers' own zone has no node left for them
        shares = _share_lost(tiers, home.viewers) if home and is_lost else _share_new(tiers)
        zones = tuple((self.zones[name], share) for name, share in shares.items())
        # The fuller the nearest or chosen zones are, the sooner the shares may change, and the shorter is the TTL.
        load = max(candidate.load for candidate in (*tiers[0], *(zone for zone, _ in zones)))
        stability = 0.0 if is_lost else _falling(load, BUSY_SHARE, FILLING_LOAD + _RAMP)  # 1: the usual TTL
        return Split(zones, _SHORTEST_TTL + stability * (1 - _SHORTEST_TTL))


def _capacity(node: NodeView, full_load: float) -> float:
    return node.load.value.capacity * load_limit(Priority.LIVE, full_load, node.level) if node.load else 1.0


def _with_intakes(zones: Sequence[Zone]) -> tuple[Zone, ...]:
    """The zones, each with the shares of the viewers that it takes.

    With a `filling_load` of 70%, the intake of overflow falls from 1 to 0 between loads of 60% and 70%. The intake of
    the zone's own viewers does so between 70% and 80%.
    """
    capacity = sum(zone.capacity for zone in zones)
    mean_load = sum(zone.viewers for zone in zones if zone.capacity) / capacity
    filling_load = max(FILLING_LOAD, mean_load)
    # The load of the whole cluster at the peak of the coming events, but at least 1. No zone is to exceed it.
    peak_load = max(1.0, sum(zone.expected for zone in zones) / capacity)

    def with_intake(zone: Zone) -> Zone:
        # The intake is the lower of two: what the zone's load allows, and what its coming events allow.
        by_load = _falling(zone.load, filling_load, min(1.0, filling_load + _RAMP))
        # Sessions stay where they begin, so a zone that is too small for an event shares it from the start.
        by_event = round(peak_load * zone.capacity / zone.expected, 3) if zone.expected else 1.0
        if by_event < by_load:
            return replace(zone, intake=by_event, reason=f"expects {zone.expected:,.0f} viewers for an event")
        if by_load == 1:
            reason = "has room"
        else:
            reason = "is full" if zone.load >= 1 else f"is above a load of {filling_load:.0%}"
        overflow = _falling(zone.load, filling_load - _RAMP, min(1.0, filling_load))
        return replace(zone, intake=by_load, overflow_intake=overflow, reason=reason)

    return tuple(with_intake(zone) if zone.capacity else zone for zone in zones)


def _falling(load: float, begin: float, end: float) -> float:
    """1 up to the load `begin`, 0 from `end` on, and a straight line between them."""
    if load >= end:
        return 0.0
    return 1.0 if load <= begin else round((end - load) / (end - begin), 2)


def _share_new(tiers: Sequence[Sequence[Zone]]) -> dict[str, float]:
    """The shares of new sessions, by zone. Each tier takes its highest intake of what the nearer ones have left."""
    shares = dict[str, float]()
    left = 1.0
    for tier in tiers:
        intakes = {zone: zone.intake if tier is tiers[0] else zone.overflow_intake for zone in tier}
        left -= _add(shares, left * max(intakes.values()), intakes)
    # The rest goes to all zones that take any overflow.
    left -= _add(shares, left, {zone: zone.overflow_intake for tier in tiers for zone in tier})
    # If there is none, it stays near: nodes send it to another CDN, or refuse it.
    _add(shares, left, dict.fromkeys(tiers[0], 1.0))
    return shares


def _share_lost(tiers: Sequence[Sequence[Zone]], viewers: int) -> dict[str, float]:
    """The shares of the viewers of a lost zone, by zone.

    They all come at once, before any load shows it. So each tier gets no more of them than it has room for. The rest
    is spread over all zones by capacity.
    """
    shares = dict[str, float]()
    left = 1.0
    for tier in tiers:
        intakes = {zone: zone.intake for zone in tier}
        room = sum(zone.intake * (zone.capacity - zone.viewers) for zone in tier)
        taken = min(left * max(intakes.values()), room / max(1, viewers))
        left -= _add(shares, taken, intakes)
    _add(shares, left, {zone: 1.0 for tier in tiers for zone in tier})
    return shares


def _add(shares: dict[str, float], share: float, intakes: Mapping[Zone, float]) -> float:
    """Divide a share among zones, by capacity and intake. Returns it, or 0 if they take nothing."""
    weights = {zone.name: zone.capacity * intake for zone, intake in intakes.items() if intake and share > 0}
    total = sum(weights.values())
    for name, weight in weights.items():
        shares[name] = shares.get(name, 0.0) + share * weight / total
    return share if weights else 0.0


def _layout_of(zones: Sequence[Zone]) -> Layout:
    """Each zone counts as one node. Distances are those on the globe, because round trips differ by name server."""
    positions = {zone.name: zone.position for zone in zones if zone.position}
    # The scale is logarithmic and rounded, so that zones at a similar distance are equally near.
    distances = {
        name: {
            other: round(2 * math.log2(1 + distance_km(here, there))) for other, there in positions.items()
        }
        for name, here in positions.items()
    }
    placements = tuple(
        NodePlacement(zone.name, zone.name, zone.region, "", 1.0) for zone in zones if zone.capacity
    )
    return Layout(placements, {zone.name: zone.region for zone in zones}, distances)
