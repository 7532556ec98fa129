"""A node that stops to accept viewers is known at once; other loads wait for the next gossip round."""

import pytest

from edge.model import Load
from virtual_network import Network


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
def test_only_the_start_of_draining_is_urgent(network):
    normal_s = spread_s(network, load(2))
    draining_s = spread_s(network, load(2, health=0))
    assert draining_s < min(0.15, normal_s / 2)
    network.run(2)
    assert spread_s(network, load(3, health=0)) > draining_s
    network.run(2)
    assert spread_s(network, load(3)) > draining_s
