"""Content steering (RFC 8216bis §7, ETSI TS 103 998): the order in which a group of viewers uses the nodes.

The viewers of a zone are divided into shards. Rendezvous hashing gives each shard an owner in its zone, weighted by
capacity, and an order of the other nodes to fall back on. Then come nodes of other zones, the nearest first. Full
nodes come last; draining and unreachable nodes are left out. An order names a second zone even if that is full, because
players cannot learn of it once their own is lost. A node whose load is above its share hands over some of its shards,
always the same ones, and gets them back once its load is clearly lower. So an order only changes for a reason, and each
answer names it.

Nodes with the same zone address count as one node, whose name is made from the address. It keeps the shards of its own
zone when it is full, because routing sends the new viewers elsewhere. It hands some over only when it is overloaded.
Their players then belong to the other zone. If they came back as the load falls, they would overload it again.

A zone address is one URL for several nodes of a zone. A pathway is the standards' word for a source that a player can
choose. A last resort is a node that is so degraded that it gets viewers only if no other node can take them.
"""

import functools
import itertools
import math
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

from edge.decide.overload.fair_share import at_fair_share
from edge.decide.overload.policy import is_last_resort, last_resort_reason
from edge.decide.overload.thresholds import RESTRICTED_LEVEL, RESTRICTED_LOAD
from edge.decide.routing.shards import NodeCapacity, Shard, hash_fraction, rank_for_shard, shard_orders
from edge.decide.routing.zone_address import address_name, merge_by_address
from edge.model import Status
from edge.state.view import ClusterView, NodeView

# Allowed by both standards; "." alone has a meaning here.
_PATHWAY_ID = re.compile(r"[A-Za-z0-9_-][A-Za-z0-9._-]*")
START_S = 12  # until a new player has enough buffer to open connections to another zone
_IDLE_LOAD = 0.1  # below this load a node hands over no shards
_TTL_SPREAD = 0.25  # shards poll at intervals that differ by up to this share from the configured one
_DISTANCE_KEEP_MIN = 0.8  # hysteresis of distances, as factors of their bounds
_DISTANCE_KEEP_MAX = 1.25


@dataclass(frozen=True, slots=True, kw_only=True)
class SteeringPolicy:
    """How to spread viewers. Loads are viewers over capacity."""

    shards: int = 16
    pathways: int = 4
    ttl_s: int = 10
    load_bound: float = 1.25  # a node hands over shards above this multiple of its zone's mean load
    full_load: float = 1.0
    hysteresis: float = 0.1  # the load must fall by this much before handed over shards return


class Pathway(NamedTuple):
    """A node or a zone address as a source of media for players."""

    node: str  # name of the node, which is also the pathway id
    url: str  # its public URL, without a trailing slash


class SkippedNodes(NamedTuple):
    """Names of the nodes that a shard skips because of their load. They return once it is clearly lower."""

    full: tuple[str, ...] = ()
    overloaded: tuple[str, ...] = ()  # above their share of the zone's load


_NONE_SKIPPED = SkippedNodes()


@dataclass(frozen=True, slots=True)
class SteeringAnswer:
    """The order of nodes for one shard."""

    pathways: tuple[Pathway, ...]  # the preferred one first
    ttl_s: int
    reason: str  # why the order last changed
    skipped: SkippedNodes = _NONE_SKIPPED
    distances: tuple[tuple[str, int], ...] = ()  # by zone: logarithm of the round-trip time
    new_zone: str = ""  # to which the players belong from now on, since their zone address is overloaded

    @property
    def nodes(self) -> tuple[str, ...]:
        """Names of the nodes, in order."""
        return tuple(pathway.node for pathway in self.pathways)

    def starting_at(self, zone_url: str) -> SteeringAnswer:
        """This order with `zone_url` as the first pathway, and a TTL of `START_S`."""
        first = Pathway(address_name(zone_url), zone_url)
        pathways = tuple(dict.fromkeys((first, *self.pathways)))
        return SteeringAnswer(pathways, START_S, f"starts at {first.node}, then {self.reason}")


class _LoadedNode(NamedTuple):
    """A node with its load."""

    node: NodeView
    load: float
    full_load: float  # load at or above which it counts as full


