"""Chooses between the nodes, given their loads.

A load is a node's viewers over its capacity. A tier is a set of zones that are equally near to the viewer. Its nodes
form one group, or two if some are in the network of the viewer's provider. The `Layout` gives each node an index.

Rendezvous hashing (Thaler and Ravishankar 1998) sends the viewers of a path to few caches. The load bound (Mirrokni
et al. 2016) keeps each of these from overload, and a second choice (Mitzenmacher 2001) evens out the rest: of the
nodes below the bound, the first by hash gets the viewer unless the second is clearly less loaded. If all nodes of a
tier are at the bound, the next tier is used.

Reported loads are about half a second old and the same on all nodes, so a crowd for one path would all go to the same
node until its load is reported. Therefore a node that is near the bound gets only some of the viewers, the fewer the
nearer it is; a hash of the viewer decides, with the same result on all nodes. In a large zone each viewer uses only a
slice of the nodes, so that a path begins at several of them.

With these rules alone, a popular path holds its first nodes at the bound while the last ones stay emptier. That is
harmless only while there is room. So in a busy zone the first few nodes of a path keep its viewers only up to the mean
load, and each further viewer gets the least loaded of a few nodes that a hash of the viewer picks. Choosing the least
loaded of all would send every viewer to one node that wrongly seems empty.
"""

import math
from collections.abc import Mapping, Sequence
from typing import NamedTuple
from zlib import crc32

from edge.decide.overload.thresholds import RESTRICTED_LEVEL, RESTRICTED_LOAD
from edge.decide.rendezvous import MASK, hash64, multiplier
from edge.decide.routing.query import (
    BUSY_MARGIN,
    BUSY_PICKS,
    BUSY_RANKS,
    BUSY_SHARE,
    IDLE_LOAD,
    RouteQuery,
    RoutingPolicy,
)
from edge.decide.routing.tiers import Group, Layout, Tier
from edge.state.view import NodeView

_REHASH = 0x9E3779B97F4A7C15  # odd multiplier, 2^64 over the golden ratio: gives a second value from the same hashes
_HASH_RANGE = 2.0**64


class Choice(NamedTuple):
    """A chosen node, with what is needed to explain the choice."""

    candidates: Candidates
    tier: Tier
    group: Group
    node: int  # index in the layout
    rank: int  # by hash in its group, from 1
    load_limit: float
    note: str = ""
    is_current: bool = False  # whether the viewer stays at this node
    # In a busy zone: load at or above which a node does not keep the viewers of its paths.
    busy_limit: float = math.inf
    is_spread: bool = False  # whether a hash of the viewer, not of the path, led to this node


