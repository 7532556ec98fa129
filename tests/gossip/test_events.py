"""Durable events on the virtual network: broadcast, kept for absent nodes, acknowledged."""

import pytest

from edge.config import GossipConfig
from edge.gossip.events import EventRejectedError
from edge.model import Address, EventKind
from virtual_network import GENERATION, Network, load, member

SEED = Address("10.0.0.1", 7700)


@pytest.fixture
def network():
    network = Network()
    network.start_cluster(6)
    return network


def create(network, at, key, kind=EventKind.PURGE, body="", ttl_s=600):
    return network.nodes[at].create_event(kind, key, body, ttl_s, network.now)


def apply(network, *except_nodes):
    """Apply all events at the other nodes, and publish loads, which acknowledge them."""
    for name, node in network.nodes.items():
        while name not in except_nodes and (event := node.next_durable()):
            node.confirm_durable(event, network.now)
        node.update_load(load(), network.now)


def all_have(network, *events):
    return all(node.durables() == list(events) for node in network.nodes.values())


def test_event_reaches_all_nodes_at_once():
    network = Network()
    network.start_cluster(20)
    event = create(network, "7", "/live/a.m4s")
    assert network.run_until(lambda: all_have(network, event)) < 0.2
    assert network.nodes["3"].next_durable() == event
    assert network.nodes["3"].next_durable() is None


def test_new_and_returning_nodes_get_all_events(network):
    network.crash("6")
    events = [create(network, "1", f"/{number}") for number in range(100)]
    network.run(2)
    network.start(member("6", GENERATION + 9), SEED)
    network.start(member("7"), SEED)
    network.run_until(lambda: all_have(network, *events))


def test_restarted_node_applies_events_again(network):
    event = create(network, "1", "/x")
    network.run(1)
    apply(network)
    network.crash("4")
    network.start(member("4", GENERATION + 5), SEED)
    network.run_until(lambda: all_have(network, event), within_s=5)
    assert network.nodes["4"].next_durable() == event


def test_events_of_both_sides_are_exchanged_after_a_partition(network):
    network.separate("1", "3", "5")
    network.run(20)
    events = [create(network, "1", "/odd"), create(network, "2", "/even")]
    network.run(5)
    assert network.nodes["2"].durables() == events[1:]
    network.heal()
    network.run_until(lambda: all_have(network, *events), within_s=8)


def test_latest_event_of_a_key_wins_on_all_nodes(network):
    create(network, "1", "toss", EventKind.SCHEDULE, "14:00")
    latest = create(network, "2", "toss", EventKind.SCHEDULE, "14:30")
    network.run(2)
    assert all_have(network, latest)


def test_replaced_event_does_not_return_through_an_absent_node(network):
    older = create(network, "1", "toss", EventKind.SCHEDULE, "14:00")
    network.run(2)
    network.separate("5")
    newer = create(network, "2", "toss", EventKind.SCHEDULE, "cancelled", ttl_s=3)
    network.run(6)
    assert network.nodes["5"].durables() == [older]
    network.heal()
    network.run_until(lambda: all_have(network, newer))
    assert newer.expires_ms >= older.expires_ms


def test_load_reports_acknowledge_events(network):
    apply(network)
    event = create(network, "1", "/x")
    network.run(1)
    apply(network, "4", "5")
    network.run(1)
    assert sorted(network.nodes["1"].reached(event)) == ["1", "2", "3", "6"]
    assert network.nodes["4"].reached(event) == []
    apply(network)
    network.run(1)
    assert all(sorted(node.reached(event)) == list("123456") for node in network.nodes.values())


def test_expired_event_does_not_disturb_acknowledgements(network):
    create(network, "1", "short", EventKind.USER, ttl_s=3)
    network.run(1)
    apply(network)
    network.run(5)
    assert all_have(network)
    event = create(network, "1", "/x")
    network.run(1)
    apply(network)
    network.run(1)
    assert len(network.nodes["2"].reached(event)) == 6


def test_event_is_rejected_if_the_log_is_full_or_it_is_too_large():
    network = Network(config=GossipConfig(events_max=16))
    node = network.start(member("1"))
    for number in range(16):
        create(network, "1", f"/{number}")
    with pytest.raises(EventRejectedError, match=r"event log is full \(16 events"):
        create(network, "1", "/more")
    assert node.state_figures()["durable_dropped"] == 1
    with pytest.raises(EventRejectedError, match="too large"):
        create(network, "1", "k" * 512, EventKind.USER, "é" * 512)
