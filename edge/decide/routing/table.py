"""Routing for one view of the cluster, prepared for many queries.

The `Layout` gives each node an index, and ranks zones in tiers by their distance from a viewer. `Candidates` adds the
loads (viewers over capacity), and chooses a node.
"""

import math
from collections.abc import Mapping

from edge.decide.overload.policy import is_last_resort
from edge.decide.routing.candidates import Candidates, Choice
from edge.decide.routing.query import RouteAnswer, RouteQuery, RoutingPolicy
from edge.decide.routing.tiers import Layout, NodePlacement, capacity_weight, zone_distances, zone_regions
from edge.model import Status
from edge.state.view import ClusterView, NodeView

_DEFAULT_POLICY = RoutingPolicy()


class RoutingTable:
    """Answers queries for one view.

    From degradation level 3 on a node gets no new viewers above a load of 0.9. At level 4 it gets viewers only if no
    other node can take them.

    Args:
        view: the cluster.
        policy: how to spread viewers.
        pending: by node, viewers who are on their way there and not in its reported load.
        previous: an earlier table; what has not changed is reused.
    """

    def __init__(
        self,
        view: ClusterView,
        policy: RoutingPolicy,
        pending: Mapping[str, int],
        previous: RoutingTable | None = None,
    ) -> None:
        self.view = view
        self.max_age_s = view.max_age_s
        self.policy = policy
        self.pending = pending  # set it with `set_pending`
        nodes = [node for node in view.nodes if _is_placed(node)]
        self._layout: Layout = _build_layout(view, nodes, previous._layout if previous else None)
        # Names of the nodes that viewers reach at a URL that their zone shares.
        self.with_zone_address = {node.name for node in nodes if node.member.zone_url}
        # Both lists have the indexes of the layout, with None for each node that is not of their kind.
        normal: list[NodeView | None] = []
        last_resort: list[NodeView | None] = []
        for node in nodes:
            takes_viewers = node.takes_viewers
            degraded = is_last_resort(node)
            normal.append(node if takes_viewers and not degraded else None)
            last_resort.append(node if takes_viewers and degraded else None)
        by_preference = (normal, last_resort) if any(last_resort) else (normal,)
        self.candidates = [Candidates(self._layout, of_kind, pending, policy) for of_kind in by_preference]

    def candidates_with(self, node: NodeView) -> Candidates:
        """Those among whom a node that takes viewers is: the normal nodes, or the last resorts."""
        return self.candidates[1 if is_last_resort(node) else 0]

    def set_pending(self, pending: Mapping[str, int]) -> None:
        """Set which viewers are on their way to nodes. This costs less than a new table."""
        self.pending = pending
        for candidates in self.candidates:
            candidates.set_pending(pending)

    def route(self, query: RouteQuery) -> RouteAnswer | None:
        """Choose a node for a viewer; None if no node takes viewers. Call `add` to count the viewer."""
        choice = self.choose(query)
        return None if choice is None else self.answer_for(query, choice)

    def choose(self, query: RouteQuery) -> Choice | None:
        """As `route`, without the text of the reason."""
        # The first round uses only nodes that accept new viewers. A viewer who is watching already gets a second round,
        # with the degraded nodes that accept no new ones.
        for as_new in (True,) if query.new else (True, False):
            for candidates in self.candidates:
                choice = candidates.choose_nearest(query, as_new) or candidates.choose_any(query, as_new)
                if choice is None:
                    continue
                if query.previous:
                    return self._prefer_current_node(query, choice, as_new)
                return self._prefer_asked_node(query, choice) if query.prefers_asked else choice
        return None

    def add(self, node: str) -> None:
        """Count a viewer who was sent to `node`."""
        if (index := self._layout.index.get(node)) is not None:
            for candidates in self.candidates:
                candidates.add(index)

    def has_nodes(self, zone: str) -> bool:
        """Whether a zone has nodes that serve normally."""
        return self.candidates[0].has_nodes(zone)

    def answer_for(self, query: RouteQuery, choice: Choice) -> RouteAnswer:
        """The answer for a choice, with its reason."""
        node = choice.candidates.nodes[choice.node]
        assert node is not None
        load = choice.candidates.loads[choice.node]
        reason = (
            f"{self.scope(query, choice)}; choice {choice.rank} by hash, load {load:.0%}, "
            f"limit {choice.load_limit:.0%}{choice.note}"
        )
        return RouteAnswer(node.member.name, node.member.viewer_url, reason)

    def scope(self, query: RouteQuery, choice: Choice) -> str:
        """Which nodes the choice was made from, and why not from nearer ones."""
        label = choice.group.label
        zone = query.zone
        if not choice.tier.far:
            return label
        if not zone:
            return f"{label} (none was requested)" if label == "any zone" else label
        problem = "is full" if choice.candidates.has_nodes(zone) else "has no nodes"
        return f"zone {zone} {problem}, {label}"

    def _prefer_asked_node(self, query: RouteQuery, best: Choice) -> Choice:
        """Choose the node that got the request, if it is as near as `best` and below the load limit; else `best`.

        That saves the viewer a redirect.
        """
        candidates = best.candidates
        asked = self._layout.index.get(self.view.self_name)
        if asked is None or asked == best.node:
            return best
        group = next(group for group in best.tier.groups if best.node in group.nodes)
        limit = min(best.load_limit, candidates.new_viewer_limits[asked])
        if asked not in group.nodes or candidates.loads[asked] >= limit:
            return best
        rank = self._layout.order(group, query.path).index(asked) + 1
        return Choice(candidates, best.tier, group, asked, rank, best.load_limit, "; this node was asked")

    def _prefer_current_node(self, query: RouteQuery, best: Choice, new: bool) -> Choice:
        """The viewer's current node, unless the best one is nearer and not nearly full, or clearly less loaded."""
        candidates = best.candidates
        layout = candidates.layout
        loads = candidates.loads
        hysteresis = self.policy.hysteresis
        current = layout.index.get(query.previous)
        if current is None or current == best.node:
            return best
        load = loads[current]
        best_load = loads[best.node]
        # A node that is no candidate has an infinite load, and so is left in either case.
        if load >= (candidates.new_viewer_limits[current] if new else math.inf):
            return best
        tiers = layout.tiers(query)  # the nearest first
        distance = next(i for i, tier in enumerate(tiers) if layout.zone_of[current] in tier.zones)
        best_distance = next((i for i, tier in enumerate(tiers) if tier is best.tier), len(tiers))
        if best_distance < distance and best_load < self.policy.full_load - hysteresis:
            return best
        # For a node that is further away, the viewer leaves only a node that is overfull.
        tolerated_load = self.policy.full_load if best_distance > distance else best_load
        if load >= tolerated_load + hysteresis:
            return best
        tier = tiers[distance]
        group = next(group for group in tier.groups if current in group.nodes)
        rank = layout.order(group, query.path).index(current) + 1
        limit = candidates.load_limit(tier)
        return Choice(
            candidates, tier, group, current, rank, limit, "; the viewer stays there", is_current=True
        )


