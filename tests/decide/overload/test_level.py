from dataclasses import replace
from itertools import pairwise

import pytest
from hypothesis import given
from hypothesis import strategies as st

from edge.config import MonsoonConfig
from edge.decide.overload.level import RISE_DELAY_S, Mode, Monsoon, MonsoonState
from edge.decide.overload.override import Override
from edge.decide.overload.shortages import Side, Signals

CONFIG = MonsoonConfig()
HEALTHY = Signals()
MINORITY = Signals(side=Side.MINORITY, lost_share=0.75)
INTERVAL_S = 0.5


def run(machine, signals, duration_s, start=0.0):
    """The transitions while the signals stay as they are."""
    updates = (
        machine.update(signals, start + number * INTERVAL_S)
        for number in range(round(duration_s / INTERVAL_S))
    )
    return [transition for transition in updates if transition]


def states(transitions):
    return [(one.after.mode.value, one.after.level) for one in transitions]


def states_after(signals, **config):
    """The states that follow each other if the signals last for a minute."""
    return states(run(Monsoon(replace(CONFIG, **config)), signals, 60))


def override(level):
    return Override("zone", "pune", level, 10**13)


def test_partition_and_recovery():
    machine = Monsoon(CONFIG)
    partitioned = run(machine, MINORITY, 60)
    healed = run(machine, HEALTHY, 60, start=60)
    assert states(partitioned) == [("watch", 0), ("monsoon", 2)]
    assert [one.at for one in partitioned] == [2.5, 6.0]
    assert states(healed) == [("recovering", 1), ("clear", 0)]
    recovering_at, clear_at = (one.at - 60 for one in healed)
    assert recovering_at < 10
    assert clear_at - recovering_at == CONFIG.dwell_s
    assert partitioned[1].text == (
        "monsoon mode: watch to monsoon, level 2: this node is on the minority side of the partition; "
        "the cluster is partitioned, 75% of the members are lost"
    )
    assert healed[1].text.startswith(
        "monsoon mode: recovering to clear, level 0: conditions have been better for 10 s; 0% of probes"
    )
    assert machine.reason == healed[1].reason


def test_conditions_follow_the_signals_while_the_mode_outlasts_them():
    machine = Monsoon(CONFIG)
    run(machine, MINORITY, 60)
    assert "partition" in machine.conditions
    run(machine, HEALTHY, 10, start=60)
    assert machine.state.level == 1
    assert "partition" not in machine.conditions


def flapping_transitions(config, lost_s, phase_s, interval_s):
    """Two minutes in which the cluster is partitioned for `lost_s` of every 3 s, then one healthy minute."""
    machine, transitions = Monsoon(config), []
    for number in range(round(180 / interval_s)):
        now = number * interval_s + phase_s
        flapping = now < 120
        failing = 0.33 if flapping else 0.0
        signals = MINORITY if flapping and now % 3 < lost_s else HEALTHY
        if change := machine.update(replace(signals, quality=1 - failing, origin_failures=failing), now):
            transitions.append(change)
    assert machine.state == (Mode.CLEAR, 0)
    return transitions


@pytest.mark.parametrize("lost_s", [0.5, 1.0, 1.5, 2.0])
@pytest.mark.parametrize("phase_s", [0.0, 0.25])
@pytest.mark.parametrize("interval_s", [0.25, 0.5, 0.7])
def test_a_flapping_link_changes_the_mode_at_most_twice(lost_s, phase_s, interval_s):
    assert len(flapping_transitions(CONFIG, lost_s, phase_s, interval_s)) <= 2


def test_loss_that_varies_by_chance_keeps_the_watch():
    machine, transitions = Monsoon(CONFIG), []
    for number, loss in enumerate((0.25, 0.07, 0.25, 0.07, 0.0)):
        transitions += run(machine, Signals(quality=1 - loss), 40, start=40 * number)
    assert states(transitions) == [("watch", 0), ("clear", 0)]


def test_without_smoothing_and_dwell_the_mode_would_flap():
    config = replace(CONFIG, smoothing_s=0.5, dwell_s=1)
    assert len(flapping_transitions(config, 1.5, 0.0, 0.5)) > 10


@pytest.mark.parametrize(
    ("signals", "expected"),
    [
        (HEALTHY, []),
        (Signals(side=Side.MAJORITY, lost_share=0.1), [("watch", 0)]),
        (Signals(quality=0.75), [("watch", 0)]),
        (Signals(quality=0.5), [("watch", 0), ("watch", 1)]),
        (Signals(origin_failures=0.3), [("watch", 0)]),
        (Signals(origin_failures=1.0), [("watch", 0), ("monsoon", 2)]),
        (Signals(zone_load=0.95), [("watch", 1)]),
        (Signals(node_load=0.95), []),
        (Signals(node_load=1.25), [("watch", 1), ("monsoon", 3)]),
        (Signals(lag_s=0.2), [("watch", 0)]),
        (Signals(lag_s=0.7), [("watch", 0), ("monsoon", 3)]),
        (Signals(lag_s=1.5), [("watch", 0), ("monsoon", 3), ("monsoon", 4)]),
    ],
)
def test_level_for_each_signal(signals, expected):
    assert states_after(signals) == expected


@pytest.mark.parametrize("fault", [MINORITY, Signals(origin_failures=1.0)])
def test_overload_without_an_alternative_is_level_4(fault):
    assert states_after(replace(fault, node_load=1.25))[-1] == ("monsoon", 4)


