"""Load reports of honest nodes always pass the checks; impossible changes do not."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from edge.gossip.trust.load_checks import (
    CAPACITY_GROWTH_MAX,
    CAPACITY_OUTLIER,
    CHECK_EVERY_S,
    LoadHistory,
    median_capacity,
)
from edge.gossip.trust.reputation import Fault
from edge.model import REPORT_STEPS_PER_S, Load
from edge.state.reports import Report
from edge.state.viewers.active import Viewers

MEDIAN = 1000


def report(at, streams, capacity=MEDIAN):
    return Report(int(at * REPORT_STEPS_PER_S), Load(streams, 0, 0, capacity, 100, 0), at)


@given(st.lists(st.lists(st.integers(0, 400), max_size=60), min_size=2, max_size=60))
def test_node_that_counts_viewers_never_swings(requests):
    """Each half second some viewers send a request, then the node reports its count."""
    viewers, history = Viewers(), LoadHistory(0.0)
    for step, names in enumerate(requests):
        now = step * CHECK_EVERY_S
        for name in names:
            viewers.record(str(name), now)
        assert history.check(report(now, viewers.count(now)), MEDIAN) is None


@pytest.mark.parametrize(
    ("streams", "swings"),
    [
        ([0, 0, 500, 500, 0], 1),
        ([0, 500, 0, 500, 0, 500, 0], 3),
        ([500] * 30 + [0] * 5, 0),  # viewers that stayed for long may all leave at once
    ],
)
def test_viewers_cannot_leave_right_after_they_came(streams, swings):
    history = LoadHistory(0.0)
    faults = [
        history.check(report(step * CHECK_EVERY_S, count), MEDIAN) for step, count in enumerate(streams)
    ]
    assert faults.count(Fault.SWING) == swings
    assert faults.count(None) == len(streams) - swings


@pytest.mark.parametrize(
    ("capacities", "last_is_false"),
    [
        ([1000, 50, 1000], False),
        ([1000, 1000 * CAPACITY_GROWTH_MAX + 1], True),
        ([MEDIAN * CAPACITY_OUTLIER], False),
        ([MEDIAN * CAPACITY_OUTLIER + 1], True),
    ],
)
def test_capacity_may_neither_grow_too_far_nor_exceed_all_others(capacities, last_is_false):
    history = LoadHistory(0.0)
    *earlier, last = [history.check(report(at, 10, value), MEDIAN) for at, value in enumerate(capacities)]
    assert not any(earlier)
    assert last is (Fault.CAPACITY if last_is_false else None)
    assert history.capacity == max(capacities[:-1] if last_is_false else capacities, default=0)


def test_median_capacity_needs_four_reports():
    assert median_capacity([Load(0, 0, 0, capacity, 100, 0) for capacity in (10, 0, 10, 10)]) == 0
    assert median_capacity([Load(0, 0, 0, capacity, 100, 0) for capacity in (10, 10, 10, 1000)]) == 10


def test_a_large_node_is_no_liar_beside_nodes_that_have_learned_a_thin_link():
    thin = Load(0, 0, 0, 16, 100, 0, bandwidth_kbps=25_000, capacity_max=100, bandwidth_source=1)
    large = Load(0, 0, 0, 15_000, 100, 0)
    median = median_capacity([thin, thin, thin, large])
    history = LoadHistory(0)

    assert history.check(Report(value=thin, version=1, at=0), median) is None
    assert history.check(Report(value=large, version=2, at=1), median) is None  # it has forgotten its limit


def test_viewers_missing_from_a_report_disappear_gradually():
    history = LoadHistory(0.0)
    floors = []
    for at, streams in ((0.0, 600), (0.5, 590), (1.0, 0), (9.0, 0)):
        history.check(report(at, streams), 0)
        floors.append(history.floor)
    assert floors[0] is floors[1] is floors[3] is None
    assert 500 < floors[2].viewers(1.0) < 600
    assert 0 < floors[2].viewers(5.0) < 300
    assert floors[2].viewers(20.0) == 0
