"""Ranks the nodes for viewers of a place by distance. This changes with the members, not with their loads.

The zone of the viewer is the first tier. The other zones of its region follow, then all other zones, in each case the
nearest first if this node is in the viewer's zone; otherwise the distances are unknown and they form one tier. Within
a tier, nodes in the network of the viewer's provider come first.
"""

import math
from bisect import bisect_left
from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from itertools import accumulate
from typing import NamedTuple

from edge.decide.rendezvous import MASK, MIDDLE_SHIFT, hash64, multiplier
from edge.decide.routing.query import RouteQuery
from edge.state.view import ClusterView, NodeView

CACHED_RANKS_MAX = 1_000_000  # entries of all cached orders together, 8 bytes each
SLICE_MIN = 48  # nodes; a group of twice as many is divided
CACHED_PLACES_MAX = 1024  # queries may contain any zone name
_CACHED_GROUPS_MAX = 4 * CACHED_PLACES_MAX
_UNKNOWN_DISTANCE = 99
_LOG_HASH_RANGE = 64 * math.log(2)  # ln(hash) minus this is ln(u), with u from 0 to 1


def capacity_weight(node: NodeView) -> float:
    """Share of the paths that a node gets, relative to others. It depends on capacity only, not on the current load."""
    return float(max(1, node.load.value.capacity)) if node.load else 1.0


@dataclass(slots=True)
class Group:
    """Equally preferred nodes, given by their index in the layout. Rendezvous hashing decides between them."""

    label: str  # describes the group in reasons
    nodes: tuple[int, ...]
    hash_params: tuple[tuple[int, float], ...]  # for each node: multiplier, and the inverse of its weight
    equal_weights: bool
    weight_sums: tuple[float, ...] = ()  # for each node: its weight and those before it; empty in a slice
    orders: dict[str, tuple[int, ...]] = field(default_factory=dict)  # cached orders by path
    # Parts of a large group. Each viewer uses one: otherwise all who arrive for a path before any load is reported
    # would go to one node, however many there are.
    slices: tuple[Group, ...] = ()

    def node_at(self, share: float) -> int:
        """The node for a number from 0 to 1; each node has a range in proportion to its weight."""
        return self.nodes[bisect_left(self.weight_sums, share * self.weight_sums[-1])]

    def slice_for(self, viewer_hash: int) -> Group:
        """The slice of a viewer, by a hash of 32 bits that is scaled to an index. The group must have slices."""
        return self.slices[viewer_hash * len(self.slices) >> 32]

    def order(self, path: str) -> tuple[int, ...]:
        """The nodes by their rendezvous score for a path, highest first.

        A hash of path and node gives a number u from 0 to 1. The score is ln(u) / weight, so a node with twice the
        weight comes first for twice as many paths. With equal weights, u alone gives the same order.
        """
        path_hash = hash64(path)
        mask = MASK  # local variables are faster in the loops
        shift = MIDDLE_SHIFT
        if self.equal_weights:
            scores = [path_hash * factor >> shift & mask for factor, _ in self.hash_params]
            by_score = sorted(range(len(scores)), key=scores.__getitem__, reverse=True)
        else:
            log = math.log
            weighted = [
                (log((path_hash * factor >> shift & mask) | 1) - _LOG_HASH_RANGE) * inverse
                for factor, inverse in self.hash_params
            ]
            by_score = sorted(range(len(weighted)), key=weighted.__getitem__, reverse=True)
        nodes = self.nodes
        return tuple([nodes[index] for index in by_score])


@dataclass(frozen=True, slots=True)
class Tier:
    """Zones that are equally near. Nodes in the network of the viewer's provider form the first group."""

    zones: tuple[int, ...]  # indexes in `Layout.zones`
    groups: tuple[Group, ...]
    far: bool = False  # whether it is used only because nearer tiers are full or absent


Tiers = tuple[Tier, ...]


class NodePlacement(NamedTuple):
    """What a layout depends on for each node."""

    name: str
    zone: str
    region: str
    isp: str
    weight: float  # from `capacity_weight`


