"""One simulated match: a scenario, a fleet and a seed, second by second."""

import math
from collections.abc import Callable, Iterator
from dataclasses import dataclass

import numpy as np
from msgspec.structs import replace

from edge.demo.match.events import PushNotice
from edge.state.view import ClusterView, NodeView
from loadtest.load.scenario.audience import cities_of, limit_bitrates
from loadtest.load.scenario.curve import ViewerCurve
from loadtest.load.scenario.schema import Scenario
from loadtest.simulations.match.assignment import Assigner, Second
from loadtest.simulations.match.bandwidth import Bandwidth
from loadtest.simulations.match.capacity import node_capacity, node_count
from loadtest.simulations.match.cdn import OverflowCdn
from loadtest.simulations.match.degradation import Degradation
from loadtest.simulations.match.faults import Faults, FaultState
from loadtest.simulations.match.fills import FillCounter
from loadtest.simulations.match.fleet import Floats, create_fleet
from loadtest.simulations.match.gossip_delays import GossipDelays
from loadtest.simulations.match.packet_windows import Window, WindowFigures, measure_window
from loadtest.simulations.match.periods import Period, complete, short, with_windows
from loadtest.simulations.match.recorder import Recorder, SecondFigures
from loadtest.simulations.match.routing import ProductionRouter, Router
from loadtest.simulations.match.viewers import Flow, Viewers
from loadtest.simulations.match.views import LoadHistory, RouterView

SHORT_NODES = 25  # every city has one
_ARRIVAL_STEPS = 200  # to fill the whole fleet after a jump in time
_POPULARITY_EVERY = 3  # segments; one zone at a time
_LOGIN_CALLS = 1.0  # of a viewer who arrives; assumption


@dataclass(frozen=True, slots=True)
class Setting:
    """All that a run depends on, beside the code."""

    scenario: Scenario
    nodes: int
    seed: int
    delays: GossipDelays
    short: bool = False
    windows: tuple[Window, ...] = ()  # that are simulated datagram by datagram
    cdn_gbps: float = 0.0  # bound of an overflow CDN; 0: there is none
    bandwidth: float = 0.0  # of all nodes, over what the viewers want at the peak; 0: unlimited