def test_automatic_level_is_limited():
    overload = replace(MINORITY, node_load=2.0, lag_s=3.0)
    assert states_after(overload, level_max=2)[-1] == ("monsoon", 2)
    assert states_after(overload, level_max=1) == [("watch", 0), ("watch", 1)]
    assert states_after(overload, enabled=False) == []


def test_level_falls_step_by_step_and_rises_again_if_the_fault_returns():
    machine = Monsoon(CONFIG)
    run(machine, replace(MINORITY, node_load=1.3), 30)
    assert machine.state == (Mode.MONSOON, 4)
    assert states(run(machine, MINORITY, 30, start=30)) == [("monsoon", 2)]
    assert states(run(machine, HEALTHY, 12, start=60)) == [("recovering", 1)]
    assert states(run(machine, MINORITY, 18, start=72)) == [("monsoon", 2)]
    assert states(run(machine, Signals(quality=0.5), 40, start=90)) == [("recovering", 1), ("watch", 1)]


def test_after_a_pause_of_the_process_a_single_reading_changes_nothing():
    machine = Monsoon(CONFIG)
    for signals, now in ((HEALTHY, 0.0), (MINORITY, 60.0), (HEALTHY, 120.0)):
        assert machine.update(signals, now) is None


def test_override_takes_effect_at_once_and_measurements_after_it():
    machine = Monsoon(CONFIG)
    [on] = run(machine, Signals(override=override(4)), 5)
    assert (on.at, on.after, on.reason) == (0.0, (Mode.MONSOON, 4), "an operator's override of zone pune")
    [off] = run(machine, HEALTHY, 5, start=5)
    assert off.after == (Mode.CLEAR, 0)
    assert off.reason.startswith("the override ended; 0% of probes")
    assert run(machine, replace(MINORITY, override=override(0)), 30, start=10) == []
    [back] = run(machine, MINORITY, 5, start=40)
    assert (back.at, back.after) == (40.0, (Mode.MONSOON, 2))


SIGNALS = st.builds(
    Signals,
    side=st.sampled_from(Side),
    lost_share=st.floats(0, 1),
    quality=st.floats(0, 1),
    origin_failures=st.floats(0, 1),
    node_load=st.floats(0, 3),
    zone_load=st.floats(0, 3),
    lag_s=st.floats(0, 5),
)
# Signals, and for how long.
COURSES = st.lists(st.tuples(SIGNALS, st.floats(0.5, 30)), min_size=1, max_size=12)
CONFIGS = st.builds(
    MonsoonConfig,
    level_max=st.integers(0, 4),
    dwell_s=st.floats(1, 30),
    smoothing_s=st.floats(0.5, 10),
    quality_low=st.floats(0.1, 0.99),
    origin_failures=st.floats(0.05, 1),
    load_high=st.floats(0.1, 2),
    load_full=st.floats(0.1, 2),
    lag_high_s=st.floats(0.02, 2),
)
NEXT_MODES = {
    Mode.CLEAR: {Mode.WATCH},
    Mode.WATCH: {Mode.WATCH, Mode.CLEAR, Mode.MONSOON},
    Mode.MONSOON: {Mode.MONSOON, Mode.RECOVERING},
    Mode.RECOVERING: {Mode.CLEAR, Mode.WATCH, Mode.MONSOON},
}
LEVELS = {Mode.CLEAR: {0}, Mode.WATCH: {0, 1}, Mode.MONSOON: {2, 3, 4}, Mode.RECOVERING: {1}}


def follow(config, course):
    """The machine and its transitions after a course of signals."""
    machine, transitions, now = Monsoon(config), [], 0.0
    for signals, duration_s in course:
        transitions += run(machine, signals, duration_s, start=now)
        now += round(duration_s / INTERVAL_S) * INTERVAL_S
    return machine, transitions


@given(CONFIGS, COURSES)
def test_transitions_for_any_signals(config, course):
    _, transitions = follow(config, course)
    assert transitions == follow(config, course)[1]
    previous = [MonsoonState(Mode.CLEAR, 0), *(one.after for one in transitions)]
    for before, one in zip(previous, transitions, strict=False):
        assert before == one.before != one.after
        assert one.after.mode in NEXT_MODES[one.before.mode]
        assert one.after.level in LEVELS[one.after.mode]
        assert one.after.level <= config.level_max
        assert one.reason
    for before, after in pairwise(transitions):
        rises = after.after.severity > after.before.severity
        assert after.at - before.at >= (RISE_DELAY_S if rises else config.dwell_s / 2)


@given(CONFIGS, COURSES)
def test_a_healthy_time_always_leads_back_to_clear(config, course):
    recovery_s = 3 * config.dwell_s + 6 * config.smoothing_s + 60
    assert follow(config, [*course, (HEALTHY, recovery_s)])[0].state == (Mode.CLEAR, 0)


@pytest.mark.nightly
@given(CONFIGS, COURSES, st.integers(0, 4))
def test_an_override_sets_the_level_whatever_is_measured(config, course, level):
    overridden = [(replace(signals, override=override(level)), duration_s) for signals, duration_s in course]
    machine, transitions = follow(config, overridden)
    updated = any(round(duration_s / INTERVAL_S) for _, duration_s in course)
    assert machine.state.level == (level if updated else 0)
    assert len(transitions) == bool(level and updated)
    assert machine.automatic == follow(config, course)[0].automatic