class Layout:
    """The tiers for each place, and the order of nodes for each path. Both are cached.

    Args:
        placements: sorted by name; nodes that take no viewers at the moment may be among them.
        regions: region by zone, for all zones of the cluster.
        distances: distance by zone and other zone, as far as they are known.
        previous: an earlier layout; its cached orders are reused if the placements are the same.
    """

    def __init__(
        self,
        placements: tuple[NodePlacement, ...],
        regions: dict[str, str],
        distances: dict[str, dict[str, int]],
        previous: Layout | None = None,
    ) -> None:
        self.inputs = (placements, regions, distances)
        # The raw data from which the caller has derived `inputs`. It compares them to see if the layout still fits.
        self.basis: object = None
        # Nodes and zones are referred to by their index in `names` and `zones`.
        self.names = [placement.name for placement in placements]
        self.index = {placement.name: index for index, placement in enumerate(placements)}
        self.zones = sorted({placement.zone for placement in placements})
        self.zone_index = {zone: index for index, zone in enumerate(self.zones)}
        # Index of a node → index of its zone.
        self.zone_of = [self.zone_index[placement.zone] for placement in placements]
        self._placements = placements
        self._regions = regions
        self._distances = distances
        self._tiers: dict[tuple[str, str, str], Tiers] = {}  # cached, by the viewer's zone, region and isp
        self._groups: dict[tuple[tuple[int, ...], str], Group] = {}  # cached, by nodes and label
        self._cached_ranks: int = 0  # total length of the orders that the groups have cached
        if previous and previous._placements == placements:
            self._groups = previous._groups
            self._cached_ranks = previous._cached_ranks

    def tiers(self, query: RouteQuery) -> Tiers:
        """The tiers for the place in a query, nearest first."""
        key = (query.zone, query.region, query.isp)
        tiers = self._tiers.get(key)
        if tiers is None:
            if len(self._tiers) >= CACHED_PLACES_MAX:
                self._tiers.clear()
            tiers = self._tiers[key] = tuple(self._build_tiers(query))
        return tiers

    def order(self, group: Group, path: str) -> tuple[int, ...]:
        """The nodes of a group in their order for a path. It is cached; a full cache is emptied completely."""
        order = group.orders.get(path)
        if order is None:
            order = group.order(path)
            self._cached_ranks += len(order)
            if self._cached_ranks > CACHED_RANKS_MAX:
                for cached in self._groups.values():
                    for part in (cached, *cached.slices):
                        part.orders.clear()
                self._cached_ranks = len(order)
            group.orders[path] = order
        return order

    def all_nodes(self, label: str) -> Tier:
        """All nodes as one tier."""
        return self._build_tier(range(len(self.zones)), "", label)

    def _build_tiers(self, query: RouteQuery) -> Iterable[Tier]:
        """The viewer's zone, and then one tier for each distance, within its region before all others."""
        zone = query.zone
        region = query.region or self._regions.get(zone, "")
        has_nodes = bool(zone) and zone in self.zone_index
        is_place_known = has_nodes or region or zone in self._distances
        if not is_place_known:
            yield self._build_tier(range(len(self.zones)), query.isp, "any zone", far=True)
            return
        if has_nodes:
            yield self._build_tier([self.zone_index[zone]], query.isp, f"zone {zone}")
        far: dict[tuple[bool, int], list[int]] = {}  # zones, by whether outside the region and by distance
        distances = self._distances.get(zone, {})
        for index, other in enumerate(self.zones):
            if not (has_nodes and other == zone):
                outside = not region or self._regions.get(other, "") != region
                far.setdefault((outside, distances.get(other, _UNKNOWN_DISTANCE)), []).append(index)
        elsewhere = "another region" if region else "another zone"
        for (outside, _), indexes in sorted(far.items()):
            label = elsewhere if outside else f"region {region}"
            yield self._build_tier(indexes, query.isp, label, far=True)

    def _build_tier(self, zone_indexes: Iterable[int], isp: str, label: str, *, far: bool = False) -> Tier:
        """The tier of some zones. If it has nodes in the network of the provider `isp`, they form a first group."""
        zones = tuple(zone_indexes)
        nodes = [index for index, zone in enumerate(self.zone_of) if zone in zones]
        of_isp = [index for index in nodes if isp and self._placements[index].isp == isp]
        if not of_isp:
            return Tier(zones, (self._group(nodes, label),), far)
        others = [index for index in nodes if self._placements[index].isp != isp]
        groups = [self._group(of_isp, f"{label}, isp {isp}")]
        if others:
            groups.append(self._group(others, f"{label}, isp {isp} is full"))
        return Tier(zones, tuple(groups), far)

    def _group(self, nodes: Sequence[int], label: str) -> Group:
        """The group of these nodes with this label. There is only one, so that its cached orders are reused."""
        key = (tuple(nodes), label)
        if key in self._groups:
            return self._groups[key]
        if len(self._groups) >= _CACHED_GROUPS_MAX:
            self._groups.clear()
            self._tiers.clear()  # they refer to the groups
            self._cached_ranks = 0
        placements = [self._placements[index] for index in nodes]
        weights = [placement.weight for placement in placements]
        hash_params = tuple((multiplier(placement.name), 1 / placement.weight) for placement in placements)
        equal_weights = len(set(weights)) <= 1
        group = Group(label, tuple(nodes), hash_params, equal_weights, tuple(accumulate(weights)))
        group.slices = _divide(group)
        self._groups[key] = group
        return group


def _divide(group: Group) -> tuple[Group, ...]:
    """Divide a large group by a hash of the names. A node that joins or leaves moves few others to another slice."""
    size = len(group.nodes)
    if size < 2 * SLICE_MIN:
        return ()
    # A power of two, which seldom changes: 2 slices from 96 nodes on, and 4 from 192.
    count = 2 ** ((size // SLICE_MIN).bit_length() - 1)
    # Each node's multiplier is a hash of its name; 32 bits of it are used.
    name_hashes = [(factor >> (MIDDLE_SHIFT // 2)) & (MASK >> 32) for factor, _ in group.hash_params]
    by_hash = sorted(range(size), key=name_hashes.__getitem__)
    slices = []
    for number in range(count):
        chosen = sorted(by_hash[size * number // count : size * (number + 1) // count])
        nodes = tuple(group.nodes[index] for index in chosen)
        hash_params = tuple(group.hash_params[index] for index in chosen)
        slices.append(Group(group.label, nodes, hash_params, group.equal_weights))
    return tuple(slices)


def zone_regions(view: ClusterView) -> dict[str, str]:
    """The region of each zone: that of most of its nodes, in whatever state they are."""
    counts = defaultdict[str, Counter[str]](Counter)
    for node in view.nodes:
        if node.member.zone and node.member.region:
            counts[node.member.zone][node.member.region] += 1
    return {zone: max(sorted(regions), key=regions.__getitem__) for zone, regions in counts.items()}


def zone_distances(view: ClusterView) -> dict[str, dict[str, int]]:
    """Distances from this node's zone: the logarithm of the shortest round-trip time in milliseconds, rounded up."""
    zone = view.own_zone
    distances: dict[str, int] = {}
    for node in view.nodes if zone else ():
        if node.link and node.member.zone != zone:
            distance = max(0, math.ceil(math.log2(max(node.link.rtt_s, 1e-6) * 1000)))
            distances[node.member.zone] = min(distance, distances.get(node.member.zone, distance))
    return {zone: distances} if distances else {}
