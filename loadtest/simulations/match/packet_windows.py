"""Simulations of single datagrams around events and faults, which measure how old the loads are that nodes know then.

Each is a small world of its own: the nodes know each other, every load changes ten times a second, and then the fault
begins or ends. The measured age is used for these seconds of the match.
"""

import multiprocessing
import os
import random
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ProcessPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass

from edge.config import GossipConfig
from edge.demo.cities import CITIES, City
from edge.model import Status
from loadtest.load.nodes.program import exit_with_parent
from loadtest.load.scenario.audience import cities_of
from loadtest.load.scenario.faults import IspLoss, NodeKill, Partition
from loadtest.load.scenario.schema import Scenario
from loadtest.simulations.gossip.cities import places
from loadtest.simulations.gossip.event_spread import EventArrivals
from loadtest.simulations.gossip.measure import ChangingLoads, joined_cluster, percentile
from loadtest.simulations.gossip.network import LinkQuality
from loadtest.simulations.gossip.viewers import TICK_S
from loadtest.simulations.gossip.world import World

BEFORE_S, LENGTH_S = 2, 20  # seconds of the match: before the event, and in all
_NODES_MAX = 300
_KINDS = frozenset({"toss", "star-walks-in", "wicket", "push-notice", "cut", "isp-loss", "node-kill"})
_SETTLE_S, _MEASURE_S = 1.5, 3.0  # virtual time; ages are steady after one second
_PARTITION_S = (
    3.0  # before its end is simulated; its length matters little (`loadtest.simulations.gossip.partition`)
)
_STEP_S, _SAMPLES = 0.05, 40
_CHANGES_PER_S = 10.0
_TIMEOUT_S = 1800.0  # of one simulation; the largest takes a minute on a quiet machine


@dataclass(frozen=True, slots=True)
class Window:
    """What is simulated."""

    at_s: float
    what: str  # kind of the event or fault, or "heal" for the end of a partition
    nodes: int
    seed: int
    zones: tuple[str, ...] = ()  # that are cut off, or lose a node
    losses: tuple[tuple[str, float], ...] = ()  # by provider
    cities: tuple[City, ...] = CITIES


@dataclass(frozen=True, slots=True)
class WindowFigures:
    """What was measured; the names are those in reports."""

    view_age_s: float  # 95th percentile, of loads of nodes that can be reached
    view_age_p99_s: float
    event_95_s: float  # until 95% of the reachable nodes have an urgent event
    event_all_s: float
    seen_s: float | None  # until all nodes know of the fault or its end; None: there is none, or not all do
    reached: int = 0  # nodes that can be reached from the event's creator, with itself
    loss: float = 0.0
    heard_s: tuple[float, ...] = ()  # when the first, second … of them had the event


def choose_windows(scenario: Scenario, nodes: int, seed: int) -> tuple[Window, ...]:
    """One for each event and fault that matters to gossip, except those within 20 s after the last.

    A fault that hits no node does not matter, nor does a partition with all nodes on one side.
    """
    dates: list[tuple[float, str, object]] = []
    for one in (*scenario.event, *scenario.fault):
        if (kind := str(one.__struct_config__.tag)) in _KINDS:
            dates.append((one.at_s, kind, one))
        if isinstance(one, Partition):
            dates.append((one.at_s + one.for_s, "heal", one))
    windows: list[Window] = []
    nodes, cities = min(nodes, _NODES_MAX), cities_of(scenario.audience)
    used = dict.fromkeys(one.city for one in places(nodes, cities))
    for at_s, what, cause in sorted(dates, key=lambda one: one[:2]):
        if at_s >= scenario.for_s or (windows and at_s - windows[-1].at_s < LENGTH_S):
            continue
        zones: tuple[str, ...] = ()
        if isinstance(cause, Partition | NodeKill):
            zones = cause.zones if isinstance(cause, Partition) else (cause.zone,)
        losses = tuple(sorted(cause.losses.items())) if isinstance(cause, IspLoss) else ()
        hit = sum(zone in zones for zone in used)
        if nodes > 2 and (not zones or (hit and (hit < len(used) or what == "node-kill"))):
            windows.append(Window(at_s, what, nodes, seed + int(at_s), zones, losses, cities))
    return tuple(windows)


