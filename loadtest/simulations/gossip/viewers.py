"""Viewers in virtual time who are routed by production code, while views are as old as gossip makes them."""

import heapq
import random
from collections import Counter
from collections.abc import Callable
from typing import NamedTuple

from edge.config import GossipConfig
from edge.decide.routing.query import RouteQuery, RoutingPolicy
from edge.decide.routing.router import Router
from edge.gossip.trust.peer_monitor import VISITS
from edge.model import Load, Status
from edge.state.view import VIEW_AGE_S
from loadtest.simulations.gossip.measure import SETTLE_S, joined_cluster
from loadtest.simulations.gossip.world import Host, World

TICK_S = 0.1  # gossip interval of simulations with viewers
SESSION_S = 60.0  # mean; short, so that viewers redistribute quickly
BACKGROUND, EVENT = 0.36, 0.24  # viewers of other channels and of an event, as shares of the capacity
REPORT_EVERY_S = 0.1  # as a node updates its own load
_FIRST_REQUEST_S = 0.05  # from the redirect to the first request at the chosen node
_EVENT_PATH = "/event/main.m3u8"
_CHANNEL_PATHS = [f"/channel/{number}/main.m3u8" for number in range(1000)]


class SimulatedViewers:
    """Sessions that begin and end at the nodes that routing chooses.

    `arrivals_per_s` viewers arrive, `event_share` of them for the event. `on_routed` is called with the name of each
    chosen node; `reported_load` may falsify the load that a node reports.
    """

    def __init__(
        self, world: World, capacity: int, session_s: float = SESSION_S, policy: RoutingPolicy | None = None
    ) -> None:
        self.world = world
        self.event_share = 0.0
        self.arrivals_per_s = 0.0
        self.on_routed: Callable[[str], None] = lambda _: None
        self.reported_load: Callable[[Host, Load], Load] = lambda _, load: load
        self._capacity = capacity
        self._session_s = session_s
        self._policy = policy or RoutingPolicy()
        self._rng = random.Random(f"{world.seed}:audience")
        self._hosts = list(world.hosts.values())
        self._streams: Counter[str] = Counter()
        self._ends: list[tuple[float, str]] = []
        self._draining = set[str]()
        self._routers: dict[str, tuple[object, Router]] = {}
        for number, host in enumerate(self._hosts):
            self._schedule_report(host, world.now + REPORT_EVERY_S * number / len(self._hosts))
        self._schedule_arrival()

    def add_sessions(self, count: int) -> None:
        """Begin sessions that are evenly spread over the nodes."""
        for number in range(count):
            self._begin_session(self._hosts[number % len(self._hosts)].name)

    def imbalance_after(self, seconds: float) -> float:
        """Let time pass; the largest load of a running node over the mean then."""
        self.world.run(seconds)
        loads = [self._streams[host.name] / self._capacity for host in self._hosts if host.node]
        return max(loads) * len(loads) / sum(loads)

    def drain(self, host: Host) -> None:
        """Let a node report that it takes no new viewers, as it does on SIGTERM."""
        self._draining.add(host.name)
        self._report(host)

    def _schedule_arrival(self) -> None:
        pause_s = self._rng.expovariate(self.arrivals_per_s) if self.arrivals_per_s else REPORT_EVERY_S
        self.world.clock.call_at(self.world.now + pause_s, self._arrive)

    def _arrive(self) -> None:
        if self.arrivals_per_s:
            self._route_viewer()
        self._schedule_arrival()

    def _route_viewer(self) -> None:
        rng, now = self._rng, self.world.now
        zone = rng.choice(self._hosts).place.city
        entry = rng.choice(self._hosts)
        path = _EVENT_PATH if rng.random() < self.event_share else rng.choice(_CHANNEL_PATHS)
        if entry.node is None:
            return  # the viewer would ask another node, which is not measured here
        viewer = f"{rng.getrandbits(64):x}"
        answer = self._router(entry).route(RouteQuery(path, zone, viewer=viewer), entry.local_time(now))
        if answer is None:
            return
        trust, at = entry.node.trust, entry.local_time(now)
        trust.on_redirect(answer.node, viewer, at)
        for name in trust.visits_due(at):
            for number in range(VISITS):
                trust.on_visit(name, str(number), at)
        self.on_routed(answer.node)
        if self.world.hosts[answer.node].node:
            self.world.clock.call_at(now + _FIRST_REQUEST_S, lambda: self._begin_session(answer.node))

    def _router(self, host: Host) -> Router:
        """The router of a host's process; a restarted process has a new one."""
        node, router = self._routers.get(host.name, (None, None))
        if router is None or node is not host.node:
            assert host.node
            router = Router(host.node.view, self._policy)
            self._routers[host.name] = (host.node, router)
        return router

    def _begin_session(self, name: str) -> None:
        self._streams[name] += 1
        heapq.heappush(self._ends, (self.world.now + self._rng.expovariate(1 / self._session_s), name))

    def _schedule_report(self, host: Host, when: float) -> None:
        def report() -> None:
            self._report(host)
            self._schedule_report(host, when + REPORT_EVERY_S)

        self.world.clock.call_at(when, report)

    def _report(self, host: Host) -> None:
        while self._ends and self._ends[0][0] <= self.world.now:
            self._streams[heapq.heappop(self._ends)[1]] -= 1
        health = 0 if host.name in self._draining else 100
        streams = self._streams[host.name]
        load = Load(streams, 3000 * streams, streams, self._capacity, health, 1)
        self.world.update_load(host, self.reported_load(host, load))


