"""Routing by DNS in a simulated match without partitions: resolvers keep answers, and nodes redirect some viewers."""

import random
from collections.abc import Mapping
from typing import NamedTuple

from edge.config import DnsConfig, RoutingConfig
from edge.decide.routing.query import RouteQuery
from edge.decide.routing.zone_choice import ZoneChoice, sum_zones
from edge.state.places import Place
from loadtest.simulations.match.routing import ProductionRouter
from loadtest.simulations.match.run import Run, Setting
from loadtest.simulations.match.views import RouterView

SHARED = 0.2  # of the viewers of all cities use one resolver, which names no subnets
IGNORING = 0.1  # of all viewers ignore TTLs
_IGNORED_S = 1800  # for so long they keep an answer; assumption
_SUBNETS = 256  # of each city


class DnsFigures(NamedTuple):
    """The result of a match."""

    direct: float  # share of the sessions that needed no redirect
    at_home: float  # share of the sessions in the viewer's own city
    peak_loads: dict[str, float]  # by zone


def play_with_dns(setting: Setting, resolver_zone: str) -> DnsFigures:
    """Simulate a match. The shared resolver is in `resolver_zone`; empty: its place is unknown."""
    router = _DnsRouter(resolver_zone, random.Random(setting.seed))
    run = Run(setting, router)
    for at_s in run.play():
        router.begin_second(at_s + 1)
    return DnsFigures(router.direct / router.sessions, router.at_home / router.sessions, _peak_loads(run))


def play_with_http(setting: Setting) -> dict[str, float]:
    """The peak load of each zone with HTTP routing alone."""
    run = Run(setting)
    for _ in run.play():
        pass
    return _peak_loads(run)


def _peak_loads(run: Run) -> dict[str, float]:
    return {zone: max(run.recorder.series[f"load_{zone}"]) for zone in run.fleet.zones}


class _DnsRouter:
    """A `Router`. The viewers of one query have the same resolver and subnet."""

    def __init__(self, resolver_zone: str, rng: random.Random) -> None:
        self.sessions = self.direct = self.at_home = 0.0
        self._resolver_zone, self._rng = resolver_zone, rng
        self._http = ProductionRouter()
        self._now_s = 0
        self._choice: ZoneChoice | None = None
        self._cached: dict[tuple[str, bool], tuple[str, int]] = {}  # zone and expiry
        self._last_viewer, self._last_direct = "", 0.0

    def begin_second(self, at_s: int) -> None:
        self._now_s, self._choice = at_s, None

    def __call__(
        self, view: RouterView, query: RouteQuery, pending: Mapping[str, int], viewers: float
    ) -> str | None:
        if query.viewer == self._last_viewer:  # a full node sends them on
            self.direct -= self._last_direct
        if query.viewer == self._last_viewer or not query.new:
            return self._http(view, query, pending, viewers)
        choice = self._choice = self._choice or ZoneChoice(sum_zones(view.whole, RoutingConfig().full_load))
        arrival = self._resolve(choice, query.zone)
        wanted = arrival if choice.keeps(arrival, Place(query.zone)) else query.zone
        name = self._http(view, query._replace(zone=wanted), pending, viewers)
        self._last_viewer, self._last_direct = (
            query.viewer,
            viewers if view.in_zone(arrival).node(name or "") else 0.0,
        )
        self.sessions += viewers
        self.direct += self._last_direct
        self.at_home += viewers if view.in_zone(query.zone).node(name or "") else 0.0
        return name

    def _resolve(self, choice: ZoneChoice, city: str) -> str:
        is_shared, is_ignoring = self._rng.random() < SHARED, self._rng.random() < IGNORING
        client = "resolver" if is_shared else f"{city}/{self._rng.randrange(_SUBNETS)}"
        zone, expiry_s = self._cached.get((client, is_ignoring), ("", 0))
        if self._now_s >= expiry_s:
            split = choice.split(Place(self._resolver_zone if is_shared else city))
            zone, ttl_s = split.zone_for(client.encode()).name, split.ttl_s(DnsConfig().ttl_s)
            self._cached[client, is_ignoring] = (zone, self._now_s + (_IGNORED_S if is_ignoring else ttl_s))
        return zone
