"""Explains a routing decision: why the chosen node was chosen, and why each other node was not.

The router ranks zones in tiers by their distance from the viewer. A tier has a group of nodes in the network of the
viewer's provider, and one of the others. A large group is divided into slices, of which each viewer uses one. Within a
group or slice, a hash of the path ranks the nodes.
"""

import math

from edge.decide.overload.policy import is_last_resort, last_resort_reason
from edge.decide.overload.thresholds import RESTRICTED_LOAD
from edge.decide.routing.candidates import Choice
from edge.decide.routing.query import Candidate, Explanation, RouteQuery
from edge.decide.routing.table import RoutingTable
from edge.decide.routing.tiers import Tier
from edge.model import Status
from edge.state.view import NodeView

NO_NODE_AVAILABLE = "no node takes viewers at the moment"
_RESTRICTED = f"accepts no new viewers above a load of {RESTRICTED_LOAD:.0%}"


def explain(table: RoutingTable, query: RouteQuery) -> Explanation:
    """Return the answer of `table` to a query, with a verdict on every member of the cluster."""
    choice = table.choose(query)
    answer = table.answer_for(query, choice) if choice else None
    nodes = [_explain_node(table, query, choice, node) for node in table.view.nodes]
    # The chosen node comes first, then the others by rank, and last those without a rank.
    nodes.sort(
        key=lambda candidate: (
            not answer or candidate.node != answer.node,
            candidate.rank == 0,
            candidate.rank,
            candidate.node,
        )
    )
    return Explanation(answer, answer.reason if answer else NO_NODE_AVAILABLE, tuple(nodes))


def _explain_node(table: RoutingTable, query: RouteQuery, choice: Choice | None, node: NodeView) -> Candidate:
    """The verdict on one node: the first of the rules of `Candidates` that has taken it or ruled it out."""
    member = node.member
    if why := _why_unavailable(node):
        return Candidate(member.name, member.zone, member.isp, node.ratio, None, 0, why)
    candidates = table.candidates_with(node)
    index = candidates.layout.index[member.name]
    load = candidates.loads[index]
    if choice is None or candidates is not choice.candidates:  # no node of its kind was chosen
        verdict = f"level {node.level}: {_RESTRICTED}"
        if is_last_resort(node):
            verdict = f"{last_resort_reason(node)}: used only if no other node can take the viewer"
        return Candidate(member.name, member.zone, member.isp, load, None, 0, verdict)
    # Find the limit and the group that routing has applied to this node. Only equally near nodes have a rank.
    tier, distance = _tier_of(index, query, choice)
    limit = candidates.load_limit(tier) if distance else choice.load_limit
    group = next(group for group in tier.groups if index in group.nodes)
    chose_from_slice = any(part is choice.group for part in group.slices)
    if chose_from_slice and index in choice.group.nodes:
        group = choice.group
    rank = 0 if distance else candidates.layout.order(group, query.path).index(index) + 1
    if index == choice.node:
        verdict = f"taken: {table.scope(query, choice)}{choice.note}"
    elif query.new and load >= candidates.new_viewer_limits[index]:
        verdict = f"level {node.level}: {_RESTRICTED}"
    elif load >= limit:
        verdict = "full" if load >= table.policy.full_load else "above the load limit"
    elif distance:
        verdict = "farther away" if distance > 0 else "nearer, but the viewer's current node is good enough"
    elif group is not choice.group and chose_from_slice:
        verdict = "for other viewers: each uses a part of a large zone"
    elif group is not choice.group:
        verdict = f"not in isp {query.isp}" if query.isp else "not preferred"
    else:
        verdict = _why_not_in_group(query, choice, index, rank)
    return Candidate(member.name, member.zone, member.isp, load, limit, rank, verdict)


def _tier_of(index: int, query: RouteQuery, choice: Choice) -> tuple[Tier, int]:
    """The tier of a node, and how many tiers it is farther away than the chosen node; negative if it is nearer."""
    layout = choice.candidates.layout
    tiers = layout.tiers(query)
    chosen = next((i for i, tier in enumerate(tiers) if tier is choice.tier), None)
    if chosen is None:  # all tiers were full, so the choice was made from all nodes
        return choice.tier, 0
    position = next(i for i, tier in enumerate(tiers) if layout.zone_of[index] in tier.zones)
    return tiers[position], position - chosen


def _why_not_in_group(query: RouteQuery, choice: Choice, index: int, rank: int) -> str:
    """Why another node of the same group was chosen."""
    candidates = choice.candidates
    if choice.busy_limit < math.inf:
        if candidates.loads[index] >= choice.busy_limit:
            return "above the mean load of a busy zone"
        return "for other viewers: they are spread over a busy zone" if choice.is_spread else "later by hash"
    if why := candidates.offload_reason(index, query, choice.load_limit):
        return why
    if choice.is_current:
        return "the viewer stays at their current node"
    return f"choice {choice.rank} is clearly less loaded" if rank < choice.rank else "later by hash"


def _why_unavailable(node: NodeView) -> str:
    """Why a node gets no viewers at all; empty if it may get some."""
    if node.member.status is not Status.ALIVE:
        return node.member.status.name.lower()
    if not node.member.public:
        return "has no public URL"
    if node.load and not node.load.value.capacity:
        return "has capacity 0"
    if node.quarantined:
        return "quarantined"
    if node.is_shut_out:
        return "its zone address is dead"
    return "" if node.takes_viewers else "draining or unhealthy"
