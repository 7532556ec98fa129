import random

import pytest
from hypothesis import given
from hypothesis import strategies as st

from decide.overload.sessions import Sessions
from decide.views import node, view
from edge.decide.overload.admission import (
    Priority,
    Session,
    admits,
    load_limit,
    others_with_capacity,
    retry_after_s,
)
from edge.decide.overload.judge import MeasuredCapacity, NodeLimits, SafeLoad, Strain, compute_safe_load
from edge.model import Load, Status

HOUR_S = 60  # one hour of a match takes a minute in the simulation
FINAL = (0, 0.75, 1.0, 0.9, 1.25)  # load at the end of each hour: the last one exceeds the capacity


def final(second):
    """Viewers over capacity during a match of four hours. Each hour's change takes a quarter of it."""
    hour, rest = divmod(second / HOUR_S, 1)
    before, after = FINAL[int(hour)], FINAL[int(hour) + 1]
    return before + (after - before) * min(1.0, 4 * rest)


@pytest.mark.nightly
@pytest.mark.sim
@pytest.mark.parametrize("nodes", [3, 12])
def test_only_new_sessions_are_rejected_when_the_cluster_is_full(nodes):
    sessions, capacity = Sessions(nodes, 1000), 1000 * nodes
    sessions.run(lambda second: capacity * final(second), 3 * HOUR_S)
    rejected = sessions.rejected
    assert rejected < 0.01 * capacity
    sessions.run(lambda second: capacity * final(second + 3 * HOUR_S), HOUR_S)
    assert sessions.max_excess <= 0
    assert sessions.interrupted == 0
    assert sessions.peak >= 0.99 * capacity
    assert sessions.rejected - rejected > 0.2 * capacity


def test_no_session_is_rejected_below_the_capacity():
    sessions = Sessions(8, 1000)
    sessions.run(lambda second: 8000 * (0.5 + 0.45 * second / (4 * HOUR_S)), 4 * HOUR_S)
    assert (sessions.rejected, sessions.interrupted) == (0, 0)
    assert sessions.peak >= 7580


@pytest.mark.sim
def test_flash_crowd_fills_the_nodes_exactly():
    sessions = Sessions(4, 500)
    sessions.run(lambda _: 5000, 30)
    assert (sessions.peak, sessions.max_excess) == (2000, 0)


@pytest.mark.parametrize(
    ("priority", "safe_load", "level", "limit"),
    [
        (Priority.LIVE, 1.0, 2, 1.0),
        (Priority.DVR, 1.0, 0, 0.95),
        (Priority.VOD, 1.0, 0, 0.9),
        (Priority.LIVE, 1.0, 3, 0.9),
        (Priority.VOD, 0.5, 3, 0.45),
    ],
)
def test_load_limit(priority, safe_load, level, limit):
    assert load_limit(priority, safe_load, level) == limit


@given(st.integers(0, 10_000), st.integers(0, 10_000), st.floats(0, 2), st.sampled_from(Priority))
def test_running_sessions_are_always_accepted_and_new_ones_up_to_the_limit(
    viewers, capacity, limit, priority
):
    assert admits(Session(watching=True, priority=priority), viewers, capacity, limit)
    new = Session(watching=False, priority=priority)
    assert admits(new, viewers, capacity, limit) == (viewers + 1 <= limit * capacity)


def test_rejected_viewers_do_not_return_at_once():
    rng = random.Random(1)
    waits = [retry_after_s(10, rng) for _ in range(1000)]
    assert (min(waits), max(waits)) == (10, 20)
    assert max(waits.count(wait) for wait in waits) < 150


def test_rejected_viewers_are_redirected_to_nodes_with_capacity():
    cluster = view(
        node("a", 0, capacity=100),  # the node that rejects them
        node("b", 99, capacity=100),
        node("c", 100, capacity=100),
        node("d", 0, capacity=100, status=Status.SUSPECT),
        node("e", 0, capacity=100, level=4),
        node("f", 90, capacity=100, level=3),
        node("g", 80, capacity=100, level=3),
    )
    assert [one.name for one in others_with_capacity(cluster, {}, 1.0).nodes] == ["b", "g"]
    assert [one.name for one in others_with_capacity(cluster, {"b": 1, "g": 5}, 1.0).nodes] == ["g"]


LIMITS = NodeLimits(viewers=1000, lag_s=0.25)


