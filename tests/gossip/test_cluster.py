"""A cluster of gossip nodes on the virtual network."""

import msgspec
import pytest

from edge.config import GossipConfig
from edge.model import Address, EventKind, Status, incarnation_of
from edge.wire.keys import KeyRing
from virtual_network import GENERATION, Network, load, member

SEED = Address("10.0.0.1", 7700)


@pytest.fixture
def network():
    """Five nodes that know each other."""
    network = Network()
    network.start_cluster(5)
    return network


def incarnation(network, of, at):
    return network.nodes[at].view().node(of).member.incarnation


def test_nodes_with_one_seed_find_each_other():
    network = Network()
    network.start_cluster(12)
    assert network.now < 1
    assert network.event_kinds("5").count("joined") == 11


def test_nodes_that_start_before_their_seed_join_when_it_starts():
    network = Network()
    for name in "234":
        network.start(member(name), SEED)
    network.run(20)
    assert network.status("3", at="2") is None
    network.start(member("1"))
    assert network.run_until(network.all_joined) < 6
    assert network.nodes["2"].counters.seeds_failed > 0


def test_crashed_node_becomes_suspect_then_unreachable():
    network = Network()
    network.start_cluster(8)
    network.run(5)
    network.crash("5")
    suspected_s = network.run_until(
        lambda: not any(network.status("5", at) is Status.ALIVE for at in network.nodes)
    )
    declared_s = suspected_s + network.run_until(lambda: network.all_see("5", Status.UNREACHABLE))
    assert suspected_s < 1.5
    assert 1.0 < declared_s < 4
    assert [kind for kind in network.event_kinds("1") if kind != "joined"] == ["suspect", "unreachable"]


def test_port_unreachable_makes_a_node_suspect_at_once():
    network = Network(seed=2, refuses=True)  # with this seed the node is probed soon
    network.start_cluster(8)
    network.run(5)
    network.crash("5")
    assert network.run_until(lambda: network.all_see("5", Status.SUSPECT)) < 0.5


@pytest.mark.parametrize("port", [7700, 7711])
def test_restarted_node_is_alive_again_soon(network, port):
    network.crash("5")
    network.run_until(lambda: network.all_see("5", Status.UNREACHABLE))
    network.start(member("5", GENERATION + 60, port), SEED)
    assert network.run_until(lambda: network.all_see("5", Status.ALIVE)) < 1
    assert network.nodes["4"].view().node("5").member.address == Address("10.0.0.5", port)


def test_restart_is_noticed_before_the_crash_is():
    network = Network()
    network.start_cluster(5)
    network.crash("3")
    network.start(member("3", GENERATION + 1), SEED)
    started = incarnation_of(GENERATION + 1)
    network.run_until(lambda: all(incarnation(network, "3", at) >= started for at in network.nodes))
    assert network.all_see("3", Status.ALIVE)


def test_node_whose_clock_was_set_back_can_rejoin(network):
    network.crash("3")
    network.run_until(lambda: network.all_see("3", Status.UNREACHABLE))
    network.start(member("3", GENERATION - 3600), SEED)
    network.run_until(lambda: network.all_see("3", Status.ALIVE))
    assert incarnation(network, "3", at="1") > incarnation_of(GENERATION)


def test_leaving_is_no_failure(network):
    network.nodes["4"].leave(network.now)
    assert network.run_until(lambda: network.all_see("4", Status.LEFT)) < 0.5
    network.run(0.7)
    network.crash("4")
    network.run(10)
    assert network.all_see("4", Status.LEFT)
    assert "unreachable" not in network.event_kinds("1")


def test_suspected_node_refutes_when_it_is_reachable_again(network):
    network.separate("5")
    network.run_until(lambda: network.status("5", at="1") is Status.SUSPECT)
    network.heal()
    assert network.run_until(lambda: network.all_see("5", Status.ALIVE)) < 1
    assert network.nodes["5"].counters.refutations > 0


@pytest.mark.nightly
@pytest.mark.sim
def test_loss_of_a_quarter_of_all_datagrams_makes_no_node_unreachable():
    network = Network(loss=0.25)
    network.start_cluster(20)
    network.run(60)
    for name in network.nodes:
        kinds = network.event_kinds(name)
        assert kinds.count("joined") == 19
        assert "unreachable" not in kinds


