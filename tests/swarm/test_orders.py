"""Stored orders in the swarm: restarts of all nodes, lost disks and clock steps."""

from unittest import mock

import pytest

from edge.gossip.joiner import Joiner
from edge.gossip.purges import PENDING_MAX, Order
from edge.model import HARD
from edge.state.orders.purges import SavedPurges
from loadtest.checks.swarm.command import Run
from loadtest.checks.swarm.generate import random_scenario
from loadtest.checks.swarm.scenario import (
    RECORDS_MAX,
    Crash,
    CreateEvents,
    CreatePurges,
    LoseDisk,
    Partition,
    Pause,
    RestartAll,
    Scenario,
    StepClock,
)
from loadtest.simulations.gossip.world import World

pytestmark = pytest.mark.nightly


class Played:
    """A run of three nodes with disks that violates `rules`; `stale` are the hosts that serve a purged object."""

    def __init__(self, *faults, rules=(), **fields):
        run = Run(Scenario(seed=1, nodes=3, duration_s=7.0, disks=True, faults=faults, **fields))
        assert [one.rule for one in run.play().violations] == [*rules]
        purges, hosts = run.runner.expected_purges, run.runner.world.hosts
        assert purges.orders or run.runner.expected_events.accepted
        self.nodes = [host.node for host in hosts.values()]
        self.keys = [[one.key for one in node.durables()] for node in self.nodes]
        self.stale = [
            name for name in hosts if any(purges.is_stale(name, one) for one in purges.orders.values())
        ]


def test_scenarios_have_all_faults_of_stored_orders():
    scenarios = [random_scenario(seed) for seed in range(100)]
    faults = [fault for scenario in scenarios for fault in scenario.faults]
    assert {one.orderly for one in faults if isinstance(one, RestartAll)} == {False, True}
    assert {one.keeps_cache for one in faults if isinstance(one, LoseDisk)} == {False, True}
    assert {one.skew_s == 0 for one in faults if isinstance(one, StepClock)} == {False, True}
    assert any(one.url_bytes == 4096 for one in faults if isinstance(one, CreatePurges))
    assert any(one.count > 50 for one in faults if isinstance(one, CreatePurges))
    assert any(one.records_max < RECORDS_MAX for one in scenarios)


@pytest.mark.parametrize("orderly", [False, True])
def test_orders_survive_on_one_disk_while_a_node_is_away(orderly):
    played = Played(
        Crash(2.0, 2, 4.0, 2),
        CreatePurges(2.5, 0, 0, 20),
        CreateEvents(2.5, 0, "schedule", "final"),
        RestartAll(3.5, (1.5, 1.0, 0.0), orderly),
        LoseDisk(4.4, 0, 0.0, keeps_cache=True),
    )
    assert (played.stale, played.keys) == ([], [["final"]] * 3)


def test_purge_may_be_lost_with_the_only_disk_that_had_it():
    played = Played(Partition(2.0, 2.0, (0,), (1, 2)), CreatePurges(2.5, 0, 0), LoseDisk(3.0, 0, 1.0))
    assert played.stale == ["edge-1", "edge-2"]


def test_nodes_that_return_together_wait_for_the_seed_that_stayed():
    faults = (Crash(2.0, 1, 2.0, 1), Crash(2.0, 2, 2.0, 2), CreatePurges(2.5, 0, 0), Pause(3.9, 0.5, 0))
    Played(*faults)
    with mock.patch.object(Joiner, "knows_all_seeds", True):
        Played(*faults, rules=["ready"])


@pytest.mark.parametrize("skew_s", [-90_000.0, 90_000.0])
def test_wrong_clock_loses_no_order_and_recovers(skew_s):
    played = Played(
        CreateEvents(2.0, 0, "schedule", "before"),
        StepClock(3.0, 2, skew_s),
        CreateEvents(4.0, 2, "schedule", "meanwhile"),
        CreatePurges(4.0, 2, 0),
        StepClock(5.0, 2, 0.0),
        CreateEvents(6.0, 2, "schedule", "after"),
    )
    assert (played.stale, played.keys) == ([], [["before", "meanwhile", "after"]] * 3)


def test_purges_of_other_nodes_leave_room_for_those_of_an_operator():
    world = World(1)
    world.add_hosts(2)
    world.start_all()
    sender, busy = (host.node for host in world.hosts.values())  # the application of `busy` takes nothing
    for node in (sender, busy):
        node.start_purges(SavedPurges([], [], 0), world.now, catch_up=False, had_peers=False)
    orders = [Order(f"url:/{number}", HARD) for number in range(PENDING_MAX)]
    sender.purges.create(orders, world.now)
    world.run(3.0)
    assert busy.purges.streams.serial > 1000
    busy.purges.create(orders[:1000], world.now)
