"""The cost of signed member records (`gossip.signed`), when many nodes join at once and in steady operation."""

from collections.abc import Iterator

from edge.config import GossipConfig
from edge.gossip.trust.signatures import Mode
from loadtest.checks.bench.gossip_cost import NODES, measure_gossip_cpu
from loadtest.checks.bench.rows import Row, rows_about
from loadtest.simulations.gossip.identities import all_sign
from loadtest.simulations.gossip.world import World

_SEEDS = 3
_TIMEOUT_S, _STEP_S = 30.0, 0.1


def signed_records() -> Iterator[Row]:
    """`gossip.signed`."""
    yield from rows_about(
        f"N={NODES} join at once, sim",
        "gossip.signed.storm",
        ("joined", "time until all nodes know all, signed", _mass_join_s("verify"), "s"),
        ("before", "time until all nodes know all, unsigned", _mass_join_s("off"), "s"),
    )
    before, after = (measure_gossip_cpu(all_sign(mode)).percent for mode in ("off", "verify"))
    text = f"processor time of a node, N={NODES}, all loads changing 10 times a second"
    yield Row("gossip.signed.share.more", f"{text}: increase by signing", 100 * (after / before - 1), "%", 5)


def _mass_join_s(mode: Mode) -> float:
    world = World(1, GossipConfig())
    world.signing = all_sign(mode)
    world.add_hosts(NODES)
    seeds = [host.address for host in list(world.hosts.values())[:_SEEDS]]
    for name in world.hosts:
        world.start(name, seeds)
    nodes = [host.node for host in world.hosts.values() if host.node]
    joined_s = world.run_until(
        lambda: all(len(one.view().alive) == NODES for one in nodes), _TIMEOUT_S, _STEP_S
    )
    assert joined_s is not None
    return joined_s