def route(
    view: ClusterView, query: RouteQuery, pending: Mapping[str, int], policy: RoutingPolicy = _DEFAULT_POLICY
) -> RouteAnswer | None:
    """Answer one query. For many queries on the same view, build a `RoutingTable`."""
    return RoutingTable(view, policy, pending).route(query)


def _is_placed(node: NodeView) -> bool:
    """Whether a node has a place in the layout. Suspect and unhealthy nodes keep theirs, as they may soon recover."""
    member = node.member
    has_capacity = node.load is None or node.load.value.capacity > 0  # assumed, until its first report
    return has_capacity and member.status in (Status.ALIVE, Status.SUSPECT) and bool(member.public)


def _build_layout(view: ClusterView, nodes: list[NodeView], previous: Layout | None) -> Layout:
    """The layout of the nodes. It hardly ever changes and is costly to build, so `previous` is used if it fits."""
    distances = zone_distances(view)
    # The raw data are cheapest to compare.
    basis = (
        [node.member for node in view.nodes],
        [node.load.value.capacity if node.load else None for node in view.nodes],
        distances,
    )
    if previous and previous.basis == basis:
        return previous
    # Not every change of those affects the layout, so what follows from them is compared too.
    placements = tuple(
        NodePlacement(
            node.member.name, node.member.zone, node.member.region, node.member.isp, capacity_weight(node)
        )
        for node in nodes
    )
    inputs = (placements, zone_regions(view), distances)
    layout = previous if previous and previous.inputs == inputs else Layout(*inputs, previous)
    layout.basis = basis
    return layout
