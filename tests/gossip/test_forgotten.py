"""An operator removes dead members: from all tables at once, and until they really return."""

import pytest

from edge.config import GossipConfig
from edge.model import Address, ConfigError, Durable, EventKind, Status
from edge.wire.messages import Announce, Claim, EventMessage
from gossip.bench import Bench
from virtual_network import GENERATION, Network, load, member

SEED = Address("10.0.0.1", 7700)


@pytest.fixture
def network():
    network = Network()
    network.start_cluster(6)
    return network


def lists(network, name):
    """The nodes that list a member."""
    return [
        at for at, node in network.nodes.items() if name in (one.member.name for one in node.view().nodes)
    ]


def crash_and_forget(network, name):
    network.crash(name)
    network.run_until(lambda: network.all_see(name, Status.UNREACHABLE))
    network.nodes["1"].forget_member(name, network.now)
    return network.run_until(lambda: not lists(network, name))


def test_unreachable_member_is_removed_everywhere_at_once(network):
    assert crash_and_forget(network, "5") < 0.1
    network.run(120)
    assert lists(network, "5") == []
    assert "forgotten" in network.event_kinds("3")
    assert "5" not in network.nodes["3"].audience()


def test_checks_of_loads_keep_nothing_of_removed_members():
    network = Network(config=GossipConfig(keep_s=20))
    network.start_cluster(6)
    for node in network.nodes.values():
        node.update_load(load(), network.now)
    checked = network.nodes["1"]._core.capacity_override
    network.run_until(lambda: len(checked) == 5)
    for name in ("4", "5"):
        crash_and_forget(network, name)
    network.run(30)
    assert checked.keys() == {"2", "3", "6"}


def test_member_that_left_is_removed(network):
    network.nodes["5"].leave(network.now)
    network.run(1)
    network.crash("5")
    network.nodes["1"].forget_member("5", network.now)
    assert network.run_until(lambda: not lists(network, "5")) < 0.1


@pytest.mark.parametrize(
    ("name", "problem"),
    [
        ("5", "5 is alive"),
        ("1", "1 is alive"),
        ("9", "no member is called '9'"),
        ("6", "no member is called '6'"),
    ],
)
def test_only_dead_members_can_be_removed(network, name, problem):
    crash_and_forget(network, "6")
    with pytest.raises(ConfigError, match=problem):
        network.nodes["1"].forget_member(name, network.now)


def test_member_that_restarts_joins_as_usual(network):
    crash_and_forget(network, "5")
    network.start(member("5", GENERATION + 60), SEED)
    assert network.run_until(lambda: network.all_see("5", Status.ALIVE)) < 1
    assert len(lists(network, "5")) == 6
    network.crash("5")
    network.run_until(lambda: network.all_see("5", Status.UNREACHABLE))
    assert len(lists(network, "5")) == 5, "only its previous process was removed"


@pytest.mark.sim
@pytest.mark.parametrize("names", [("5",), ("4", "5", "6")])
def test_members_that_were_only_disconnected_return(network, names):
    network.separate(*names)
    for name in names:
        network.run_until(lambda name=name: network.status(name, at="1") is Status.UNREACHABLE, within_s=60)
    for name in names:
        network.nodes["1"].forget_member(name, network.now)
    network.run(2)
    assert all(lists(network, name) == list(names) for name in names)
    assert not network.nodes["2"].view().partition
    network.run(60)
    network.heal()
    assert network.run_until(network.all_joined, within_s=60) < 5


def test_node_that_missed_the_removal_does_not_bring_the_member_back(network):
    network.separate("6")
    network.run(5)
    network.crash("5")
    network.run_until(lambda: network.status("5", at="1") is Status.UNREACHABLE, within_s=60)
    network.nodes["1"].forget_member("5", network.now)
    network.run(1)
    assert lists(network, "5") == ["6"]
    network.heal()
    network.run_until(network.all_joined, within_s=60)
    assert network.run_until(lambda: not lists(network, "5")) < 5
    network.start(member("7"), SEED)
    network.run_until(network.all_joined)
    for _ in range(100):
        network.run(0.1)
        assert lists(network, "5") == []


def test_removal_does_not_outlive_the_record():
    network = Network(config=GossipConfig(keep_s=20))
    network.start_cluster(4)
    crash_and_forget(network, "4")
    network.run(200)
    assert all(node.status_of("4") is None and not node.durables() for node in network.nodes.values())


@pytest.mark.parametrize("event_first", [True, False])
def test_removal_and_death_may_arrive_in_any_order(event_first):
    bench, dead = Bench(), member("3")
    bench.receive(Announce(dead))
    event = Durable(EventKind.OVERRIDE, "forget/3", 1000 << 16, "2", 60, str(dead.incarnation))
    messages = [EventMessage(event), Claim("3", dead.incarnation, Status.UNREACHABLE, "2")]
    bench.receive(messages[not event_first])
    if event_first:
        assert bench.node.view().node("3"), "it seems alive to this node, which decides for itself"
    bench.receive(messages[event_first])
    assert bench.node.view().node("3") is None
