"""A large cluster in many regions: ages of loads and sums, traffic and cost, and a region that is cut off."""

import gc
import random
from collections.abc import Callable
from dataclasses import dataclass

from edge.config import GossipConfig
from edge.model import REPORT_STEPS_PER_S, Status, first_version
from edge.state.reports import Report
from loadtest.simulations.gossip.cities import Place
from loadtest.simulations.gossip.internals import core_of, sums_of
from loadtest.simulations.gossip.measure import ChangingLoads, SentRate, load_at, measure_sent, percentile
from loadtest.simulations.gossip.node_cpu import NodeCpu, measure_node_cpu, record_calls
from loadtest.simulations.gossip.world import EPOCH_S, Host, World

_ZONES, _PROVIDERS = 3, 4  # of each region
_SETTLE_S, _MEASURE_S = 2.5, 1.0
_SETTLE_CUT_S = 0.75  # a region that is cut off needs no sums
_RECORDED_NODES = 10
_SAMPLES = 100  # every 50 ms
_CHANGES_PER_S = 10.0
_PARTITION_S = 0.2
_TIMEOUT_S = 20.0
_CUT_OFF = "region-0"


@dataclass(frozen=True, slots=True)
class RegionFigures:
    """What nodes know of their own region and of others, and what that costs."""

    own_p95_s: float  # age of the load of another node in the same region
    sums_p95_s: float  # age of the sums of another region
    sent: SentRate
    cpu: NodeCpu


def place_in(regions: int) -> Callable[[int], Place]:
    """Return a function that spreads numbered hosts over regions in a country of 2,000 km."""

    def place(number: int) -> Place:
        region, in_region = number % regions, number // regions
        zone = in_region % _ZONES
        lat = 10 + 18 * (region * 7 % regions) / regions
        lon = 72 + 16 * (region * 13 % regions) / regions + 0.3 * zone
        return Place(
            f"zone-{region}-{zone}", lat, lon, f"provider-{in_region % _PROVIDERS}", f"region-{region}"
        )

    return place


def measure_regions(nodes: int, regions: int, tick_s: float = 0.1) -> RegionFigures:
    """Measure a cluster whose loads all change ten times a second."""
    world = _new_cluster(nodes, regions, tick_s)
    recorded = record_calls(list(world.hosts.values())[:: nodes // _RECORDED_NODES])
    gc.freeze()  # otherwise all member tables would be searched for garbage again and again
    ChangingLoads(world, _CHANGES_PER_S)
    world.run(_SETTLE_S)
    ages = _Ages(world)
    sent = measure_sent(world, _MEASURE_S, ages.sample)
    gc.unfreeze()
    cpu = measure_node_cpu(recorded, _new_cluster(nodes, regions, tick_s), _SETTLE_S)
    return RegionFigures(percentile(ages.own, 0.95), percentile(ages.sums, 0.95), sent, cpu)


def measure_cut_off(nodes: int, regions: int, tick_s: float = 0.1) -> tuple[float, float]:
    """Cut off one region of such a cluster for a moment.

    Returns the seconds until all nodes report that, and from its return until none does and each considers all alive.
    Raises TimeoutError if one of them takes more than 20 s.
    """
    world = _new_cluster(nodes, regions, tick_s)
    gc.freeze()
    ChangingLoads(world, _CHANGES_PER_S)
    world.run(_SETTLE_CUT_S)
    hosts = list(world.hosts.values())
    inside = {host.address for host in hosts if host.place.region == _CUT_OFF}
    world.network.blocked = lambda source, target: (source in inside) != (target in inside)
    detected_s = world.run_until(
        lambda: all(core_of(host.node).interval.partitioned for host in hosts if host.node), _TIMEOUT_S, 0.05
    )
    world.run(_PARTITION_S)
    world.network.blocked = lambda _source, _target: False
    closed_s = world.run_until(lambda: _all_joined(hosts), _TIMEOUT_S, 0.05)
    gc.unfreeze()
    if detected_s is None or closed_s is None:
        raise TimeoutError(f"the partition was not detected or not closed within {_TIMEOUT_S:.0f} s")
    return detected_s, closed_s


def _new_cluster(nodes: int, regions: int, tick_s: float) -> World:
    world = World(1, GossipConfig(tick_min_s=tick_s))
    world.add_hosts(nodes, place_in(regions))
    world.start_all()
    _settle(world)
    return world


def _settle(world: World) -> None:
    """Let every node know the regions and an old load of every other node, as in a cluster that runs for minutes.

    Otherwise each first load would be forwarded to all regions.
    """
    rng = random.Random("old loads")
    nodes = [host.node for host in world.hosts.values() if host.node]
    reports = {
        node.member.name: Report(first_version(node.member.incarnation), load_at(0.0, rng), 0.0)
        for node in nodes
    }
    for node in nodes:
        core = core_of(node)
        core.regions.update()
        for name, report in reports.items():
            if name != core.name:
                core.loads.put(name, report)


class _Ages:
    """Samples of what random nodes know."""

    def __init__(self, world: World) -> None:
        self.own: list[float] = []
        self.sums: list[float] = []
        self._world = world
        self._rng = random.Random("regions")
        self._hosts = list(world.hosts.values())
        self._by_region: dict[str, list[Host]] = {}
        for host in self._hosts:
            self._by_region.setdefault(host.place.region, []).append(host)

    def sample(self) -> None:
        now, rng = self._world.now, self._rng
        for _ in range(_SAMPLES):
            observer = rng.choice(self._hosts)
            near = rng.choice(self._by_region[observer.place.region])
            assert observer.node
            if near is not observer and (load := observer.node.load_of(near.name)):
                self.own.append(now - load.kbps / 1000)
            region = rng.choice(list(self._by_region))
            reporter = core_of(observer.node).regions.reporters.get(region, "")
            if region != observer.place.region:
                report = sums_of(observer.node).get(reporter)
                created_s = report.version / REPORT_STEPS_PER_S - EPOCH_S if report else 0.0
                self.sums.append(now - created_s)


def _all_joined(hosts: list[Host]) -> bool:
    cores = [core_of(host.node) for host in hosts if host.node]
    return all(
        not core.interval.partitioned and core.members.count(Status.ALIVE) == len(hosts) for core in cores
    )
