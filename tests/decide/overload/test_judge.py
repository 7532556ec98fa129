"""The capacity and the health of a node."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from edge.config import AdmissionConfig, Config, MonsoonConfig, NodeConfig
from edge.decide.overload.admission import Priority, has_room, load_limit
from edge.decide.overload.judge import Capacity, Judge, MeasuredCapacity, Strain
from edge.model import Load
from edge.state.overload.traffic import ServedNow


def judged(served, lag_s=0.0, capacity=1000, *, level=0, is_failing=False, is_draining=False):
    judge = Judge(Config(node=NodeConfig(name="pune", capacity=capacity)), estimate=2600)
    judge.report(served, lag_s, level=level, is_failing=is_failing, is_draining=is_draining)
    return judge


@pytest.mark.parametrize(
    ("streams", "kbps", "lag_s", "setting", "safe_load"),
    [
        (400, 400_000, 0.0, 1000, Capacity(1000, "streams")),
        (400, 800_000, 0.25, 1000, Capacity(400, "lag")),
        (3, 3000, 0.5, 1000, Capacity(100, "lag")),  # so few viewers are not the cause
        (3000, 0, 0.5, 100_000, Capacity(3000, "lag")),
        (0, 50_000, 0.5, 1000, Capacity(1000, "streams")),
        (400, 400_000, 1.0, 0, Capacity(0, "streams")),
        (400, 9_000_000, 0.0, 1000, Capacity(1000, "streams")),
    ],
)
def test_safe_load(streams, kbps, lag_s, setting, safe_load):
    assert judged(ServedNow(streams, kbps, 0), lag_s, setting).capacity == safe_load


@pytest.mark.parametrize(
    ("fitting", "expected"), [(1000, (1000, "streams")), (509, (500, "bandwidth")), (0.1, (1, "bandwidth"))]
)
def test_bandwidth_limits_the_safe_load(fitting, expected):
    assert Capacity(1000, "streams").within_bandwidth(fitting) == Capacity(*expected)


@given(st.integers(0, 5000), st.integers(0, 10**7), st.floats(0, 3))
def test_safe_load_is_between_one_viewer_and_the_setting(streams, kbps, lag_s):
    assert 1 <= judged(ServedNow(streams, kbps, 0), lag_s).capacity.viewers <= 1000


def capacities(counts, config=None):
    """What a node without a count reports with these numbers of viewers, one after the other."""
    judge = Judge(config or Config(node=NodeConfig(name="pune")), estimate=2600)
    state = {"level": 0, "is_failing": False, "is_draining": False}
    return [judge.report(ServedNow(viewers, 0, 0), 0.0, **state).capacity for viewers in counts]


def test_without_a_count_the_capacity_is_the_estimate_until_the_node_is_nearly_full():
    assert set(capacities(range(2080))) == {2600}
    assert judged(ServedNow(1, 0, 0), capacity=None).capacity == (2600, "machine")
    assert capacities([9000, 1900])[-1] == 2600


@pytest.mark.parametrize(("safe_load", "load_high"), [(1.0, 0.9), (0.5, 0.9), (2.0, 0.4)])
def test_the_estimate_gives_way_before_a_film_is_refused_or_a_level_begins(safe_load, load_high):
    config = Config(
        node=NodeConfig(name="pune"),
        admission=AdmissionConfig(safe_load=safe_load),
        monsoon=MonsoonConfig(load_high=load_high),
    )
    counts = range(0, 100_000, 37)
    for viewers, capacity in zip(counts, capacities(counts, config), strict=True):
        assert has_room(viewers, capacity, load_limit(Priority.VOD, safe_load))
        assert viewers / capacity < 0.9 * load_high


@given(st.integers(0, 50_000))
def test_a_viewer_who_comes_and_goes_does_not_move_the_estimate(viewers):
    assert len(set(capacities([viewers + 1, viewers] * 3))) == 1


def test_lag_limits_a_node_without_a_count():
    assert judged(ServedNow(4000, 0, 0), 0.25, capacity=None).capacity == (4000, "lag")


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
    assert (last and (last.viewers, last.limit)) == (limit and (pytest.approx(limit[0], rel=0.15), limit[1]))


def test_measured_capacity_ignores_noise_and_ends_with_the_strain():
    limits = measured(*((Strain(processor=share), 1000) for share in (0.5, 0.5, 0.51, 0.49, 0.05)))
    assert len(set(limits[10:40])) == 1
    assert limits[-1] is None


def test_a_short_burst_of_new_viewers_does_not_fill_a_node_but_a_long_one_does():
    capacity = MeasuredCapacity(queue_max_s=0.25)
    limits = [capacity.update(Strain(processor=0.95 * bool(now)), 500 * now, now) for now in range(12)]
    assert not any(limits[:5])
    assert limits[-1].viewers < 5500


def test_what_viewers_have_cost_limits_a_burst_before_the_node_is_busy():
    capacity = MeasuredCapacity(queue_max_s=0.25)
    for now in range(10):
        capacity.update(Strain(processor=0.4), 1000, now)
    assert capacity.update(Strain(processor=0.45), 1900, 10).viewers == 2000


@pytest.mark.parametrize(
    ("strain", "viewers_min", "viewers_max"),
    [(Strain(processor=0.95), 15, 20), (Strain(queue_s=0.3), 20, 20), (Strain(processor=0.4), 700, 900)],
    ids=["busy", "late", "half idle"],
)
def test_capacity_with_few_viewers_and_many_renditions(strain, viewers_min, viewers_max):
    capacity = MeasuredCapacity(queue_max_s=0.25)
    limits = [capacity.update(strain, 20, now, renditions=200) for now in range(10)]
    assert viewers_min <= limits[-1].viewers <= viewers_max


@pytest.mark.parametrize(
    ("lag_s", "is_failing", "is_draining", "expected"),
    [
        (0, False, False, 100),
        (0.05, False, False, 100),
        (0.525, False, False, 50),
        (1, False, False, 0),
        (9, False, False, 0),
        (0, True, False, 50),
        (0.525, True, False, 25),
        (0, False, True, 0),
    ],
)
def test_health_falls_with_lag_and_failing_fills(lag_s, is_failing, is_draining, expected):
    assert (
        judged(ServedNow(0, 0, 0), lag_s, is_failing=is_failing, is_draining=is_draining).load.health
        == expected
    )


def test_load_report():
    load = judged(ServedNow(7, 1000, 10), 0.03, 100, level=3).load
    assert load == Load(streams=7, kbps=1000, rps=10, capacity=100, health=100, lag_ms=20, level=3)