class Candidates:
    """Nodes with their loads: either those that serve normally, or those at the last degradation level.

    `nodes` is in the order of the layout, with None for each that is no candidate. For `pending`, see `set_pending`.
    """

    def __init__(
        self,
        layout: Layout,
        nodes: Sequence[NodeView | None],
        pending: Mapping[str, int],
        policy: RoutingPolicy,
    ) -> None:
        self.layout = layout
        self.nodes = nodes
        self.policy = policy
        self._bound = policy.assigned_bound  # the load limit as a multiple of the mean load
        # By index of the node:
        self.loads = [math.inf] * len(nodes)  # infinite, and so above every limit, if it is no candidate
        # Load at or above which a degraded node rejects new viewers.
        self.new_viewer_limits = [math.inf] * len(nodes)
        self._load_per_viewer = [0.0] * len(nodes)
        # By index of the zone:
        self._viewers = [0.0] * len(layout.zones)
        self._capacity = [0.0] * len(layout.zones)
        self._pending: dict[int, int] = {}  # by index of the node: viewers who are on their way there
        self._zones_with_bandwidth = set[str]()  # in which a node knows its bandwidth
        for index, node in enumerate(nodes):
            if node is not None:
                self._add_node(index, node)
        self.set_pending(pending)

    def _add_node(self, index: int, node: NodeView) -> None:
        """Enter a candidate's reported load, and add it to the sums of its zone."""
        zone = self.layout.zone_of[index]
        load = node.load.value if node.load else None
        if load is None:  # it has not reported its load yet, and counts as an empty node with a capacity of 1
            self.loads[index] = 0.0
            self._capacity[zone] += 1
            return
        viewers = node.viewers
        capacity = load.capacity
        self.loads[index] = viewers / capacity
        self._load_per_viewer[index] = 1 / capacity
        if load.level >= RESTRICTED_LEVEL:
            self.new_viewer_limits[index] = RESTRICTED_LOAD
        if load.bandwidth_kbps:
            self._zones_with_bandwidth.add(node.member.zone)
        self._viewers[zone] += viewers
        self._capacity[zone] += capacity

    def set_pending(self, pending: Mapping[str, int]) -> None:
        """Replace the counts of viewers who were sent to nodes, but are not in their reported loads yet."""
        # A node that is no longer named returns to its reported load.
        counts = dict.fromkeys(self._pending, 0)
        for name, count in pending.items():
            if (index := self.layout.index.get(name)) is not None:
                counts[index] = count
        for index, count in counts.items():
            node = self.nodes[index]
            if node is not None and node.load and node.load.value.capacity:
                self._viewers[self.layout.zone_of[index]] += count - self._pending.get(index, 0)
                self.loads[index] = (node.viewers + count) / node.load.value.capacity
        self._pending = {index: count for index, count in counts.items() if count}

    def add(self, node: int) -> None:
        """Count one more viewer who is on their way to a node."""
        if load := self._load_per_viewer[node]:
            self.loads[node] += load
            self._viewers[self.layout.zone_of[node]] += 1
            self._pending[node] = self._pending.get(node, 0) + 1

    def has_nodes(self, zone: str) -> bool:
        """Whether a zone has candidates."""
        index = self.layout.zone_index.get(zone)
        return index is not None and self._capacity[index] > 0

    def load_limit(self, tier: Tier) -> float:
        """The load at or above which the nodes of a tier get no more viewers."""
        return self._limit_for(self._tier_load(tier))

    def _tier_load(self, tier: Tier) -> float:
        """The mean load of a tier with one more viewer; 0 if it has no candidates."""
        viewers = 1.0
        capacity = 0.0
        for zone in tier.zones:
            viewers += self._viewers[zone]
            capacity += self._capacity[zone]
        return viewers / capacity if capacity else 0.0

    def _limit_for(self, mean_load: float) -> float:
        """`assigned_bound` times a mean load, such as 60% for 50%; but between `IDLE_LOAD` and the full load."""
        if not mean_load:
            return 0.0
        policy = self.policy
        limit = self._bound * mean_load
        if limit < IDLE_LOAD:
            return min(IDLE_LOAD, policy.full_load)
        return limit if limit < policy.full_load else policy.full_load

    def choose_nearest(self, query: RouteQuery, new: bool) -> Choice | None:
        """Choose a node of the nearest tier that has one below its load limit; `new`: for a new viewer.

        In a busy tier, viewers are spread evenly if possible. That takes the name of the viewer, for its hash.
        """
        for tier in self.layout.tiers(query):
            mean_load = self._tier_load(tier)
            limit = self._limit_for(mean_load)
            is_busy = query.viewer and mean_load >= BUSY_SHARE * self.policy.full_load
            for group in tier.groups:
                if is_busy and (choice := self._choose_evenly(tier, group, query, new, mean_load)):
                    return choice
                if choice := self._choose(tier, group, query, new, limit):
                    return self._spread_overflow(choice, query, new)
        return None

    def _spread_overflow(self, choice: Choice, query: RouteQuery, new: bool) -> Choice:
        """Let equally near zones share the viewers of a full zone that knows its bandwidth.

        This applies only if the chosen zone does not know its own. It looks empty until its link is full, so it would
        get all of them.
        """
        is_overflow = choice.tier.far and query.zone and query.zone in self._zones_with_bandwidth
        if not (is_overflow and query.viewer and len(choice.tier.zones) > 1):
            return choice
        if self.layout.zones[self.layout.zone_of[choice.node]] in self._zones_with_bandwidth:
            return choice
        limit = self.policy.full_load
        order = self.layout.order(choice.group, query.path)
        with_room = [node for node in order if self.loads[node] < limit and self._accepts(node, new)]
        node = with_room[hash64(query.viewer) % len(with_room)]
        note = "; some bandwidths are unknown, so viewers are spread"
        return choice._replace(
            node=node, rank=order.index(node) + 1, load_limit=limit, note=note, is_spread=True
        )

    def choose_any(self, query: RouteQuery, new: bool) -> Choice | None:
        """Choose among all nodes, wherever they are. This is the fallback when every tier is at its load limit.

        The limit is then a multiple of the mean load of all usable nodes, and may exceed the full load.
        """
        limits = zip(self.loads, self.new_viewer_limits, strict=True)
        loads = [load for load, new_limit in limits if load < math.inf and (load < new_limit or not new)]
        if not loads:
            return None
        tier = self.layout.all_nodes("all nodes are full")
        limit = max(IDLE_LOAD, self._bound * sum(loads) / len(loads))
        return self._choose(tier, tier.groups[0], query, new, limit)

    def offload_reason(self, node: int, query: RouteQuery, limit: float) -> str:
        """Why a node leaves this viewer to others, if any other can take them; empty if it does not.

        It leaves the share (load - mean) / (limit - mean) of all viewers: 80% at a load of 58%, if the mean is 50%
        and the limit 60%.
        """
        mean_load = self._mean_load(limit)
        if self.loads[node] > mean_load and query.viewer:
            share_left = (self.loads[node] - mean_load) / (limit - mean_load)
            # A hash of viewer and node decides who belongs to that share, so each node leaves other viewers.
            node_hash = multiplier(self.layout.names[node])
            pair_hash = (crc32(query.viewer.encode(errors="replace")) + 1) * node_hash * _REHASH & MASK
            if pair_hash < share_left * _HASH_RANGE:
                return "near the load limit: gets only some of the viewers"
        return ""

    def _mean_load(self, limit: float) -> float:
        """The mean load that a load limit was calculated from. Above it, a node gets only some of the viewers."""
        return limit / self._bound

    def _choose_evenly(
        self, tier: Tier, group: Group, query: RouteQuery, new: bool, mean_load: float
    ) -> Choice | None:
        """Choose a node in a busy tier, where even loads matter more than warm caches.

        One of the path's first `BUSY_RANKS` nodes gets the viewer if it is hardly above the mean load. Otherwise the
        least loaded of a few nodes that the viewer's hash picks does. None if all of those are at the load limit.
        """
        limit = self._limit_for(mean_load)
        loads = self.loads
        path = query.path
        busy_limit = min(limit, mean_load + BUSY_MARGIN)
        viewer_hash = crc32(query.viewer.encode(errors="replace"))
        part = group.slice_for(viewer_hash) if group.slices else group
        order = part.orders.get(path) or self.layout.order(part, path)
        for rank, node in enumerate(order[:BUSY_RANKS], 1):
            if loads[node] < busy_limit and self._accepts(node, new):
                return Choice(self, tier, part, node, rank, limit, busy_limit=busy_limit)
        # Compare two nodes that the viewer's hash picks, and more while none of them is below the mean.
        best: int | None = None
        lowest = limit
        for pick in range(BUSY_PICKS):
            viewer_hash = (viewer_hash + 1) * _REHASH & MASK  # the viewer's next pseudo-random number
            other = group.node_at(viewer_hash / _HASH_RANGE)
            if loads[other] < lowest and self._accepts(other, new):
                best = other
                lowest = loads[other]
            if pick > 0 and lowest < mean_load:
                break
        if best is None:
            return None
        rank = self.layout.order(group, path).index(best) + 1
        note = "; the zone is busy, so viewers are spread"
        return Choice(self, tier, group, best, rank, limit, note, busy_limit=busy_limit, is_spread=True)

    def _accepts(self, node: int, new: bool) -> bool:
        return not new or self.loads[node] < self.new_viewer_limits[node]

    def _choose(self, tier: Tier, group: Group, query: RouteQuery, new: bool, limit: float) -> Choice | None:
        """Choose a node of a group, in up to three attempts.

        The first is in the viewer's slice of a large group, and the second in the whole group. In both, a node near the
        limit may leave the viewer to others (`offload_reason`). The last attempt accepts such a node too.
        """
        if query.viewer:
            if group.slices:
                part = group.slice_for(crc32(query.viewer.encode(errors="replace")))
                if choice := self._first_or_second(tier, part, query, new, limit, may_offload=True):
                    return choice
            if choice := self._first_or_second(tier, group, query, new, limit, may_offload=True):
                return choice
        return self._first_or_second(tier, group, query, new, limit, may_offload=False)

    def _first_or_second(
        self, tier: Tier, group: Group, query: RouteQuery, new: bool, limit: float, *, may_offload: bool
    ) -> Choice | None:
        """The first usable node by hash, or the second if that is clearly less loaded; None if none is usable.

        A node is usable below `limit`, unless it rejects a `new` viewer or, with `may_offload`, leaves them to others.
        """
        loads = self.loads
        new_limits = self.new_viewer_limits
        offload_from = self._mean_load(limit) if may_offload else math.inf
        first: int | None = None
        first_rank = 0
        path = query.path
        for rank, node in enumerate(group.orders.get(path) or self.layout.order(group, path), 1):
            load = loads[node]
            if load >= limit or (new and load >= new_limits[node]):
                continue
            if load > offload_from and self.offload_reason(node, query, limit):
                continue
            if first is None:
                first = node
                first_rank = rank
            elif load < loads[first] - self.policy.hysteresis:
                return Choice(self, tier, group, node, rank, limit, f"; choice {first_rank} is busier")
            else:
                break
        return None if first is None else Choice(self, tier, group, first, first_rank, limit)