@pytest.mark.parametrize(
    ("streams", "kbps", "lag_s", "limits", "safe_load"),
    [
        (400, 400_000, 0.0, LIMITS, SafeLoad(1000, "streams")),
        (400, 800_000, 0.25, LIMITS, SafeLoad(400, "lag")),
        (3, 3000, 0.5, LIMITS, SafeLoad(100, "lag")),  # so few viewers are not the cause
        (3000, 0, 0.5, NodeLimits(viewers=100_000), SafeLoad(3000, "lag")),
        (0, 50_000, 0.5, LIMITS, SafeLoad(1000, "streams")),
        (400, 400_000, 1.0, NodeLimits(viewers=0), SafeLoad(0, "streams")),
        (400, 9_000_000, 0.0, NodeLimits(viewers=1000), SafeLoad(1000, "streams")),
    ],
)
def test_safe_load(streams, kbps, lag_s, limits, safe_load):
    assert compute_safe_load(Load(streams, kbps, 0, 1000, 100, 0), lag_s, limits) == safe_load


@pytest.mark.parametrize(
    ("fitting", "expected"), [(1000, (1000, "streams")), (509, (500, "bandwidth")), (0.1, (1, "bandwidth"))]
)
def test_bandwidth_limits_the_safe_load(fitting, expected):
    assert SafeLoad(1000, "streams").within_bandwidth(fitting) == SafeLoad(*expected)


@given(st.integers(0, 5000), st.integers(0, 10**7), st.floats(0, 3))
def test_safe_load_is_between_one_viewer_and_the_setting(streams, kbps, lag_s):
    assert 1 <= compute_safe_load(Load(streams, kbps, 0, 1000, 100, 0), lag_s, LIMITS).capacity <= 1000


def measured(*phases):
    """The limits in each second of some phases, which have a strain and a number of viewers for ten seconds."""
    capacity = MeasuredCapacity(queue_max_s=0.25)
    seconds = (phase for phase in phases for _ in range(10))
    return [capacity.update(strain, viewers, now) for now, (strain, viewers) in enumerate(seconds)]


@pytest.mark.parametrize(
    ("strain", "viewers", "limit"),
    [
        (Strain(processor=0.2), 1000, None),
        (Strain(processor=0.4), 1000, (2000, "processor")),
        (Strain(processor=1.0), 1000, (800, "processor")),
        (Strain(processor=1.0), 60, (100, "processor")),
        (Strain(processor=1.0), 3, None),  # so few viewers are not the cause
        (Strain(queue_s=0.3), 1000, (1000, "queue")),
        (Strain(processor=0.4, lacks_connections=True), 1000, (1000, "connections")),
    ],
)
def test_measured_capacity(strain, viewers, limit):
    last = measured((strain, viewers))[-1]
    assert (last and (last.capacity, last.limited_by)) == (
        limit and (pytest.approx(limit[0], rel=0.15), limit[1])
    )


def test_measured_capacity_ignores_noise_and_ends_with_the_strain():
    limits = measured(*((Strain(processor=share), 1000) for share in (0.5, 0.5, 0.51, 0.49, 0.05)))
    assert len(set(limits[10:40])) == 1
    assert limits[-1] is None


def test_a_short_burst_of_new_viewers_does_not_fill_a_node_but_a_long_one_does():
    capacity = MeasuredCapacity(queue_max_s=0.25)
    limits = [capacity.update(Strain(processor=0.95 * bool(now)), 500 * now, now) for now in range(12)]
    assert not any(limits[:5])
    assert limits[-1].capacity < 5500


def test_what_viewers_have_cost_limits_a_burst_before_the_node_is_busy():
    capacity = MeasuredCapacity(queue_max_s=0.25)
    for now in range(10):
        capacity.update(Strain(processor=0.4), 1000, now)
    assert capacity.update(Strain(processor=0.45), 1900, 10).capacity == 2000


@pytest.mark.parametrize(
    ("strain", "viewers_min", "viewers_max"),
    [(Strain(processor=0.95), 15, 20), (Strain(queue_s=0.3), 20, 20), (Strain(processor=0.4), 700, 900)],
    ids=["busy", "late", "half idle"],
)
def test_capacity_with_few_viewers_and_many_renditions(strain, viewers_min, viewers_max):
    capacity = MeasuredCapacity(queue_max_s=0.25)
    limits = [capacity.update(strain, 20, now, renditions=200) for now in range(10)]
    assert viewers_min <= limits[-1].capacity <= viewers_max