class Imbalance(NamedTuple):
    """The largest load of a node over the mean, at the end of each second."""

    ramp: tuple[float, ...]  # while the viewers of the event arrive
    steady: tuple[float, ...]  # after that


def measure_balance(
    nodes: int, capacity: int, seconds: int, *, ramp_s: int = 10, policy: RoutingPolicy | None = None
) -> Imbalance:
    """Fill 36% of a cluster, then let an event take 40% of the traffic within `ramp_s`."""
    world = joined_cluster(nodes, GossipConfig(tick_min_s=TICK_S))
    viewers, total = SimulatedViewers(world, capacity, policy=policy), nodes * capacity
    viewers.add_sessions(round(total * BACKGROUND))
    background_per_s, event_per_s = total * (BACKGROUND / SESSION_S), total * (EVENT / ramp_s)
    viewers.arrivals_per_s = background_per_s
    world.run(5)
    viewers.arrivals_per_s = background_per_s + event_per_s
    viewers.event_share = event_per_s / viewers.arrivals_per_s
    ramp = [viewers.imbalance_after(1) for _ in range(ramp_s)]
    viewers.arrivals_per_s = total * (BACKGROUND + EVENT) / SESSION_S
    viewers.event_share = EVENT / (BACKGROUND + EVENT)
    return Imbalance(tuple(ramp), tuple(viewers.imbalance_after(1) for _ in range(seconds)))


class DeadNodeRouting(NamedTuple):
    """Seconds from the end of a node until no other node can route viewers to it."""

    crashed_s: list[float]
    drained_s: list[float]
    late: int  # viewers who were routed to one of these nodes later than that
    viewers: int  # who were routed meanwhile


def measure_dead_nodes(nodes: int, count: int, arrivals_per_s: float) -> DeadNodeRouting:
    """Crash `count` nodes and drain as many, in turn, while viewers arrive."""
    world = joined_cluster(nodes, GossipConfig(tick_min_s=TICK_S))
    viewers = SimulatedViewers(world, 1000)
    viewers.add_sessions(300 * nodes)
    viewers.arrivals_per_s = arrivals_per_s
    world.run(SETTLE_S)
    seconds: dict[bool, list[float]] = {True: [], False: []}
    gone, routed = set[str](), Counter[bool]()
    viewers.on_routed = lambda name: routed.update([name in gone])
    victims = random.Random("dying").sample(list(world.hosts.values()), 2 * count)
    for number, host in enumerate(victims):
        crashes = number % 2 == 0
        world.run(0.5 + number % 7 / 10)
        begin = world.now
        if crashes:
            world.crash(host.name)
        else:
            viewers.drain(host)
        assert world.run_until(lambda name=host.name: not _is_routable(world, name), 30) is not None  # type: ignore[misc]
        world.run(VIEW_AGE_S)  # a router may use its table for so long
        seconds[crashes].append(world.now - begin)
        gone.add(host.name)
    return DeadNodeRouting(seconds[True], seconds[False], routed[True], routed.total())


def _is_routable(world: World, name: str) -> bool:
    """Whether any node would route viewers to the node `name`."""
    for host in world.running():
        if host.node and host.node.status_of(name) is Status.ALIVE:
            load = host.node.load_of(name)
            if load is None or load.health:
                return True
    return False