class _Zone:
    """The nodes of a zone that take viewers.

    An answer needs few of the zones, so all but the nodes is calculated on demand.
    """

    def __init__(self, nodes: Sequence[NodeView], policy: SteeringPolicy) -> None:
        self._all = nodes
        self._policy = policy

    @functools.cached_property
    def nodes(self) -> dict[str, _LoadedNode]:
        """Nodes by name, without those that are a last resort."""
        full_load = self._policy.full_load
        return {
            node.name: _LoadedNode(
                node, node.ratio, RESTRICTED_LOAD if node.level >= RESTRICTED_LEVEL else full_load
            )
            for node in self._all
            if not is_last_resort(node)
        }

    @property
    def last_resort(self) -> list[NodeView]:
        """The other nodes."""
        return [node for node in self._all if is_last_resort(node)]

    @functools.cached_property
    def capacities(self) -> tuple[NodeCapacity, ...]:
        """Names and capacities of `nodes`."""
        return tuple((name, _capacity_of(loaded.node)) for name, loaded in self.nodes.items())

    @functools.cached_property
    def load_max(self) -> float:
        """The load above which a node hands over shards."""
        viewers = sum(self.nodes[name].load * capacity for name, capacity in self.capacities)
        capacity = sum(capacity for _, capacity in self.capacities)
        return max(_IDLE_LOAD, self._policy.load_bound * viewers / capacity) if capacity else _IDLE_LOAD

    @functools.cached_property
    def rtt_ms(self) -> float | None:
        """The shortest round-trip time to a node, if any is known."""
        return min((1000 * node.link.rtt_s for node in self._all if node.link), default=None)


class _Skipped:
    """Collects the nodes that are skipped because of their load."""

    def __init__(self) -> None:
        self.full: list[NodeView] = []
        self.overloaded: list[NodeView] = []

    def names(self) -> SkippedNodes:
        return SkippedNodes(
            tuple(node.name for node in self.full), tuple(node.name for node in self.overloaded)
        )


