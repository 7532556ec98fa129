"""Gossip measured in virtual time: age of load reports, traffic, and detection of crashes.

All figures are exact for a seed. The nodes are in the cities of the latency model and know each other from the start.
"""

import random
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from edge.config import GossipConfig
from edge.demo.cities import CITIES, City
from edge.model import Load, Status
from loadtest.simulations.gossip.cities import Place, places
from loadtest.simulations.gossip.network import LinkQuality
from loadtest.simulations.gossip.world import Host, World

SETTLE_S, _SETTLE_TICKS = 2.0, 10  # after both, traffic is steady
_STEP_S = 0.05
_CAPACITY = 250_000
_AGE_SAMPLES = 4000
_CRASHES_AT_A_TIME = 5


def percentile(values: Sequence[float], share: float) -> float:
    """The value below which this share of all lies (nearest rank)."""
    ordered = sorted(values)
    return ordered[min(len(ordered) - 1, int(len(ordered) * share))]


def joined_cluster(
    nodes: int,
    config: GossipConfig | None = None,
    *,
    seed: int = 1,
    loss: float = 0.0,
    place: Place | None = None,
    cities: Sequence[City] = CITIES,
) -> World:
    """A cluster whose members know each other, spread over the cities unless all are in one `place`."""
    world = World(seed, config)
    world.network.quality = LinkQuality(loss=loss)
    world.add_hosts(nodes, ([place] * nodes if place else places(nodes, cities)).__getitem__)
    world.start_all()
    return world


def load_at(now: float, rng: random.Random) -> Load:
    """The load of a busy node; `kbps` is the millisecond of the change, so that its age can be measured."""
    return Load(
        streams=rng.randrange(190_000, 200_000),
        kbps=int(now * 1000),
        rps=1000 * rng.randrange(90, 100),
        capacity=_CAPACITY,
        health=100,
        lag_ms=1,
    )


class ChangingLoads:
    """Changes the load of every node `changes_per_s` times a second while `on` is true."""

    def __init__(self, world: World, changes_per_s: float) -> None:
        self.on = True
        self._world = world
        self._period_s = 1 / changes_per_s
        self._rng = random.Random(f"{world.seed}:load")
        hosts = list(world.hosts.values())
        for index, host in enumerate(hosts):
            self._schedule(host, world.now + self._period_s * index / len(hosts))

    def _schedule(self, host: Host, when: float) -> None:
        self._world.clock.call_at(when, lambda: self._change(host, when))

    def _change(self, host: Host, when: float) -> None:
        if self.on:
            self._world.update_load(host, load_at(when, self._rng))
        self._schedule(host, when + self._period_s)


@dataclass(frozen=True, slots=True)
class SentRate:
    """What one node sent in a second, on average."""

    bytes: float
    datagrams: float


def measure_sent(world: World, seconds: float, on_step: Callable[[], None] = lambda: None) -> SentRate:
    """Let time pass, calling `on_step` every 50 ms, and measure what is sent meanwhile."""

    def totals() -> tuple[int, int]:
        sent = list(world.network.sent.values())
        return sum(one.bytes for one in sent), sum(one.datagrams for one in sent)

    before = totals()
    for _ in range(round(seconds / _STEP_S)):
        world.run(_STEP_S)
        on_step()
    after = totals()
    node_seconds = len(world.hosts) * seconds
    return SentRate((after[0] - before[0]) / node_seconds, (after[1] - before[1]) / node_seconds)


@dataclass(frozen=True, slots=True)
class LoadAge:
    """Age of the load that a random node knows of a random other one, and the traffic that it takes."""

    p95_s: float
    p99_s: float
    sent: SentRate


def measure_load_age(
    nodes: int, tick_s: float, seconds: float = 3.0, changes_per_s: float = 10, *, place: Place | None = None
) -> LoadAge:
    """Measure ages while the load of every node changes."""
    world = joined_cluster(nodes, GossipConfig(tick_min_s=tick_s), place=place)
    ChangingLoads(world, changes_per_s)
    world.run(max(SETTLE_S, _SETTLE_TICKS * tick_s))
    rng = random.Random("ages")
    hosts, ages = list(world.hosts.values()), list[float]()
    steps = round(seconds / _STEP_S)

    def sample() -> None:
        for _ in range(_AGE_SAMPLES // steps):
            observer, subject = rng.sample(hosts, 2)
            if observer.node and (load := observer.node.load_of(subject.name)):
                ages.append(world.now - load.kbps / 1000)

    sent = measure_sent(world, seconds, sample)
    return LoadAge(percentile(ages, 0.95), percentile(ages, 0.99), sent)


def measure_quiet(nodes: int, seconds: float = 30.0) -> SentRate:
    """What a cluster sends in which nothing changes."""
    world = joined_cluster(nodes)
    for host in world.hosts.values():
        world.update_load(host, Load(0, 0, 0, _CAPACITY, 100, 0))
    world.run(SETTLE_S + 10)
    return measure_sent(world, seconds)


@dataclass(slots=True)
class CrashDetection:
    """Seconds from each crash until no node considers it alive, and until all consider it unreachable."""

    not_alive_s: list[float]
    unreachable_s: list[float]


def measure_crashes(nodes: int, count: int, changes_per_s: float) -> CrashDetection:
    """Crash up to five nodes within a second, start them again, and repeat that `count` crashes in all."""
    world = joined_cluster(nodes, GossipConfig(tick_min_s=0.1))
    if changes_per_s:
        ChangingLoads(world, changes_per_s)
    rng = random.Random("crashes")
    measured = CrashDetection([], [])
    at_a_time = max(1, min(_CRASHES_AT_A_TIME, nodes // 20))  # a larger share would count as a partition
    while len(measured.not_alive_s) < count:
        world.run(SETTLE_S + rng.random())
        crashes = {name: world.now + rng.random() for name in rng.sample(list(world.hosts), at_a_time)}
        for name, when in crashes.items():
            world.clock.call_at(when, lambda name=name: world.crash(name))  # type: ignore[misc]
        _wait_until_detected(world, crashes, measured)
        for name in crashes:
            world.start(name, [host.address for host in world.running()[:3]])
    return CrashDetection(measured.not_alive_s[:count], measured.unreachable_s[:count])


def _wait_until_detected(world: World, crashes: dict[str, float], measured: CrashDetection) -> None:
    not_alive, unreachable = dict[str, float](), dict[str, float]()

    def all_detected() -> bool:
        for name, when in crashes.items():
            if name in unreachable or world.now < when:
                continue
            statuses = {host.node.status_of(name) for host in world.running() if host.node}
            if Status.ALIVE not in statuses:
                not_alive.setdefault(name, world.now - when)
            if name in not_alive and statuses == {Status.UNREACHABLE}:
                unreachable[name] = world.now - when
        return len(unreachable) == len(crashes)

    assert world.run_until(all_detected, 30) is not None
    measured.not_alive_s += not_alive.values()
    measured.unreachable_s += unreachable.values()