@pytest.mark.nightly
@pytest.mark.sim
@pytest.mark.parametrize("seconds", [3, 60, 300])
def test_partition_into_halves_heals_by_itself(seconds):
    network = Network()
    network.start_cluster(10)
    network.separate("1", "3", "5", "7", "9")
    network.run(seconds)
    assert network.status("2", at="1") is (Status.SUSPECT if seconds < 30 else Status.UNREACHABLE)
    assert network.status("3", at="1") is Status.ALIVE
    assert all(node.view().partition for node in network.nodes.values())
    network.heal()
    assert network.run_until(network.all_joined) < 2
    network.run_until(lambda: not any(node.view().partition for node in network.nodes.values()), within_s=0.1)


@pytest.mark.parametrize(
    ("ring", "cluster"), [(KeyRing((bytes(32),)), "test"), (KeyRing.insecure("test"), "other")]
)
def test_clusters_with_other_keys_or_ids_do_not_merge(network, ring, cluster):
    network.start(member("9"), SEED, ring=ring, cluster=cluster)
    network.run(5)
    assert network.status("9", at="1") is None
    assert network.status("1", at="9") is None
    assert sum(network.nodes["1"].counters.dropped.values()) > 0


def test_second_process_with_a_name_must_stop_while_the_first_one_answers(network):
    network.run(20)
    first = network.rename("3", "first 3")
    second = network.start(member("3", GENERATION + 30, port=7733), SEED)
    network.run_until(lambda: bool(second.conflict))
    assert second.conflict == "the process at 10.0.0.3:7700 gossips as 3 already"
    assert network.nodes["1"].view().node("3").member.port == 7700
    network.crash("3")
    network.run(20)
    assert not first.conflict
    assert network.nodes["1"].view().node("3").member.port == 7700


@pytest.mark.parametrize("in_cluster", [True, False])
@pytest.mark.parametrize("second_port", [7699, 7701])
def test_of_processes_with_one_name_that_start_in_the_same_second_one_stays(in_cluster, second_port):
    network, seed = Network(), SEED
    if in_cluster:
        network.start_cluster(4)
    else:  # the first process is the seed of the others
        seed = member("9").address
    copies = []
    for counter, port in enumerate((7700, second_port, 7702)):
        record = member("9", port=port)
        incarnation = record.incarnation + 500 * counter  # its low bits hold the fraction of the second
        network.start(msgspec.structs.replace(record, incarnation=incarnation), seed)
        copies.append(network.rename("9", f"copy {counter}"))
        network.run(0.3)
    network.run_until(lambda: sum(bool(node.conflict) for node in copies) == 2)
    for number, node in enumerate(copies):
        if node.conflict:
            assert "gossips as 9" in node.conflict
            network.crash(f"copy {number}")
    (name,) = (name for name in network.nodes if name.startswith("copy"))
    network.run(10)
    address = network.nodes[name].member.address
    assert not network.nodes[name].conflict
    assert all(node.view().node("9").member.address == address for node in network.nodes.values())


def test_restarted_process_has_its_name_at_another_address_at_once(network):
    network.run(20)
    network.crash("3")
    network.start(member("3", GENERATION + 30, port=7733), SEED)
    joined = network.run_until(lambda: network.nodes["1"].view().node("3").member.port == 7733)
    assert joined < 1


@pytest.mark.nightly
def test_members_behind_a_partition_are_not_forgotten():
    network = Network(config=GossipConfig(keep_s=10))
    network.start_cluster(6)
    network.separate("1", "2")
    network.run(200)
    view = network.nodes["1"].view()
    assert view.partition
    assert not view.partition.majority
    assert len(view.nodes) == 6
    network.heal()
    network.run_until(network.all_joined, within_s=60)


def test_unreachable_member_is_forgotten_after_a_time():
    network = Network(config=GossipConfig(keep_s=10))
    network.start_cluster(4)
    network.crash("4")
    network.run_until(lambda: network.all_see("4", Status.UNREACHABLE))
    network.run(60)
    assert network.status("4", at="1") is None


