"""Sends viewers to nodes, which admit or refuse them."""

import math
from dataclasses import dataclass, replace

import numpy as np

from edge.config import AdmissionConfig, MonsoonConfig
from edge.decide.overload.admission import Priority, load_limit
from edge.decide.overload.policy import DegradationPolicy, RequestInfo, policy_for_level, refusal_reason
from edge.decide.routing.query import RouteQuery
from edge.decide.routing.router import RoomSearch
from loadtest.simulations.match.cdn import OverflowCdn
from loadtest.simulations.match.faults import FaultState
from loadtest.simulations.match.fleet import Fleet, Floats, Ints
from loadtest.simulations.match.routing import RecentRoutes, Router
from loadtest.simulations.match.viewers import Flow, Viewers
from loadtest.simulations.match.views import RouterView

_BATCH = 0.01  # viewers who are routed together, as a share of a node's capacity
_QUERIES_MAX = 24  # of one group in a second, or one for each of its nodes; the others are routed in the next
_MIN_VIEWERS = 0.5
_WAIT_S = 3  # a small group is routed only every so many seconds
# In a fleet of this size a table for a zone costs more than all its queries, so the groups of a zone are routed in the
# same second, unless one has many viewers.
_LARGE_FLEET = 1000
_LARGE_FLEET_WAIT_S = 6
_MANY_BATCHES = 16


@dataclass(frozen=True, slots=True)
class Second:
    """What is true while viewers are assigned."""

    at_s: int
    faults: FaultState
    views: dict[int, RouterView]  # of a router in each zone, if a node is up on its side
    levels: Ints  # of degradation, by node
    streams: Floats  # by node; updated as viewers are assigned


