"""The router of a node. It keeps a routing table for the current view, and counts the viewers that it assigns."""

import math
from collections import deque
from collections.abc import Callable, Mapping
from dataclasses import replace
from typing import NamedTuple

from edge.decide.overload.admission import node_has_room
from edge.decide.overload.fair_share import Offer
from edge.decide.overload.policy import is_last_resort
from edge.decide.routing.explain import explain
from edge.decide.routing.query import Explanation, RouteAnswer, RouteQuery, RoutingPolicy
from edge.decide.routing.table import RoutingTable
from edge.decide.routing.zone_address import sharing_address
from edge.state.bounded import BoundedDict
from edge.state.view import ClusterView

STEP_S = 0.05
EXPIRES_S = 2.0  # a viewer who has not arrived by then went elsewhere
REPORT_DELAY_S = 0.5  # age of a load on arrival, plus the time in which a viewer reaches the node

_SEARCHES_MAX = 64


class RoomSearch(NamedTuple):
    """The conditions under which a node counts as having room for a new viewer."""

    limit: float  # the highest load (viewers over capacity) that it may have with that viewer
    offer: Offer = Offer()  # the bitrate that each viewer is to get; the lower it is, the higher the capacity
    with_this_node: bool = False  # False: leave out this node, and those that share its URL (zone address)

    def select(self, view: ClusterView, pending: Mapping[str, int]) -> ClusterView:
        """The view with only the nodes that have room, each with its capacity at the offer.

        Members lost in a network partition are not alive, so viewers stay on this side of it.
        """
        left_out = set[str]()
        if not self.with_this_node:
            left_out = {view.self_name, *(node.name for node in sharing_address(view))}
        nodes = (
            self.offer.applied_to(node)
            for node in view.nodes
            if node.takes_viewers and not is_last_resort(node) and node.name not in left_out
        )
        with_room = (node for node in nodes if node_has_room(node, pending.get(node.name, 0), self.limit))
        return replace(view, nodes=tuple(with_room))


class PendingViewers:
    """Viewers that this node has sent to other nodes, and that are not in their reported loads yet."""

    def __init__(self) -> None:
        # Node → (time step of `STEP_S`, viewers who were sent there in that step), the oldest step first.
        self._sent: dict[str, deque[tuple[int, int]]] = {}

    def add(self, node: str, now: float, viewers: int = 1) -> None:
        """Count viewers who were sent to `node`, and forget those who were sent more than `EXPIRES_S` ago."""
        step = int(now / STEP_S)
        sent = self._sent.get(node)
        if sent is None:
            self._sent[node] = deque([(step, viewers)])
            return
        last_step, last_viewers = sent[-1]
        if last_step == step:
            sent[-1] = (step, last_viewers + viewers)
        else:
            sent.append((step, viewers))
            while sent[0][0] < step - EXPIRES_S / STEP_S:
                sent.popleft()

    def counts(self, view: ClusterView, now: float) -> dict[str, int]:
        """Viewers by node who were probably sent there after its last reported load was measured.

        Viewers who were sent earlier are in that load, or have gone elsewhere. They are forgotten.
        """
        if not self._sent:
            return {}
        counts: dict[str, int] = {}
        reported_at = {
            node.name: node.load.at for node in view.nodes if node.name in self._sent and node.load
        }
        for name in list(self._sent):
            since_step = max(now - EXPIRES_S, reported_at.get(name, 0.0) - REPORT_DELAY_S) / STEP_S
            sent = self._sent[name]
            while sent and sent[0][0] + 1 <= since_step:  # the oldest step has ended before that
                sent.popleft()
            if sent:
                counts[name] = sum(count for _, count in sent)
            else:
                del self._sent[name]
        return counts


class Router:
    """Chooses nodes for viewers. Its `policy` may be replaced at any time.

    Two routers may share `pending`, the viewers that this node sent elsewhere.
    """

    def __init__(
        self,
        view: Callable[[], ClusterView],
        policy: RoutingPolicy | None = None,
        pending: PendingViewers | None = None,
    ) -> None:
        self.policy = policy or RoutingPolicy()
        self.tables_built = 0
        self._view = view
        self._pending = PendingViewers() if pending is None else pending
        self._table: RoutingTable | None = None
        self._checked_at = -math.inf  # when `_table` was last compared with the view
        self._restricted = BoundedDict[RoomSearch, Router](_SEARCHES_MAX)  # cached results of `restricted_to`

    def table(self, now: float) -> RoutingTable:
        """The current table. It is at most `ClusterView.max_age_s` old, and only rebuilt if something changed."""
        table = self._table
        if table and 0 <= now - self._checked_at < table.max_age_s and table.policy is self.policy:
            return table
        self._checked_at = now
        view = self._view()
        pending = self._pending.counts(view, now)
        if table is None or view is not table.view or table.policy is not self.policy:
            self.tables_built += 1
            table = RoutingTable(view, self.policy, pending, previous=table)
            self._table = table
        elif pending != table.pending:
            table.set_pending(pending)
        return table

    def restricted_to(self, search: RoomSearch) -> Router:
        """A router that uses only the nodes with room. Viewers sent by either router count for both."""

        def view_with_room() -> ClusterView:
            return search.select(self._view(), self._table.pending if self._table else {})

        router = self._restricted.get(search) or Router(view_with_room, self.policy, self._pending)
        self._restricted.put(search, router)
        return router

    def refresh(self) -> None:
        """Use the latest view for the next answer, for changes that cannot wait `ClusterView.max_age_s`."""
        self._checked_at = -math.inf

    def route(self, query: RouteQuery, now: float) -> RouteAnswer | None:
        """Choose a node, and count the viewer as on their way there; None if no node takes viewers."""
        if answer := self.table(now).route(query):
            self.on_sent(query, answer, now)
        return answer

    def on_sent(self, query: RouteQuery, answer: RouteAnswer, now: float) -> None:
        """Count a viewer who gets an answer of the table."""
        if answer.node != query.previous:
            self._pending.add(answer.node, now)
            self.table(now).add(answer.node)

    def add(self, node: str, now: float, viewers: int) -> None:
        """Count more viewers who have got an answer of `route`."""
        self._pending.add(node, now, viewers)

    def explain(self, query: RouteQuery, now: float) -> Explanation:
        """Explain what `route` would answer, without counting a viewer."""
        return explain(self.table(now), query)
