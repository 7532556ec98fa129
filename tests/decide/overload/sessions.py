"""Simulates sessions that begin and end on a cluster, second by second, with production's decisions.

The router uses loads that are one second old; a node knows its own. Rejected viewers return after `Retry-After`.
"""

import heapq
import random

from decide.views import node, view
from edge.config import AdmissionConfig
from edge.decide.overload.admission import (
    Priority,
    has_room,
    load_limit,
    node_has_room,
    retry_after_s,
)
from edge.decide.routing.query import RouteQuery
from edge.decide.routing.router import RoomSearch, Router
from edge.decide.routing.sessions import Here, Session, ThisNode, Way, where_to_begin
from edge.decide.routing.table import route

RETRY_S = 10
LIMIT = load_limit(Priority.LIVE, 1.0)


class Sessions:
    """Sessions on nodes of equal capacity."""

    def __init__(self, nodes, capacity):
        self.capacity = capacity
        self.viewers = [0] * nodes
        self.rejected = 0  # a viewer may be rejected several times
        self.max_excess = 0  # most viewers that any node had above its capacity
        self.peak = 0  # most concurrent viewers
        self.interrupted = 0  # running sessions that were rejected
        self._rng = random.Random(1)
        self._retries = []  # times at which rejected viewers return
        self._view = self._current_view()

    def run(self, demand, seconds):
        """Begin and end sessions so that there are `demand(second)` viewers, as far as nodes accept them."""
        for second in range(seconds):
            target = round(demand(second))
            while sum(self.viewers) > target:
                self.viewers[self._rng.choices(range(len(self.viewers)), self.viewers)[0]] -= 1
            returning = 0
            while self._retries and self._retries[0] <= second:
                heapq.heappop(self._retries)
                returning += 1
            wanted = target - sum(self.viewers)
            new = max(0, wanted - len(self._retries))
            self._begin(min(returning + new, max(0, wanted)), second)
            self.peak = max(self.peak, sum(self.viewers))
            self.max_excess = max(self.max_excess, max(self.viewers) - self.capacity)
            self._continue_sessions()
            self._view = self._current_view()

    def _begin(self, count, now):
        pending = {}
        for number in range(count):
            query = RouteQuery(f"/final/main.m3u8?{number % 16}")
            answer = route(self._view, query, pending)
            if answer is None or not node_has_room(
                self._view.node(answer.node), pending.get(answer.node, 0), LIMIT
            ):
                self._reject(now)
                continue
            pending[answer.node] = pending.get(answer.node, 0) + 1
            if not self._accepted_by(int(answer.node)):
                others = RoomSearch(LIMIT).select(view(*self._view.nodes, me=answer.node), pending)
                redirect = route(others, query, pending)
                if redirect is None or not self._accepted_by(int(redirect.node)):
                    self._reject(now)

    def _accepted_by(self, index):
        accepted = has_room(self.viewers[index], self.capacity, LIMIT)
        self.viewers[index] += accepted
        return accepted

    def _reject(self, now):
        self.rejected += 1
        heapq.heappush(self._retries, now + retry_after_s(RETRY_S, self._rng))

    def _continue_sessions(self):
        session = Session(Way.DIRECT, RouteQuery("/film/main.m3u8"), is_new=False, priority=Priority.VOD)
        router = Router(lambda: self._view)
        for index, viewers in enumerate(self.viewers):
            this = ThisNode(AdmissionConfig(), self._view.node(str(index)).load.value, viewers, level=4)
            self.interrupted += 0 if isinstance(where_to_begin(session, this, router, 0), Here) else viewers

    def _current_view(self):
        nodes = (
            node(str(index), viewers, capacity=self.capacity) for index, viewers in enumerate(self.viewers)
        )
        return view(*nodes, me="router")