class Assigner:
    """Assigns viewers as routing and the nodes' own admission decide; players send two requests in `segment_s`."""

    def __init__(
        self,
        fleet: Fleet,
        viewers: Viewers,
        router: Router,
        segment_s: float,
        cdn: OverflowCdn | None = None,
    ) -> None:
        self._fleet = fleet
        self._viewers = viewers
        self._router = router
        self._cdn = cdn
        self._room_factor = 1.0  # of the nodes' load limits, for the viewers who are assigned now
        self._recent = [RecentRoutes() for _ in self._fleet.zones]
        self._number = {one.name: number for number, one in enumerate(fleet.members)}
        self._load_limits = [
            load_limit(Priority.LIVE, AdmissionConfig().safe_load, level) for level in range(5)
        ]
        self._policies: list[DegradationPolicy] = [
            policy_for_level(level, MonsoonConfig()) for level in range(5)
        ]
        self._batch = _BATCH * float(fleet.capacity.mean())
        # Share of displaced viewers who send a request in a second.
        self._notice_share = 1 - math.exp(-2 / segment_s)
        self._is_large = fleet.size >= _LARGE_FLEET
        self._one_router = False
        self._full: dict[tuple[int, bool], None] = {}  # zones without a route, for new viewers or others
        self._queries = 0
        nodes = np.bincount(fleet.zone, minlength=len(fleet.zones))[:, None] * viewers.population.spoken
        self._queries_max = np.maximum(_QUERIES_MAX, nodes).astype(np.int64)  # by group

    def assign(self, second: Second, flow: Flow, *, one_router: bool = False) -> None:
        """Assign all who look for a node in this second.

        With `one_router` one router of each zone routes all of its viewers, so it knows all recent routes.
        """
        self._one_router, self._full = one_router, {}
        for recent in self._recent:
            recent.next_second()
        if self._cdn:
            self._cdn.start_second(second.at_s)
        for turn, group in enumerate(self._viewers.population.groups):
            displaced = float(self._viewers.displaced[group]) * self._notice_share
            if displaced > _MIN_VIEWERS:
                left = self._assign_group(second, group, displaced, flow, new=False)
                self._viewers.displaced[group] += left - displaced
                flow.unserved += left
            new = float(self._viewers.new[group])
            if self._is_due(new, second.at_s, group[0] if self._is_large else turn):
                left = self._assign_group(second, group, new, flow, new=True)
                self._viewers.new[group] = left
                self._viewers.never_refused[group] *= left / new

    def _is_due(self, new: float, at_s: int, turn: int) -> bool:
        """Whether to route the new viewers of a group in this second."""
        many = _MANY_BATCHES * self._batch if self._is_large else self._batch / 2
        wait_s = _LARGE_FLEET_WAIT_S if self._is_large else _WAIT_S
        return new >= many or (new > 0 and (at_s + turn) % wait_s == 0)

    def _assign_group(
        self, second: Second, group: tuple[int, int], count: float, flow: Flow, *, new: bool
    ) -> float:
        """Assign viewers of one zone and language; how many are left for the next second."""
        zone, language = group
        path = f"/live/{self._viewers.population.languages[language]}/main.m3u8"
        self._room_factor = self._cdn.room_factor(zone) if self._cdn and new else 1.0
        for _ in range(math.ceil(count / self._batch) if self._one_router else self._queries_max[group]):
            batch = min(count, self._batch)
            query = RouteQuery(path, self._fleet.zones[zone], new, viewer=f"{zone}-{self._queries}")
            node = self._route(second, zone, query, batch)
            if node is None:
                return self._refuse(second, group, count, flow, new=new)
            self._recent[zone].add(self._fleet.members[node].name, batch)
            if not self._is_reachable(second, zone, node):
                flow.to_dead += batch  # they try again in a second
                return count
            if self._would_refuse(second, node, new=new):
                flow.clipped += batch
                node = self._redirect(second, (zone, node), query, batch)
            if node is None:
                return self._refuse(second, group, count, flow, new=new)
            if new:
                admitted = min(batch, self._free_capacity(second, node))
                flow.clipped += batch - admitted
                batch = admitted
                if self._cdn:
                    self._cdn.on_room(zone)
            self._viewers.watching[node, zone, language] += batch
            second.streams[node] += batch
            count -= batch
            if count <= 0:
                return 0.0
        flow.deferred += count
        return count

    def _free_capacity(self, second: Second, node: int) -> float:
        """How many new viewers a node admits."""
        limit = self._load_limits[int(second.levels[node])] * self._room_factor
        return float(limit * self._fleet.capacity[node] - second.streams[node])

    def _is_reachable(self, second: Second, zone: int, node: int) -> bool:
        faults = second.faults
        return bool(faults.up[node] and faults.sides[zone] == faults.sides[self._fleet.zone[node]])

    def _redirect(self, second: Second, at: tuple[int, int], query: RouteQuery, batch: float) -> int | None:
        """Where a node without capacity redirects new viewers; they are redirected only once."""
        zone, node = at
        view = replace(second.views[zone].whole, self_name=self._fleet.members[node].name)
        pending = self._recent[zone].known_to_one(max(1, len(self._fleet.nodes_in(zone))))
        others = RoomSearch(self._load_limits[0] * self._room_factor).select(view, pending)
        name = self._router(RouterView.of(others), query, pending, batch) if query.new else None
        if name is None:
            return None
        other = self._number[name]
        admitted = self._is_reachable(second, zone, other) and not self._would_refuse(second, other, new=True)
        return other if admitted else None

    def _route(self, second: Second, zone: int, query: RouteQuery, batch: float) -> int | None:
        view, key = second.views.get(zone), (zone, query.new)
        if view is None or key in self._full:
            return None
        self._queries += 1
        routers = 1 if self._one_router else max(1, len(self._fleet.nodes_in(zone)))
        name = self._router(view, query, self._recent[zone].known_to_one(routers), batch)
        if name is None:
            self._full[key] = None  # no viewer leaves in this second, so further queries would give the same
            return None
        return self._number[name]

    def _would_refuse(self, second: Second, node: int, *, new: bool) -> bool:
        """Whether the node itself refuses viewers; it knows its own load and level."""
        policy = self._policies[second.levels[node]]
        if new and self._free_capacity(second, node) < 1:
            return True
        if policy.admits_all:
            return False
        load = float(second.streams[node] / self._fleet.capacity[node])
        request = RequestInfo(playlist=new, live=True, cached=True, watching=not new, load=load)
        return bool(refusal_reason(policy, request))

    def _refuse(
        self, second: Second, group: tuple[int, int], count: float, flow: Flow, *, new: bool
    ) -> float:
        """Send all who are left to the CDN or refuse them, because equal queries have equal answers in this second."""
        viewers, faults, fleet = self._viewers, second.faults, self._fleet
        if new:
            if self._cdn:
                taken = self._cdn.take(group[0], count, second.at_s)
                viewers.at_cdn[group] += taken
                count -= taken
            viewers.refused[group] += count
            flow.refused += count * float(viewers.never_refused[group] / viewers.new[group])
            return 0.0
        near = faults.up & ~faults.draining & (faults.sides[fleet.zone] == faults.sides[group[0]])
        if (second.streams[near] < fleet.capacity[near]).any():
            flow.cut_off += count
        return count