class Run:
    """One run of a match; `figures_of` gives the result of a packet simulation, by default by running it."""

    def __init__(
        self,
        setting: Setting,
        router: Router | None = None,
        figures_of: Callable[[Window], WindowFigures] = measure_window,
    ) -> None:
        self.setting = setting
        scenario = self.scenario = _scale(setting)
        capacity, cities = node_capacity(scenario), cities_of(scenario.audience)
        self.fleet = create_fleet(setting.nodes, capacity, cities, equal=not scenario.fleet.capacity)
        self.faults = Faults(scenario, self.fleet, setting.delays)
        seeds = np.random.SeedSequence(setting.seed).spawn(3)
        rngs = [np.random.Generator(np.random.PCG64(one)) for one in seeds]
        self.viewers = Viewers(scenario.audience, setting.nodes, rngs[0])
        self.loads = LoadHistory(self.fleet, rngs[1])
        self.fills = FillCounter(self.fleet, scenario.audience, rngs[2])
        segment_s = scenario.audience.segment_s
        cdn = OverflowCdn(setting.cdn_gbps, self.fleet, scenario.audience) if setting.cdn_gbps else None
        self.assigner = Assigner(self.fleet, self.viewers, router or ProductionRouter(), segment_s, cdn)
        self.degradation = Degradation(self.fleet, self.faults)
        self._bandwidth = (
            Bandwidth(self.fleet, scenario.audience, setting.bandwidth) if setting.bandwidth else None
        )
        self.recorder = Recorder(self.fleet, scenario.audience, self._bandwidth)
        age_s = setting.delays.view_age_s
        periods = short(scenario, self.faults.spans, age_s) if setting.short else complete(scenario, age_s)
        self.periods: list[Period] = with_windows(periods, setting.windows)
        self.window_figures: dict[Window, WindowFigures] = {}
        self._figures_of = figures_of
        self._curve = ViewerCurve(scenario)
        self._push_notices = [one for one in scenario.event if isinstance(one, PushNotice)]
        self._empty_caches: list[int] = []
        self._purges = 0.0
        self._was_up = np.ones(setting.nodes, dtype=np.bool_)
        self._segment = -1

    @property
    def seconds(self) -> int:
        """How many seconds are simulated."""
        return sum(one.end_s - one.begin_s for one in self.periods)

    def play(self) -> Iterator[int]:
        """Simulate, and yield each second when it is over."""
        last_end_s = -1
        for period in self.periods:
            if period.begin_s != last_end_s:
                self._jump_to(period.begin_s)
            last_end_s, age_s = period.end_s, period.view_age_s
            if period.window:
                if period.window not in self.window_figures:
                    self.window_figures[period.window] = self._figures_of(period.window)
                age_s = self.window_figures[period.window].view_age_s
            for at_s in range(period.begin_s, period.end_s):
                self._simulate_second(at_s, age_s)
                yield at_s

    def heal_s(self) -> float:
        """Longest time from the end of a partition until its zones are at their degradation levels of before."""
        series, longest_s = self.recorder.series, 0.0
        for one in self.faults.partitions:
            rows = zip(series["t_s"], *(series[f"level_{zone}"] for zone in one.zones), strict=True)
            levels = [(row[0], max(row[1:])) for row in rows]
            before = max((level for at_s, level in levels if at_s < one.at_s), default=0.0)
            end_s = one.at_s + one.for_s
            normal = [at_s for at_s, level in levels if at_s >= end_s and level <= before]
            longest_s = max(longest_s, normal[0] - end_s if normal else math.inf)
        return longest_s

    def _simulate_second(self, at_s: int, age_s: float) -> None:
        state, flow = self.faults.at(at_s), Flow()
        self._empty_caches += np.flatnonzero(state.up & ~self._was_up).tolist()
        self._was_up = state.up
        self.viewers.update(self._curve.viewers(at_s), flow)
        self.viewers.displace(self._displaced_shares(state), flow)
        views = _Views(self.loads, state, age_s)
        streams = self._assign(at_s, views, flow)
        self._count_fills(at_s, state, views)
        self._record(at_s, state, streams, flow)

    def _jump_to(self, at_s: int) -> None:
        """Begin a period after skipped seconds: the missing viewers arrive in steps, as they would have."""
        missing = self.viewers.jump(self._curve.viewers(at_s))
        self.loads.clear()
        self.loads.add(self.viewers.streams, self.degradation.levels.copy())
        state = self.faults.at(at_s)
        self._was_up = state.up
        steps = math.ceil(_ARRIVAL_STEPS * float(missing.sum()) / float(self.fleet.capacity.sum()))
        for step in range(steps):
            self.viewers.new += missing / steps
            self.viewers.never_refused[:] = self.viewers.new
            views = _Views(self.loads, state, 0.0)
            self._assign(at_s - steps + step, views, Flow(), one_router=True)

    def _assign(self, at_s: int, views: _Views, flow: Flow, *, one_router: bool = False) -> Floats:
        """Assign viewers to nodes, and update the nodes' levels; the streams of each node."""
        state, streams = views.state, self.viewers.streams
        by_zone = {
            zone: view for zone in range(len(self.fleet.zones)) if (view := self._router_view(views, zone))
        }
        second = Second(at_s, state, by_zone, self.degradation.levels, streams)
        self.assigner.assign(second, flow, one_router=one_router)
        if self._bandwidth:
            self._bandwidth.update(streams, state.up)
        self.degradation.update(at_s, state, streams, lambda node: self._view(views, node))
        self.loads.add(streams, self.degradation.levels.copy())
        return streams

    def _displaced_shares(self, state: FaultState) -> Floats:
        """Share of each node's viewers who must look for another one, by zone of the viewers."""
        shares = np.zeros((self.fleet.size, len(self.fleet.zones)))
        shares[~state.up] = 1.0
        shares[state.sides[self.fleet.zone][:, None] != state.sides[None, :]] = 1.0
        # A draining node redirects each request, and each viewer sends two in the time of a segment.
        if state.draining.any():
            redirected = 1 - math.exp(-2 / self.scenario.audience.segment_s)
            shares[state.draining] = np.maximum(shares[state.draining], redirected)
        return shares

    def _router_view(self, views: _Views, zone: int) -> RouterView | None:
        """The view of a node that can route viewers of a zone: one of their zone, or else any that they can reach."""
        state = views.state
        reachable = state.up & (state.sides[self.fleet.zone] == state.sides[zone])
        near = np.flatnonzero(reachable & (self.fleet.zone == zone))
        nodes = near if len(near) else np.flatnonzero(reachable)
        if not len(nodes):
            return None
        return self._view_in_parts(views, int(nodes[0]))

    def _view_in_parts(self, views: _Views, node: int) -> RouterView:
        """The view of a node, of which each part is created when it is needed."""

        def create(zone: str | None) -> ClusterView:
            if zone is None:
                return self._view(views, node)
            side = int(views.state.known_sides[self.fleet.zone[node]])
            known = views.nodes_for(side, self.fleet.zones.index(zone))
            return ClusterView(0, self.fleet.members[node].name, known)

        return RouterView(create)

    def _view(self, views: _Views, node: int) -> ClusterView:
        side = int(views.state.known_sides[self.fleet.zone[node]])
        return self.loads.view(views.state, views.nodes_for(side), node)

    def _count_fills(self, at_s: int, state: FaultState, views: _Views) -> None:
        self._purges += self.faults.purges(at_s)
        segment = int(at_s / self.scenario.audience.segment_s)
        if segment == self._segment:
            return
        self._segment = segment
        zone = segment // _POPULARITY_EVERY % len(self.fleet.zones)
        nodes = self.fleet.nodes_in(zone)
        if len(nodes) and segment % _POPULARITY_EVERY == 0:
            tops = self.fills.top_segments(self.viewers.watching, at_s)
            side = int(state.known_sides[zone])
            loads = views.loads._replace(tops=tops, tops_at_s=float(at_s))
            known = self.loads.nodes(state, side, loads)
            self.fills.update_popularity(self.loads.view(state, known, int(nodes[0])), at_s)
        emptied = self._empty_caches, self._purges
        watching = self.viewers.watching
        self.recorder.add_fills(
            self.fills.count(watching, at_s, state, lambda node: self._view_in_parts(views, node), emptied)
        )
        self._empty_caches, self._purges = [], 0.0

    def _record(self, at_s: int, state: FaultState, streams: Floats, flow: Flow) -> None:
        viewers = self.viewers
        second = SecondFigures(
            at_s=at_s,
            wanted=self._curve.viewers(at_s),
            streams=streams,
            levels=self.degradation.levels,
            forced_levels=self.degradation.forced_levels(at_s),
            available=state.up & ~state.draining,
            waiting=float(viewers.new.sum() + viewers.displaced.sum()),
            stale=float(streams[~state.origin_up[self.fleet.zone]].sum()),
            delivered=self.faults.delivered(at_s, self.viewers.population.isp_shares),
            growth=self._curve.growth_per_min(at_s),
            login_calls=self._login_calls(at_s, flow.arrived + flow.retried),
            at_cdn=float(viewers.at_cdn.sum()),
        )
        self.recorder.add_second(second, flow)

    def _login_calls(self, at_s: int, arriving: float) -> float:
        """One for each viewer who arrives, and more after a push notice."""
        calls = _LOGIN_CALLS * arriving
        for one in self._push_notices:
            since_s = at_s - one.at_s
            if 0 <= since_s < one.rise_s + one.for_s:
                usual = self.recorder.mean_before("login_rps", one.at_s)
                calls = max(calls, usual * (1 + (one.burst - 1) * min(1.0, since_s / one.rise_s)))
        return calls


class _Views:
    """What nodes know in one second, calculated once for each side of a partition."""

    def __init__(self, history: LoadHistory, state: FaultState, age_s: float) -> None:
        self.state = state
        self.loads = history.known_loads(age_s)
        self._history = history
        self._nodes: dict[tuple[int, int | None], tuple[NodeView, ...]] = {}

    def nodes_for(self, side: int, zone: int | None = None) -> tuple[NodeView, ...]:
        """The nodes of a zone, or all, as those on one side know them."""
        key = (side, zone)
        if key not in self._nodes:
            self._nodes[key] = self._history.nodes(self.state, side, self.loads, zone)
        return self._nodes[key]


def _scale(setting: Setting) -> Scenario:
    """In a short run, the number of viewers fits the smaller fleet; a complete run keeps it for any fleet."""
    scenario = setting.scenario
    audience = limit_bitrates(scenario.audience)
    if setting.short:
        audience = replace(audience, peak=audience.peak * (setting.nodes / node_count(scenario)))
    return replace(scenario, audience=audience)
