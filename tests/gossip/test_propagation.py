"""Measured ages and round-trip times, compared with those of the simulator."""

import pytest

from edge.model import EventKind
from loadtest.simulations.gossip.measure import ChangingLoads, joined_cluster
from loadtest.simulations.gossip.world import World

NODES = 12


@pytest.fixture
def world():
    """A cluster in which every second clock is wrong by some seconds."""
    world = World(7)
    world.add_hosts(NODES)
    for number, host in enumerate(world.hosts.values()):
        host.skew_s = (number % 2) * (2.37 * number - 11.0)
    world.start_all()
    world.run(20)
    return world


def counters(world):
    return {name: host.node.counters for name, host in world.hosts.items()}


def count(histogram):
    return sum(histogram.counts)


def count_above(histogram, bound_s):
    up_to = dict(histogram.cumulative())
    return up_to[float("inf")] - up_to[bound_s]


def create_event(world, host):
    host.node.create_event(EventKind.USER, "toss", "heads", 600, host.local_time(world.now))
    world.flush(host)


@pytest.mark.sim
def test_ages_of_loads_are_right_though_clocks_are_wrong(world):
    before = {name: count(one.regular_age) for name, one in counters(world).items()}
    ChangingLoads(world, 10.0)
    world.run(5)
    for name, one in counters(world).items():
        assert count(one.regular_age) - before[name] > 5 * NODES
        assert count_above(one.regular_age, 2.5) == 0
        assert 0.02 < one.regular_age.total / count(one.regular_age) < 1.0


def test_event_is_measured_once_at_each_other_node(world):
    create_event(world, world.hosts["edge-0"])
    world.run(2)
    ages = {name: one.urgent_age for name, one in counters(world).items()}
    assert {name: count(age) for name, age in ages.items()} == {name: int(name != "edge-0") for name in ages}
    assert not any(count_above(age, 0.5) for age in ages.values())


@pytest.mark.nightly
def test_events_older_than_the_process_are_not_measured(world):
    first, restarted = world.hosts["edge-0"], world.hosts["edge-3"]
    create_event(world, first)
    world.run(30)
    world.crash(restarted.name)
    world.run(5)
    world.start(restarted.name, [first.address])
    world.run(20)
    assert [event.key for event in restarted.node.durables()] == ["toss"]
    assert count(restarted.node.counters.urgent_age) == 0


def test_round_trip_times_are_those_of_the_links():
    world = joined_cluster(NODES)
    world.run(10)
    addresses = [host.address for host in world.hosts.values()]
    longest_s = max(2 * world.delay_s(source, target) for source in addresses for target in addresses)
    for one in counters(world).values():
        assert count(one.probe_rtt) >= 5
        assert one.probe_rtt.total <= count(one.probe_rtt) * longest_s * 1.5
