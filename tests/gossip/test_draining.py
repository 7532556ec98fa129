"""It is known at once whether a node accepts viewers; other loads wait for the next gossip round."""

from collections import Counter

import pytest

from edge.model import Load, Status
from virtual_network import GENERATION, Network, member


def load(viewers, health=100):
    return Load(viewers, 0, 0, 1000, health, 0)


@pytest.fixture
def network():
    network = Network()
    network.start_cluster(30)
    for node in network.nodes.values():
        node.update_load(load(1), network.now)
    network.run(3)
    return network


def spread_s(network, report):
    """Seconds until all nodes know a new load of node 1."""
    network.nodes["1"].update_load(report, network.now)
    return network.run_until(
        lambda: all(node.load_of("1") == report for node in network.nodes.values()), within_s=5
    )


@pytest.mark.sim
def test_only_a_change_of_readiness_is_urgent(network):
    normal_s = spread_s(network, load(2))
    draining_s = spread_s(network, load(2, health=0))
    assert draining_s < min(0.15, normal_s / 2)
    network.run(2)
    assert spread_s(network, load(3, health=0)) > draining_s
    network.run(2)
    assert spread_s(network, load(3)) < min(0.15, normal_s / 2)
    network.run(2)
    assert spread_s(network, load(4)) > draining_s


@pytest.mark.sim
@pytest.mark.parametrize(("name", "seeds"), [("2", 1), ("2", 8), ("31", 1)])
def test_a_starting_node_is_known_together_with_its_load(network, name, seeds):
    """Otherwise others would take it for ready, and send it viewers."""
    if name in network.nodes:
        network.nodes[name].update_load(load(0, health=0), network.now)
        network.run(1)
        network.nodes[name].leave(network.now)
        network.run(1)
        network.crash(name)
    others = list(network.nodes.values())
    node = network.start(member(name, GENERATION + 10), *(one.member.address for one in others[:seeds]))
    node.update_load(load(0, health=0), network.now)
    without_load_ms = Counter()
    for _ in range(200):
        network.run(0.005)
        for one in others:
            seen = one.view().node(name)
            without_load_ms[one.member.name] += 5 * bool(seen and seen.alive and not seen.load)
    assert network.all_see(name, Status.ALIVE)
    assert max(without_load_ms.values()) <= 10, "two hops"
