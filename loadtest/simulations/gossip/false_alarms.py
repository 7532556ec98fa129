"""Nodes that are declared unreachable although they are there."""

from typing import NamedTuple

from edge.model import GossipEvent, Status
from loadtest.simulations.gossip.measure import joined_cluster
from loadtest.simulations.gossip.world import Host, World

_STEP_S = 0.5
_PAUSE_S, _PAUSE_EVERY_S = 5.0, 30.0
_OBSERVERS = 5


class FalseAlarms(NamedTuple):
    """What was seen in a run without a crash."""

    unreachable: int  # running members that at least one node declared unreachable
    suspected_share: float  # the largest share of all members that one node suspected at a time


def with_loss(nodes: int, loss: float, seconds: float) -> FalseAlarms:
    """Count false alarms while this share of all datagrams is lost."""
    return _count(joined_cluster(nodes, loss=loss), seconds)


def with_pauses(nodes: int, seconds: float) -> FalseAlarms:
    """Count false alarms about the others while one node stops for 5 s in every 30 s."""
    world = joined_cluster(nodes)
    name = f"edge-{nodes // 2}"
    at = _PAUSE_EVERY_S
    while at < seconds:
        world.clock.call_at(at, lambda: world.pause(name))
        world.clock.call_at(at + _PAUSE_S, lambda: world.resume(name))
        at += _PAUSE_EVERY_S
    return _count(world, seconds, ignored=name)


def _count(world: World, seconds: float, ignored: str = "") -> FalseAlarms:
    unreachable, suspected_share = dict[str, None](), 0.0
    names = [name for name in world.hosts if name != ignored]

    def on_event(_host: Host, event: GossipEvent) -> None:
        if event.kind == "unreachable" and event.node != ignored:
            unreachable[event.node] = None

    world.on_event = on_event
    observers = list(world.hosts.values())[:_OBSERVERS]
    for _ in range(round(seconds / _STEP_S)):
        world.run(_STEP_S)
        for host in observers:
            if host.node:
                statuses = [host.node.status_of(name) for name in names]
                suspected_share = max(suspected_share, statuses.count(Status.SUSPECT) / len(names))
    return FalseAlarms(len(unreachable), suspected_share)