def test_forgotten_member_does_not_come_back_through_a_new_node():
    network = Network(config=GossipConfig(keep_s=40))
    network.start_cluster(4)
    network.nodes["4"].leave(network.now)
    network.run(1)
    network.crash("4")
    network.run(30)
    network.start(member("5"), SEED)
    network.run_until(lambda: network.status("4", at="5") is Status.LEFT)
    network.run(45)
    assert [network.status("4", at=name) for name in network.nodes] == [None] * 4


def test_latest_load_reaches_all_nodes():
    network = Network()
    network.start_cluster(10)
    for streams in range(1, 31):
        network.nodes["4"].update_load(load(streams), network.now)
        network.run(0.1)
    assert (
        network.run_until(lambda: all(node.load_of("4") == load(30) for node in network.nodes.values())) < 1
    )


@pytest.mark.nightly
@pytest.mark.sim
def test_load_spreads_while_many_nodes_join():
    network = Network()
    network.start_cluster(30)
    for number in range(31, 61):
        network.start(member(str(number)), SEED)
        network.nodes["4"].update_load(load(number), network.now)
        network.run(0.1)
    # A node that received the load before the member record gets the load again after at most two seconds.
    network.run_until(
        lambda: all(node.load_of("4") == load(60) for node in network.nodes.values()), within_s=2.5
    )


def test_paused_process_blames_itself_first():
    network = Network()
    network.start_cluster(6)
    paused, resume = network.nodes["6"], network.pause("6")
    network.run(1)
    assert network.status("6", at="1") is Status.SUSPECT
    resume()
    network.run(5)
    assert paused.counters.late_timers == 1
    assert paused.counters.refutations >= 1
    assert network.all_joined()


def test_paused_process_waits_for_refutations():
    """It suspected a member before the pause, which has refuted that meanwhile."""
    network = Network()
    network.start_cluster(6)
    resume_suspect = network.pause("5")
    network.run_until(lambda: network.status("5", at="6") is Status.SUSPECT)
    resume_suspect()
    paused, resume = network.nodes["6"], network.pause("6")
    network.run(30)
    resume()
    network.run(5)
    assert network.status("5", at="6") is Status.ALIVE
    events = iter(paused.next_event, None)
    assert [event.text for event in events if event.kind == "unreachable" and event.node == "5"] == []


def spread_purges(count):
    """Create purges at one moment. Return the seconds until all nodes have them, and the number of datagrams."""
    network = Network()
    network.start_cluster(30)
    network.run(2)
    for number in range(count):
        network.nodes["1"].create_event(EventKind.PURGE, f"url:/live/{number}", "hard", 60, network.now)
    before = len(network.sent)
    seconds = network.run_until(
        lambda: all(len(node.durables()) == count for node in network.nodes.values()), within_s=2
    )
    return seconds, len(network.sent) - before


@pytest.mark.nightly
def test_many_urgent_updates_are_forwarded_together():
    few_s, few_datagrams = spread_purges(10)
    many_s, many_datagrams = spread_purges(100)
    assert many_s < few_s + 0.2
    assert many_datagrams < 3 * few_datagrams


def test_same_seed_gives_the_same_datagrams():
    def datagrams():
        network = Network(seed=7, loss=0.1)
        network.start_cluster(6)
        network.crash("2")
        network.run(5)
        return [data for _, _, data in network.sent]

    assert datagrams() == datagrams()


def test_nodes_with_datagrams_of_different_sizes_form_one_cluster():
    network = Network()
    for number in range(1, 13):
        network.config = GossipConfig(datagram_bytes=1200 if number % 2 else 1400)
        network.start(member(str(number)), SEED)
    network.run_until(network.all_joined)
    network.nodes["1"].create_event(EventKind.USER, "deploy", "x" * 500, 600, network.now)
    for name in network.nodes:
        network.nodes[name].update_load(load(), network.now)
    network.run_until(lambda: all(len(node.durables()) == 1 for node in network.nodes.values()))
    sizes = {
        parity: max(
            len(data) for source, _, data in network.sent if int(source.host.split(".")[3]) % 2 == parity
        )
        for parity in (0, 1)
    }
    assert sizes[1] <= 1200
    assert sizes[0] <= 1400