class SteeringTable:
    """The orders of all shards, for one view of the cluster."""

    def __init__(self, view: ClusterView, policy: SteeringPolicy) -> None:
        self.view = view
        self._policy = policy
        # If bandwidth is short, a node's capacity is the viewers who fit at the bitrate that the cluster can give all.
        view = at_fair_share(view)
        self._me = view.me
        self._draining: list[NodeView] = []  # alive, but not to be used if there is any other node
        self._regions: dict[str, str] = {}  # zone → region, also for zones without a live node
        by_zone: dict[str, list[NodeView]] = {}
        self._nodes = merge_by_address(view.nodes)
        for node in self._nodes:
            self._regions.setdefault(node.member.zone, node.member.region)
            if not (node.alive and node.member.public and _is_pathway_id(node.name)):
                continue
            if node.takes_viewers:
                by_zone.setdefault(node.member.zone, []).append(node)
            elif node.load and node.load.value.capacity:  # a node with capacity 0 never serves viewers
                self._draining.append(node)
        self._zones = {zone: _Zone(nodes, policy) for zone, nodes in by_zone.items()}

    @functools.cached_property
    def has_choice(self) -> bool:
        """Whether the cluster has more than one URL for viewers, alive or not."""
        serving = (node for node in self._nodes if not node.load or node.load.value.capacity)
        return len({node.member.viewer_url for node in serving if node.member.public}) > 1

    def has_zone(self, zone: str) -> bool:
        """Whether the cluster has nodes in a zone, alive or not."""
        return zone in self._regions

    def is_down(self, zone: str) -> bool:
        """Whether the cluster has nodes in a zone, but all are lost, draining, unhealthy or a last resort."""
        return self.has_zone(zone) and not (zone in self._zones and self._zones[zone].nodes)

    def steer(self, shard: Shard, previous: SteeringAnswer | None = None) -> SteeringAnswer | None:
        """The order of nodes for a shard; None if no live node has capacity. `previous` gives it hysteresis."""
        skipped_before = previous.skipped if previous else _NONE_SKIPPED
        count = self._policy.pathways
        skipped = _Skipped()
        skipped_elsewhere = _Skipped()
        # First come the nodes of the shard's own zone, then those of other zones by distance.
        near = self._nodes_in_zone(shard, skipped_before, skipped)
        distances = self._distances(shard.zone, dict(previous.distances) if previous else {})
        elsewhere = self._nodes_elsewhere(shard, distances, skipped_before, skipped_elsewhere)
        far = list(itertools.islice(_new_pathways(elsewhere, near), count))
        order = [*near, *far]
        # Full nodes and last resorts are listed only to fill the list, or to name a second zone.
        if len(order) < count or _is_one_zone(order):
            order += [*skipped.full, *skipped_elsewhere.full, *self._last_resort_nodes(shard)]
        # Draining nodes are listed only if there is no other node at all.
        order = list(_new_pathways(order or _own_zone_first(shard, self._draining)))
        if not order:
            return None
        pathways = tuple(Pathway(node.name, node.member.viewer_url) for node in _in_two_zones(order, count))
        is_handed_over = not near and far and any(node.member.zone_url for node in skipped.full)
        skipped.full += skipped_elsewhere.full
        answer = SteeringAnswer(
            pathways,
            self.ttl_s(shard),
            "",
            skipped.names(),
            tuple(sorted(distances.items())),
            new_zone=far[0].member.zone if is_handed_over else "",
        )
        if previous and previous.nodes == answer.nodes:
            return replace(answer, reason=previous.reason)
        return replace(answer, reason=self._reason(shard, order[0], previous))

    def ttl_s(self, shard: Shard) -> int:
        """Seconds until the players of a shard poll again; they differ by shard."""
        spread = 1 - _TTL_SPREAD + 2 * _TTL_SPREAD * hash_fraction(f"ttl {shard.zone}/{shard.number}")
        return max(1, round(self._policy.ttl_s * spread))

    def _nodes_in_zone(self, shard: Shard, skipped_before: SkippedNodes, skipped: _Skipped) -> list[NodeView]:
        """The nodes of the shard's own zone that are not full, in the shard's order.

        It stops at `pathways` nodes that keep the shard. Those that hand it over follow them. Full nodes and those that
        hand it over are added to `skipped`. `skipped_before` is that of the previous answer, for hysteresis.
        """
        zone = self._zones.get(shard.zone)
        if zone is None or not zone.capacities:
            return []
        nodes: list[NodeView] = []
        for name in shard_orders(zone.capacities, shard.zone, self._policy.shards)[shard.number]:
            loaded = zone.nodes[name]
            if loaded.node.member.zone_url:  # a zone address keeps its shards when it is merely full
                load_max = self._policy.load_bound * self._policy.full_load
                is_overloaded = self._hands_over(shard, loaded, load_max, skipped_before.full)
                (skipped.full if is_overloaded else nodes).append(loaded.node)
            elif self._is_full(loaded, skipped_before):
                skipped.full.append(loaded.node)
            elif self._hands_over(shard, loaded, zone.load_max, skipped_before.overloaded):
                skipped.overloaded.append(loaded.node)
            else:
                nodes.append(loaded.node)
                if len(nodes) == self._policy.pathways:
                    break
        return nodes + skipped.overloaded

    def _nodes_elsewhere(
        self, shard: Shard, distances: Mapping[str, int], skipped_before: SkippedNodes, skipped: _Skipped
    ) -> Iterator[NodeView]:
        """Nodes of other zones that are not full: the first of each zone by distance, then the second of each."""

        def rank(zone: str) -> tuple[bool, int, float]:
            """Zones that are equally near share the shards, so that a crowd does not fill one after the other."""
            chance = hash_fraction(f"{shard.zone}/{shard.number} {zone}")
            return self._in_other_region(shard.zone, zone), distances.get(zone, 0), chance

        nearest = sorted((zone for zone in self._zones if zone != shard.zone), key=rank)
        remaining = [
            self._nodes_with_capacity(self._zones[zone], shard, skipped_before, skipped) for zone in nearest
        ]
        while remaining:  # take one node of each zone in turn, lazily, since the caller needs only a few
            unfinished = []
            for nodes in remaining:
                if (node := next(nodes, None)) is not None:
                    yield node
                    unfinished.append(nodes)
            remaining = unfinished

    def _nodes_with_capacity(
        self, zone: _Zone, shard: Shard, skipped_before: SkippedNodes, skipped: _Skipped
    ) -> Iterator[NodeView]:
        """The nodes of a zone that are not full, in the shard's order. Full ones are added to `skipped`."""
        for name in rank_for_shard(zone.capacities, shard):
            loaded = zone.nodes[name]
            if self._is_full(loaded, skipped_before):
                skipped.full.append(loaded.node)
            else:
                yield loaded.node

    def _last_resort_nodes(self, shard: Shard) -> list[NodeView]:
        return _own_zone_first(shard, (node for zone in self._zones.values() for node in zone.last_resort))

    def _is_full(self, loaded: _LoadedNode, skipped_before: SkippedNodes) -> bool:
        hysteresis = self._policy.hysteresis if loaded.node.name in skipped_before.full else 0.0
        return loaded.load >= loaded.full_load - hysteresis

    def _hands_over(
        self, shard: Shard, loaded: _LoadedNode, load_max: float, did_before: tuple[str, ...]
    ) -> bool:
        """Whether a node above `load_max` hands this shard over to the next node.

        It hands over the share 1 - load_max / load: a quarter of its shards at 80%, if 60% are allowed. The nodes in
        `did_before` have handed it over already, and take it back only once their load is clearly lower.
        """
        name = loaded.node.name
        if name in did_before:
            return loaded.load >= load_max * (1 - self._policy.hysteresis)
        # The shards are spaced evenly, since a hash of so few would often miss that share by far.
        position = (hash_fraction(name) + shard.number / self._policy.shards) % 1
        return loaded.load > load_max and position < 1 - load_max / loaded.load

    def _in_other_region(self, zone: str, other: str) -> bool:
        region = self._regions.get(zone, "")
        return not region or self._regions[other] != region

    def _distances(self, zone: str, before: dict[str, int]) -> dict[str, int]:
        """Distances from a zone to others. Empty unless this node is in the zone: it only measures its own links."""
        if self._me is None or self._me.member.zone != zone:
            return {}
        return {
            other: _distance(nodes.rtt_ms, before.get(other))
            for other, nodes in self._zones.items()
            if other != zone and nodes.rtt_ms is not None
        }

    def _reason(self, shard: Shard, first: NodeView, previous: SteeringAnswer | None) -> str:
        """Why `first` is preferred, and what changed since the previous answer."""
        zone = first.member.zone
        where = f"zone {zone or '-'}" if zone == shard.zone else f"no capacity in zone {shard.zone or '-'}"
        reason = f"{where}: {first.name} by hash, load {first.ratio:.0%}"
        if previous is None:
            return reason
        for position, name in enumerate(previous.nodes):
            if why := self._why_skipped(shard, name, previous):
                return f"{reason}; {name} {why}"
            if position == 0 and name != first.name:  # nothing is wrong with it, so it has only stood in
                return f"{reason}; {name} returns the shard to its owner"
        return f"{reason}; other nodes have joined or recovered"

    def _why_skipped(self, shard: Shard, name: str, previous: SteeringAnswer) -> str:
        """Why a node of the previous order has lost its place; empty if it has not, or was skipped already."""
        node = next((candidate for candidate in self._nodes if candidate.name == name), None)
        if node is None:
            return "is no longer a member"
        if node.member.status is not Status.ALIVE:
            return f"is {node.member.status.name.lower()}"
        if not node.takes_viewers:
            return "is dead" if node.is_shut_out else "is draining or unhealthy"
        if is_last_resort(node):
            return f"is a last resort ({last_resort_reason(node)})"
        zone = self._zones[node.member.zone]
        loaded = zone.nodes[name]
        if name not in previous.skipped.full and self._is_full(loaded, _NONE_SKIPPED):
            return f"is full, load {node.ratio:.0%}"
        in_zone = node.member.zone == shard.zone and name not in previous.skipped.overloaded
        if in_zone and self._hands_over(shard, loaded, zone.load_max, ()):
            return f"is above its share of the load, load {node.ratio:.0%}"
        return ""


