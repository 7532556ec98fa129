"""Partitions are told from node failures, detected on both sides, survived without evictions, and end by themselves."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from edge.config import GossipConfig
from edge.gossip.detection.partition import partition_score
from edge.gossip.member_counts import MemberCounts
from edge.model import Member, Status
from gossip.zones import Zones

SHARE = 0.4


def nodes(count, zone="pune", isp=""):
    return [
        Member(f"{zone}-{isp}-{index}", 1, Status.ALIVE, "10.0.0.1", 1, zone=zone, isp=isp)
        for index in range(count)
    ]


def score(reachable, lost):
    counts = MemberCounts()
    for one in reachable:
        counts.add(one, one.status)
    return partition_score(counts, lost, SHARE, alone=len(reachable) == 1)


@pytest.mark.parametrize(
    ("reachable", "lost", "detected"),
    [
        (nodes(6), nodes(4, "delhi"), True),  # 40% of all
        (nodes(7), nodes(3, "delhi"), True),  # a whole zone
        (nodes(17) + nodes(1, "delhi"), nodes(4, "delhi"), True),  # 80% of a zone
        (nodes(17) + nodes(2, "delhi"), nodes(4, "delhi"), False),
        (nodes(9, "pune", "jio"), nodes(3, "", "bsnl"), True),  # a whole ISP, in any zone
        (nodes(9), nodes(1, "delhi"), False),  # a single node, though its whole zone
        (nodes(2), nodes(1), False),
        (nodes(1), nodes(1), True),  # no peer is left
        (nodes(3), [], False),
    ],
)
def test_which_losses_are_a_partition(reachable, lost, detected):
    assert (score(reachable, lost) >= 1) == detected


@given(st.integers(1, 40), st.integers(0, 40))
def test_more_losses_never_lower_the_score(reachable, lost):
    assert score(nodes(reachable), nodes(lost, "delhi")) <= score(nodes(reachable), nodes(lost + 1, "delhi"))


def test_both_sides_detect_the_partition_and_agree_on_the_majority():
    network = Zones({"mumbai": 4, "pune": 5, "delhi": 3})
    network.isolate("mumbai")
    network.run_until(lambda: all(network.partitions().values()), within_s=4)
    assert not any(partition.majority for partition in network.partitions().values())  # not settled yet
    network.run(4)
    mumbai, pune = network.partitions()["1"], network.partitions()["5"]
    assert mumbai.island == pune.lost == ("1", "2", "3", "4")
    assert mumbai.lost == pune.island
    assert (mumbai.majority, pune.majority) == (False, True)
    assert mumbai.lost_zones == (("delhi", 3), ("pune", 5))


def test_no_member_becomes_unreachable_and_all_are_alive_within_a_second_of_the_end():
    network = Zones({"mumbai": 4, "pune": 5, "delhi": 3})
    network.isolate("mumbai")
    network.run(25)
    assert "unreachable" not in network.event_kinds("1") + network.event_kinds("5")
    network.heal()
    network.run_until(network.all_joined, within_s=1)
    network.run_until(network.healed, within_s=0.2)
    assert "healed" in network.event_kinds("1")


@pytest.mark.nightly
@pytest.mark.sim
def test_long_partition_ends_as_well():
    """After `partition_hold_s` lost members are unreachable. Each side still pings them four times a second."""
    network = Zones({"mumbai": 3, "pune": 5})
    network.isolate("mumbai")
    network.run(200)
    assert network.nodes["1"].status_of("5") is Status.UNREACHABLE
    sent_before = len(network.sent)
    network.run(20)
    pings = sum(network.crosses(source, target, "mumbai") for source, target, _ in network.sent[sent_before:])
    assert 8 * 0.6 < pings / 20 < 8 * 1.4
    network.heal()
    network.run_until(network.healed, within_s=2)


def test_node_that_fails_during_a_partition_does_not_prolong_it():
    network = Zones({"mumbai": 4, "pune": 6})
    network.isolate("mumbai")
    network.run(10)
    network.crash("4")
    network.heal()
    network.run_until(network.healed, within_s=3)
    network.run_until(lambda: network.all_see("4", Status.UNREACHABLE), within_s=45)


def test_failure_of_one_node_is_no_partition_and_detected_without_delay():
    network = Zones({"mumbai": 1, "pune": 2, "delhi": 2})
    network.crash("1")
    network.run_until(lambda: network.all_see("1", Status.UNREACHABLE), within_s=8)
    assert network.healed()


def test_nodes_whose_hosts_refuse_datagrams_have_failed():
    """ICMP port unreachable, as after kill -9 of many processes on a few hosts."""
    network = Zones({"pune": 6, "delhi": 4}, refuses=True)
    failed = ("7", "8", "9", "10")
    for name in failed:
        network.crash(name)
    network.run_until(lambda: all(network.all_see(name, Status.UNREACHABLE) for name in failed), within_s=10)


def test_failures_one_after_the_other_are_no_partition():
    network = Zones({"pune": 10}, config=GossipConfig(keep_s=3600))
    for name in "23456":
        network.crash(name)
        network.run(15)
        assert network.healed()
    assert len(network.nodes["1"].view().alive) == 5


def test_many_members_that_leave_are_no_partition():
    network = Zones({"pune": 6, "delhi": 3})
    for name in "789":
        network.nodes[name].leave(network.now)
    network.run(1)
    for name in "789":
        network.crash(name)
    network.run(5)
    assert network.healed()


@pytest.mark.parametrize(("paused_s", "running_s"), [(0.4, 0.05), (0.9, 0.1), (0.9, 0.002), (2, 0.1)])
def test_node_with_little_processor_time_detects_a_partition_and_no_false_one(paused_s, running_s):
    network = Zones({"pune": 1, "delhi": 3})

    def starve(seconds):
        for _ in range(round(seconds / (paused_s + running_s))):
            network.stall("1", paused_s)
            network.run(running_s)

    starve(60)
    assert network.nodes["1"].counters.probes_failed == 0
    network.isolate("pune")
    starve(40)
    assert network.partitions()["1"]
    network.heal()
    starve(20)
    assert network.healed()
