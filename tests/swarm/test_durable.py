"""Durable events in the swarm: which are generated, and which may be lost."""

from unittest import mock

import pytest

from edge.gossip.events import Events
from edge.model import EventKind
from loadtest.checks.swarm.command import Run
from loadtest.checks.swarm.expected_events import SPREAD_S
from loadtest.checks.swarm.generate import FULL, SMALL, random_scenario
from loadtest.checks.swarm.mutants import MUTANTS
from loadtest.checks.swarm.scenario import Crash, CreateEvents, Join, Leave, Partition, Pause, Scenario, Skew

pytestmark = pytest.mark.nightly

LAST_ALONE = (4,), (0, 1, 2, 3)


class Played:
    """A run of five nodes that violates `rules`; `keys` are those of the events that each running node has."""

    def __init__(self, *faults, apply_within_s=0.0, rules=()):
        run = Run(Scenario(seed=1, nodes=5, duration_s=12.0, apply_within_s=apply_within_s, faults=faults))
        assert [one.rule for one in run.play().violations] == [*rules]
        self.expected_events, self.world = run.runner.expected_events, run.runner.world
        self.events = [host.node.durables() for host in self.world.hosts.values() if host.node]
        self.keys = [[one.key for one in each] for each in self.events]


def creations(scenario):
    return [one for one in scenario.faults if isinstance(one, CreateEvents)]


@pytest.mark.parametrize("size", [SMALL, FULL])
def test_scenarios_create_events_of_all_kinds(size):
    scenarios = [creations(random_scenario(seed, size)) for seed in range(100)]
    created = [one for each in scenarios for one in each]
    assert {EventKind[one.kind.upper()] for one in created} == set(EventKind)
    assert any(one.count > 10 for one in created)
    assert any(one.ttl_s < size.duration_s[0] for one in created)
    assert any(one.body_bytes for one in created)
    replaced = [len({(one.kind, one.key) for one in each}) < len(each) for each in scenarios]
    assert sum(replaced) > 20


def test_scenarios_create_events_at_difficult_moments():
    in_partition = before_end = after_start = 0
    for scenario in map(random_scenario, range(100)):
        ends = [one for one in scenario.faults if isinstance(one, Crash | Leave)]
        starts = [(one.node, one.at_s) for one in scenario.faults if isinstance(one, Join)]
        starts += [(one.node, one.at_s + one.restart_after_s) for one in ends if one.restart_after_s]
        partitions = [one for one in scenario.faults if isinstance(one, Partition)]
        for one in creations(scenario):
            in_partition += any(0 < one.at_s - each.at_s < each.for_s for each in partitions)
            before_end += any(each.node == one.node and 0 <= each.at_s - one.at_s < 0.5 for each in ends)
            after_start += any(node == one.node and 0 <= one.at_s - at_s < 0.5 for node, at_s in starts)
    assert min(in_partition, before_end, after_start) > 20


def test_small_logs_have_room_for_purges_and_overrides():
    scenarios = [one for one in map(random_scenario, range(200)) if one.events_too_many]
    assert len(scenarios) > 10
    for scenario in scenarios:
        kept = [one for one in creations(scenario) if one.kind in ("purge", "override")]
        assert len({(one.kind, key) for one in kept for key in one.keys}) < scenario.events_max


def test_event_may_be_lost_with_the_only_node_that_had_it():
    partition, crash = Partition(3.0, 8.9, *LAST_ALONE), Crash(11.0, 4, None, 4)
    played = Played(partition, CreateEvents(4.0, 4, "purge", "/a"), crash)
    assert len(played.expected_events.accepted) == 1
    assert played.keys == [[]] * 4


def test_event_just_before_a_crash_reaches_all_nodes_or_none():
    played = Played(CreateEvents(4.0, 3, "purge", "/a"), Crash(4.001, 3, None, 3))
    assert played.keys in ([["/a"]] * 4, [[]] * 4)


@pytest.mark.parametrize(("lived_s", "rules"), [(SPREAD_S / 2, []), (SPREAD_S + 1, ["lost"])])
def test_event_counts_as_lost_if_its_node_had_time_to_send_it(lived_s, rules):
    not_sent = mock.patch.object(Events, "_broadcast", lambda self, event, *_: self._pending.append(event))
    with not_sent, MUTANTS["no-replay-to-late-nodes"].applied():
        Played(CreateEvents(4.0, 4, "purge", "/a"), Crash(4.0 + lived_s, 4, None, 4), rules=rules)


def test_events_of_both_sides_of_a_partition_reach_all_nodes():
    played = Played(
        Partition(3.0, 6.0, (0, 1), (2, 3, 4)),
        CreateEvents(5.0, 0, "purge", "/a", 30),
        CreateEvents(5.0, 3, "purge", "/b", 30),
        CreateEvents(6.0, 1, "override", "level"),
        CreateEvents(6.5, 2, "override", "level"),
        Join(8.0, 5, 5),
        CreateEvents(8.1, 5, "schedule", "toss"),
    )
    assert [len(keys) for keys in played.keys] == [62] * 6


def test_restarted_application_applies_an_event_again():
    faults = (CreateEvents(4.0, 1, "purge", "/a"), Crash(4.6, 3, 0.5, 3), Pause(4.2, 2.0, 2))
    played = Played(*faults, apply_within_s=2.0)
    assert ("edge-3", 1) not in played.expected_events.applied
    assert len(played.expected_events.applied["edge-3", 2]) == 1


def test_newest_event_of_a_key_is_kept_though_clocks_differ():
    ahead = Skew(0.0, 1, 20.0)
    played = Played(ahead, CreateEvents(4.0, 1, "user", "toss"), CreateEvents(6.0, 2, "user", "toss"))
    assert {event.origin for each in played.events for event in each} == {"edge-2"}


def test_replaced_event_does_not_return_after_a_partition():
    played = Played(
        CreateEvents(3.0, 0, "schedule", "toss"),
        Partition(4.0, 7.9, *LAST_ALONE),
        CreateEvents(5.0, 1, "schedule", "toss", ttl_s=5),
    )
    assert played.keys == [["toss"]] * 5


def test_node_with_a_clock_hours_ahead_dates_events_by_the_clocks_of_the_others():
    ahead = Skew(0.0, 4, 7200.0)
    played = Played(ahead, CreateEvents(4.0, 4, "purge", "/a"), CreateEvents(4.0, 0, "user", "/b"))
    assert played.keys == [["/a", "/b"]] * 5


def test_event_dated_hours_ahead_spreads_with_a_corrected_date():
    # The node restarted just before, so it has not yet compared its clock with those of others.
    restart = (Crash(3.0, 4, 0.5, 4), Skew(3.0, 4, 7200.0))
    played = Played(*restart, CreateEvents(3.51, 4, "purge", "/a"))
    assert played.keys == [["/a"]] * 5
    first, corrected = played.expected_events.accepted
    assert first.created_s - corrected.created_s == pytest.approx(7200, abs=1)
