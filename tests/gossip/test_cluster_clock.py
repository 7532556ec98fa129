"""A wrong clock harms at most its own node, which says so, and recovers when the clock is corrected."""

import pytest

from edge.model import Address, EventKind
from virtual_network import GENERATION, Network, member

SEED = Address("10.0.0.1", 7700)
ERRORS_S = [-30 * 86_400.0, -300.0, 300.0, 30 * 86_400.0]


def cluster(*errors_s):
    network = Network()
    for number, error_s in enumerate(errors_s, 1):
        network.start(member(str(number)), SEED, ahead_s=GENERATION + error_s)
    network.run(10)
    return network


def create(network, at):
    return network.nodes[at].create_event(EventKind.OVERRIDE, f"by/{at}", "", 120, network.now)


def all_have(network, count):
    return all(len(node.durables()) == count for node in network.nodes.values())


@pytest.mark.parametrize("error_s", ERRORS_S)
def test_node_with_a_wrong_clock_uses_the_time_of_the_majority_and_says_so(error_s):
    network = cluster(0, 0, error_s)
    dates = [create(network, at).created_s for at in network.nodes]
    assert dates == pytest.approx(3 * [GENERATION + network.now], abs=1)
    network.run_until(lambda: all_have(network, 3), within_s=1)
    [text] = [event.text for event in iter(network.nodes["3"].next_event, None) if event.kind == "clock"]
    assert f"{abs(error_s):.0f} s {'ahead of' if error_s > 0 else 'behind'}" in text
    network.nodes["3"].set_wall_offset(GENERATION, network.now)
    assert network.event_kinds("3") == ["clock-ok"]


@pytest.mark.parametrize("error_s", ERRORS_S)
def test_step_of_one_of_two_clocks_changes_nothing(error_s):
    network = cluster(0, 0)
    network.nodes["2"].set_wall_offset(GENERATION + error_s, network.now)
    network.run(10)
    for at in network.nodes:
        create(network, at)
    network.run_until(lambda: all_have(network, 2), within_s=1)


@pytest.mark.parametrize("error_s", ERRORS_S)
def test_one_of_two_nodes_that_started_with_a_wrong_clock_recovers(error_s):
    network = cluster(0, error_s)
    right = create(network, "1")
    create(network, "2")
    network.run(5)
    assert right in network.nodes["1"].durables()
    network.nodes["2"].set_wall_offset(GENERATION, network.now)
    network.run_until(lambda: all_have(network, 2))


@pytest.mark.parametrize("error_s", ERRORS_S)
def test_stored_event_outlives_a_start_with_a_wrong_clock(error_s):
    event = create(cluster(0), "1")
    network = cluster(error_s)
    node = network.nodes["1"]
    node.restore_events([event], network.now)
    network.run(5)
    assert (node.durables(), node.saved_events()) == ([], [event])
    node.set_wall_offset(GENERATION, network.now)
    assert node.durables() == [event]
