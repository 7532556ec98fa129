import random

import pytest

from decide.overload.sessions import Sessions
from decide.views import node, view
from edge.decide.overload.admission import (
    Priority,
    load_limit,
    retry_after_s,
)
from edge.decide.routing.router import RoomSearch
from edge.model import Status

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
    assert [one.name for one in RoomSearch(1.0).select(cluster, {}).nodes] == ["b", "g"]
    assert [one.name for one in RoomSearch(1.0).select(cluster, {"b": 1, "g": 5}).nodes] == ["g"]