@functools.lru_cache(maxsize=16_384)
def _is_pathway_id(name: str) -> bool:
    return _PATHWAY_ID.fullmatch(name) is not None


def _capacity_of(node: NodeView) -> int:
    return max(1, node.load.value.capacity) if node.load else 1


def _new_pathways(nodes: Iterable[NodeView], listed: Iterable[NodeView] = ()) -> Iterator[NodeView]:
    """The nodes, without those whose pathway is listed already: several zones may have one address."""
    names = {node.name for node in listed}
    for node in nodes:
        if node.name not in names:
            names.add(node.name)
            yield node


def _own_zone_first(shard: Shard, nodes: Iterable[NodeView]) -> list[NodeView]:
    return sorted(nodes, key=lambda node: (node.member.zone != shard.zone, node.name))


def _is_one_zone(nodes: Iterable[NodeView]) -> bool:
    return len({node.member.zone for node in nodes}) == 1


def _in_two_zones(order: list[NodeView], count: int) -> list[NodeView]:
    """The first nodes of an order. If they share a zone, the best node of another zone takes the last place."""
    first = order[:count]
    other = next((node for node in order if node.member.zone != first[0].member.zone), None)
    return [*first[:-1], other] if other and _is_one_zone(first) else first


def _distance(rtt_ms: float, before: int | None) -> int:
    """The round-trip time as a power of two: 5 for 16 to 32 ms. Once it is 5, it stays so from 12.8 to 40 ms."""
    if (
        before is not None
        and 2 ** (before - 1) * _DISTANCE_KEEP_MIN <= rtt_ms <= 2**before * _DISTANCE_KEEP_MAX
    ):
        return before
    return max(0, math.ceil(math.log2(max(rtt_ms, 1.0))))
