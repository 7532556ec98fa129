"""How fast a purge reaches all nodes, and how soon its node knows that (`gossip.purge`)."""

import random
from dataclasses import dataclass

from edge.gossip.purges import Order
from edge.model import HARD, Load
from edge.state.orders.purges import SavedPurges
from loadtest.simulations.gossip.measure import percentile
from loadtest.simulations.gossip.network import LinkQuality
from loadtest.simulations.gossip.world import Host, World

_LOAD = Load(streams=100, kbps=100_000, rps=100, capacity=1000, health=100, lag_ms=1)
_TIMEOUT_S = 20.0
_REPORT_S = 0.5


@dataclass(frozen=True, slots=True)
class PurgeSpread:
    """Medians over several purges; infinite if one is not confirmed in time."""

    to_all_s: float
    confirmed_s: float  # until the node that accepted it knows that all have applied it


def measure_purge_spread(nodes: int, purges: int, *, loss: float) -> PurgeSpread:
    """Purge at random nodes, one after the other, in a cluster whose loads do not change."""
    world, rng = World(1), random.Random("purges")
    world.network.quality = LinkQuality(loss=loss)
    world.add_hosts(nodes)
    world.start_all()
    for host in world.hosts.values():
        assert host.node
        host.node.start_purges(SavedPurges([], [], 0), world.now, catch_up=False, had_peers=False)
    _report_loads(world)
    world.run(1.0)
    times = [_purge(world, rng.choice(world.running())) for _ in range(purges)]
    if None in times:
        return PurgeSpread(float("inf"), float("inf"))
    return PurgeSpread(*(percentile([one[index] for one in times if one], 0.5) for index in range(2)))


def _report_loads(world: World) -> None:
    for host in world.running():
        world.update_load(host, _LOAD)
    world.clock.call_at(world.now + _REPORT_S, lambda: _report_loads(world))


def _purge(world: World, origin: Host) -> tuple[float, float] | None:
    """Return the seconds until all nodes have a new purge, and until its node knows that."""
    node, started_at, arrivals = origin.node, world.now, list[float]()
    assert node

    def apply(host: Host) -> None:
        if host.node and (entries := host.node.purges.take(1)):
            arrivals.append(world.now - started_at)
            host.node.purges.confirm(entries[0], world.now)
            world.flush(host)

    world.after_step = apply
    [entry] = node.purges.create([Order(f"url:/{started_at}", HARD)], world.now)
    world.flush(origin)
    confirmed_s = world.run_until(
        lambda: len(node.purge_reached(entry)[0]) == len(world.hosts), _TIMEOUT_S, 0.05
    )
    return None if confirmed_s is None else (arrivals[-1], confirmed_s)