@contextmanager
def simulate_in_background(windows: Sequence[Window]) -> Iterator[Callable[[Window], WindowFigures]]:
    """Simulate windows in as many processes as there are cores; gives a function that waits for the figures of one."""
    if not windows:
        yield measure_window
        return
    workers = min(len(windows), os.cpu_count() or 1)
    context = multiprocessing.get_context("spawn")
    executor = ProcessPoolExecutor(workers, context, initializer=exit_with_parent)
    try:
        results = {one: executor.submit(measure_window, one) for one in windows}
        yield lambda window: results[window].result(_TIMEOUT_S)
    finally:
        executor.shutdown(wait=True, cancel_futures=True)


def measure_window(window: Window) -> WindowFigures:
    """Simulate one window; the result depends only on the window."""
    world = joined_cluster(
        window.nodes, GossipConfig(tick_min_s=TICK_S), seed=window.seed, cities=window.cities
    )
    ChangingLoads(world, _CHANGES_PER_S)
    arrivals, rng = EventArrivals(world), random.Random(f"{window.seed}:window:{window.at_s}")
    world.run(_SETTLE_S)
    is_known = _cause_fault(world, window)
    creator = min(world.running(), key=lambda host: host.place.city in window.zones)
    arrivals.create(creator.name)
    ages, start, seen_s = list[float](), world.now, None
    for _ in range(round(_MEASURE_S / _STEP_S)):
        world.run(_STEP_S)
        if is_known and seen_s is None and is_known():
            seen_s = round(world.now - start, 4)
        ages += _sample_ages(world, window, rng)
    delays = [round(one, 4) for one in arrivals.delays(0)]
    reached = sum(window.what != "cut" or one.place.city not in window.zones for one in world.running())
    return WindowFigures(
        view_age_s=round(percentile(ages, 0.95), 4),
        view_age_p99_s=round(percentile(ages, 0.99), 4),
        event_95_s=percentile(delays, 0.95),
        event_all_s=delays[-1],
        seen_s=seen_s,
        reached=reached,
        loss=round(world.network.quality.loss, 4),
        heard_s=tuple(delays),
    )


def _cause_fault(world: World, window: Window) -> Callable[[], bool] | None:
    """Begin or end the fault; gives a function that says whether all nodes know of it."""
    if window.what in ("cut", "heal"):
        inside = {host.address: host.place.city in window.zones for host in world.hosts.values()}
        world.network.blocked = lambda source, target: inside[source] != inside[target]
        if window.what == "cut":
            return lambda: all(one.node and one.node.view().partition for one in world.running())
        world.run(_PARTITION_S)
        world.network.blocked = lambda _source, _target: False
        return lambda: not any(one.node and one.node.view().partition for one in world.running())
    if window.losses:
        losses = dict(window.losses)
        by_host = [losses.get(host.place.isp, 0.0) for host in world.hosts.values()]
        delivered = 1 - sum(by_host) / len(by_host)
        world.network.quality = LinkQuality(loss=1 - delivered**2)  # lost at either end
    if window.what == "node-kill":
        name = next(host.name for host in world.hosts.values() if host.place.city in window.zones)
        world.crash(name)
        return lambda: all(
            one.node and one.node.status_of(name) is not Status.ALIVE for one in world.running()
        )
    return None


def _sample_ages(world: World, window: Window, rng: random.Random) -> Iterator[float]:
    """Ages of some loads that nodes know of others, if these can be reached."""
    hosts = world.running()
    for _ in range(_SAMPLES):
        observer, subject = rng.sample(hosts, 2)
        apart = (observer.place.city in window.zones) != (subject.place.city in window.zones)
        if window.what == "cut" and apart:
            continue
        if observer.node and (load := observer.node.load_of(subject.name)):
            yield world.now - load.kbps / 1000
