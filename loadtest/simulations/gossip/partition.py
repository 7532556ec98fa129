"""How soon all nodes notice a network partition, and how soon all is as before after it (`gossip.partition`)."""

from collections.abc import Callable
from dataclasses import dataclass

from edge.config import GossipConfig
from edge.model import EventKind
from loadtest.simulations.gossip.internals import core_of, log_of
from loadtest.simulations.gossip.measure import ChangingLoads, joined_cluster
from loadtest.simulations.gossip.world import Host, World

_STEP_S = 0.02
_TIMEOUT_S = 30.0
_LOADS_CHANGE_S = 0.5  # before the partition begins and ends; no figure depends on loads in between
_EVENT_TTL_S = 86_400


@dataclass(frozen=True, slots=True)
class PartitionFigures:
    """Seconds from the beginning of a partition, and from its end."""

    detected_s: float  # until all nodes report it
    closed_s: float  # after its end, until no node reports it and each considers all alive
    equal_s: float  # after its end, until the tables of members and events are equal, too
    wrongly_suspected: int  # nodes that a node of their own side did not consider alive at its end


def two_sides(world: World) -> dict[str, bool]:
    """Whether each host is on the second of two sides of about equal size; a zone is never divided."""
    zones: dict[str, list[Host]] = {}
    for host in world.hosts.values():
        zones.setdefault(host.place.city, []).append(host)
    sizes, on_second = [0, 0], dict[str, bool]()
    for hosts in sorted(zones.values(), key=lambda each: (-len(each), each[0].name)):
        second = sizes[1] < sizes[0]
        sizes[second] += len(hosts)
        on_second.update({host.name: second for host in hosts})
    return on_second


def measure_partition(nodes: int, partition_s: float, seed: int = 1) -> PartitionFigures:
    """Divide a busy cluster for some time, in which both sides accept an event.

    Raises TimeoutError if the partition is not detected, or the sides do not join again, within 30 s.
    """
    world = joined_cluster(nodes, GossipConfig(tick_min_s=0.1), seed=seed)
    loads = ChangingLoads(world, 10)
    world.run(_LOADS_CHANGE_S)
    side = two_sides(world)
    side_at = {host.address: side[host.name] for host in world.hosts.values()}
    world.network.blocked = lambda source, target: side_at[source] != side_at[target]
    begin = world.now
    detected_s = _wait(world, lambda: all(one.node and one.node.view().partition for one in world.running()))
    for second in (False, True):
        host = next(host for host in world.hosts.values() if side[host.name] == second)
        assert host.node
        host.node.create_event(EventKind.PURGE, f"/{second}", "", _EVENT_TTL_S, host.local_time(world.now))
        world.flush(host)
    loads.on = False
    world.run(max(0.0, begin + partition_s - _LOADS_CHANGE_S - world.now))
    loads.on = True
    world.run(begin + partition_s - world.now)
    wrongly_suspected = sum(
        not one.alive and side[one.name] == side[host.name]
        for host in world.running()
        if host.node
        for one in host.node.view().nodes
    )
    world.network.blocked = lambda _source, _target: False
    end = world.now
    closed_s = _wait(world, lambda: _closed(world))
    _wait(world, lambda: _equal(world))
    return PartitionFigures(detected_s, closed_s, world.now - end, wrongly_suspected)


def _wait(world: World, condition: Callable[[], bool]) -> float:
    seconds = world.run_until(condition, _TIMEOUT_S, _STEP_S)
    if seconds is None:
        raise TimeoutError(f"the partition was not detected or not closed within {_TIMEOUT_S:.0f} s")
    return seconds


def _closed(world: World) -> bool:
    views = [host.node.view() for host in world.running() if host.node]
    return all(not view.partition and len(view.alive) == len(views) for view in views)


def _equal(world: World) -> bool:
    nodes = [host.node for host in world.running() if host.node]
    return len({(core_of(node).members.root, log_of(node).digest) for node in nodes}) == 1 and _closed(world)
