"""How evenly production routing spreads viewers over thousands of nodes while one event takes 40% of the traffic.

No datagrams are simulated: all nodes of a zone know loads of the same random ages. Of thousands of routers each one
sends only a few viewers a second, so none of them knows of viewers who are still on their way.
"""

import math

import numpy as np

from edge.decide.routing.query import RouteQuery
from edge.state.view import ClusterView
from loadtest.simulations.gossip.viewers import BACKGROUND, EVENT, SESSION_S, Imbalance
from loadtest.simulations.match.faults import FaultState
from loadtest.simulations.match.fleet import Fleet, Floats, create_fleet
from loadtest.simulations.match.routing import ProductionRouter
from loadtest.simulations.match.views import KnownLoads, LoadHistory, RouterView

_STEP_S = 0.1
_CHANNELS = 100  # so that the orders of all nodes for each of them stay cached


class FluidCluster:
    """Nodes with sessions that begin where routing sends them, in steps of 0.1 s.

    Args:
        nodes: number of nodes.
        capacity: viewers of a node, on average.
        age_s: 95% of the loads that nodes know are younger.
    """

    def __init__(self, nodes: int, capacity: int, age_s: float) -> None:
        self._fleet: Fleet = create_fleet(nodes, capacity)
        self._age_steps = age_s / _STEP_S
        self._rng = np.random.Generator(np.random.PCG64(1))
        self._history = LoadHistory(self._fleet, self._rng)
        self._router = ProductionRouter()
        self._number = {one.name: number for number, one in enumerate(self._fleet.members)}
        self._levels = np.zeros(nodes, dtype=np.int64)
        self._state = _without_faults(nodes, len(self._fleet.zones))
        self._streams: Floats = np.round(BACKGROUND * self._fleet.capacity)

    def imbalance_after(self, seconds: float, arrivals_per_s: float, event_share: float) -> float:
        """Let time pass while viewers arrive; the largest load of a node over the mean then."""
        for _ in range(round(seconds / _STEP_S)):
            ended = self._rng.binomial(self._streams.astype(np.int64), 1 - math.exp(-_STEP_S / SESSION_S))
            self._streams = self._streams - ended
            self._history.add(self._streams, self._levels)
            self._streams = self._streams + self._route(arrivals_per_s * _STEP_S, event_share)
        loads = self._streams / self._fleet.capacity
        return float(loads.max() / loads.mean())

    def _route(self, expected: float, event_share: float) -> Floats:
        """Route the viewers of one step; how many each node gets."""
        rng, arrived = self._rng, np.zeros(self._fleet.size)
        loads = self._history.known_loads(self._age_steps)
        views = [self._view(loads) for _ in self._fleet.zones]
        count = int(rng.poisson(expected))
        zones = self._fleet.zone[rng.integers(self._fleet.size, size=count)].tolist()
        channels = rng.integers(_CHANNELS, size=count).tolist()
        is_event = (rng.random(count) < event_share).tolist()
        viewers = rng.integers(2**62, size=count).tolist()
        for zone, channel, event, viewer in zip(zones, channels, is_event, viewers, strict=True):
            path = "/event/main.m3u8" if event else f"/channel/{channel}/main.m3u8"
            node = self._router(
                views[zone], RouteQuery(path, self._fleet.zones[zone], viewer=f"{viewer:x}"), {}, 1
            )
            if node is not None:
                arrived[self._number[node]] += 1
        return arrived

    def _view(self, loads: KnownLoads) -> RouterView:
        def create(zone: str | None) -> ClusterView:
            number = None if zone is None else self._fleet.zones.index(zone)
            return ClusterView(0, "", self._history.nodes(self._state, 0, loads, number))

        return RouterView(create)


def measure_fluid_balance(nodes: int, capacity: int, seconds: int, *, ramp_s: int, age_s: float) -> Imbalance:
    """Fill 36% of a cluster, then let an event take 40% of the traffic within `ramp_s`."""
    cluster, total = FluidCluster(nodes, capacity, age_s), nodes * capacity
    background_per_s, event_per_s = total * BACKGROUND / SESSION_S, total * EVENT / ramp_s
    cluster.imbalance_after(5, background_per_s, 0.0)
    arrivals_per_s = background_per_s + event_per_s
    ramp = [cluster.imbalance_after(1, arrivals_per_s, event_per_s / arrivals_per_s) for _ in range(ramp_s)]
    steady_per_s, event_share = total * (BACKGROUND + EVENT) / SESSION_S, EVENT / (BACKGROUND + EVENT)
    steady = [cluster.imbalance_after(1, steady_per_s, event_share) for _ in range(seconds)]
    return Imbalance(tuple(ramp), tuple(steady))


def _without_faults(nodes: int, zones: int) -> FaultState:
    up, down = np.ones(nodes, dtype=np.bool_), np.zeros(nodes, dtype=np.bool_)
    sides = np.zeros(zones, dtype=np.int64)
    return FaultState(up, down, up, down, sides, sides, True, np.ones(zones, dtype=np.bool_))
