import pytest
from hypothesis import given
from hypothesis import strategies as st

from decide.views import node, view
from edge.config import MonsoonConfig
from edge.decide.origins.popularity import Trend
from edge.decide.origins.prewarm import (
    READY_MAX,
    READY_S,
    ByteBudget,
    ReadyStreams,
    may_prefetch,
    select_rewinds,
)
from edge.decide.overload.policy import policy_for_level
from edge.model import Status


def trend(path, score, *nodes):
    return Trend(path, 2 * score, score, (("west", 2 * score),), nodes)


CLUSTER = view(node("a"), node("b"), node("c"), node("lost", status=Status.SUSPECT))
TRENDS = [
    trend("/popular", 50.0, "b", "c"),
    trend("/requested-here", 40.0, "a", "b"),
    trend("/only-on-a-lost-node", 30.0, "lost"),
    trend("/half-as-popular", 3.0, "c", "lost"),
    trend("/unpopular", 1.0, "b"),
]


def test_rewinds_are_fetched_if_they_are_popular_elsewhere():
    assert select_rewinds(TRENDS, CLUSTER, 5.0) == ["/popular", "/only-on-a-lost-node"]


@pytest.mark.parametrize(
    ("viewers", "score", "is_fetched"),
    [(30, 0.25, True), (30, 0.15, False), (1000, 1.9, False), (1000, 2.0, True), (90_000, 5.0, True)],
)
def test_by_default_what_counts_as_popular_follows_the_audience(viewers, score, is_fetched):
    cluster = view(node("a"), node("b", viewers, zone="west"))
    rewind = Trend("/7.m4s", 4 * score, score, (("west", 4 * score),), ("b",))
    assert bool(select_rewinds([rewind], cluster, None)) == is_fetched
    assert bool(ReadyStreams(None).update([trend("/main", score / 50, "b")], cluster, 0)) == is_fetched


@pytest.mark.parametrize("level", range(5))
def test_a_node_prefetches_below_level_4(level):
    assert may_prefetch(CLUSTER, policy_for_level(level, MonsoonConfig())) == (level < 4)


def test_a_node_without_viewers_prefetches_nothing():
    policy = policy_for_level(0, MonsoonConfig())
    assert not may_prefetch(view(node("a", capacity=0), node("b"), node("c")), policy)
    assert not may_prefetch(view(me="unknown"), policy)


@given(st.lists(st.tuples(st.floats(0, 0.5), st.integers(1, 5000)), min_size=1, max_size=200))
def test_budget_is_exceeded_by_one_fetch_at_most(fetches):
    budget, now, spent = ByteBudget(1000), 0.0, 0
    for pause_s, size in fetches:
        now += pause_s
        if budget.has_bytes(now):
            assert spent < 1000 * (now + 2) + 1e-6
            budget.spend(size)
            spent += size


def test_budget_saves_two_seconds_at_most_and_can_be_scaled():
    budget = ByteBudget(1000)
    assert budget.has_bytes(3600.0)
    budget.spend(2000)
    assert not budget.has_bytes(3600.0)
    budget.scale(4)
    assert budget.has_bytes(3600.1)
    budget.spend(1399)
    assert not budget.has_bytes(3600.2)
    assert budget.has_bytes(3700.0)
    budget.spend(7999)
    assert budget.has_bytes(3700.0)


@pytest.mark.parametrize(
    ("zone", "viewers", "score_at", "ready_s"),
    [
        ("north", 0, lambda _: 0.09, 0),
        ("north", 0, lambda _: 5, READY_S),
        ("north", 0, lambda second: 5 + second % 2, READY_S),
        ("north", 0, lambda second: 1 if 10 < second < 500 else 5, 2 * READY_S),
        ("north", 0, lambda second: 1.02**second, 600),
        ("north", 800, lambda _: 5, 600),
        ("west", 0, lambda _: 5, 600),
    ],
    ids=["rare", "steady", "uneven", "second rise", "rising", "may overflow", "in this zone"],
)
def test_for_how_long_a_stream_is_ready(zone, viewers, score_at, ready_s):
    streams, cluster = ReadyStreams(5.0), view(node("a", zone=zone), node("b", viewers, zone="west"))
    found = [
        streams.update([trend("/main", score_at(second), "b")], cluster, second) for second in range(600)
    ]
    assert found.count(["/main"]) == ready_s


def test_a_stream_is_ready_only_while_sessions_of_it_begin():
    streams, rising = ReadyStreams(5.0), [trend("/main", 5, "b")]
    assert streams.update(rising, CLUSTER, 0) == ["/main"]
    assert streams.update([], CLUSTER, 1) == []
    assert streams.update(rising, CLUSTER, 2 * READY_S) == ["/main"]


def test_only_the_most_popular_streams_are_ready():
    trends = [trend(f"/{score}", score, "b") for score in range(50, 0, -1)]
    streams = ReadyStreams(5.0)
    streams.update([trend("/over", 1000, "b")], CLUSTER, 0)
    assert streams.update(trends, CLUSTER, 1) == [stream.path for stream in trends[:READY_MAX]]
