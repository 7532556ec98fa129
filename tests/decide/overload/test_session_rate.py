"""The rate of new sessions, with a model of a node's processor."""

from typing import NamedTuple

import pytest

from edge.decide.overload.judge import SessionRate, Strain
from edge.state.overload.session_queue import WAIT_MAX_S, Arrivals, SessionQueue


class Second(NamedTuple):
    arrivals: Arrivals
    backlog_s: float
    is_behind: bool


def rush(viewers_max, running, arriving, start_cost=10, others=()):
    """A node whose processor is used up by `viewers_max`. `arriving` and `others` are for each second."""
    rate, queue = SessionRate(queue_max_s=0.25), SessionQueue()
    backlog_s, seconds = 0.0, []
    for now, count in enumerate([0] * 5 + arriving):
        for at in (now + number / count for number in range(count)):
            if not queue.turns_away(at):
                assert queue.enter(at) <= WAIT_MAX_S
        arrivals = queue.take_arrivals()
        demand = backlog_s + 0.02 + (running + start_cost * arrivals.begun) / viewers_max
        backlog_s = max(0.0, demand - 1)
        running += arrivals.begun
        rate.update(
            Strain(1.0 if now - 5 in others else min(1.0, demand), backlog_s), running, arrivals, now + 1
        )
        queue.set_rate(rate.per_s, now + 1)
        seconds.append(Second(arrivals, backlog_s, rate.is_behind))
    return seconds[5:]


@pytest.mark.parametrize("viewers_max", [500, 20_000])
@pytest.mark.parametrize("load", [0.25, 0.7])
@pytest.mark.parametrize("start_cost", [4, 10, 15])
def test_a_rush_fills_the_node_and_delays_nobody_by_a_segment(viewers_max, load, start_cost):
    running = int(load * viewers_max)
    seconds = rush(viewers_max, running, [3 * viewers_max // start_cost] * 40, start_cost)
    assert max(second.backlog_s for second in seconds) < 2
    assert 0.8 < (running + sum(second.arrivals.begun for second in seconds)) / viewers_max < 0.95
    assert seconds[-1].is_behind


@pytest.mark.parametrize(
    ("running", "arriving", "others"),
    [
        (0, [400] * 20, ()),
        (6000, [1200, 0, 0], ()),
        (6000, [100] * 10, (3, 4)),
        (10, [2] * 20, range(20)),
    ],
    ids=["kick-off at an empty node", "a burst", "two busy seconds", "few viewers on a busy machine"],
)
def test_a_node_with_time_turns_nobody_away(running, arriving, others):
    seconds = rush(20_000, running, arriving, others=others)
    assert [second.arrivals.begun for second in seconds] == arriving
    assert not any(second.is_behind for second in seconds)


@pytest.mark.parametrize(
    ("processor", "turned_away", "stops"),
    [(1.0, 500, True), (1.0, 0, False), (0.8, 500, False)],
    ids=["a busy second in a rush", "a busy second without a rush", "a rush that leaves time"],
)
def test_a_rush_stops_after_its_first_busy_second(processor, turned_away, stops):
    """Requests that wait for a worker to accept them are in no `queue_s`, so only the processor shows the overload."""
    rate = SessionRate(queue_max_s=0.25)
    for now in range(10):
        rate.update(Strain(0.3, 0.0), 1000, Arrivals(), now)
    rate.update(Strain(processor, 0.0), 1400, Arrivals(400, turned_away), 10)
    assert (rate.per_s == 0) == stops


def test_sessions_begin_again_within_seconds_after_a_rush():
    after = rush(20_000, 5000, [6000] * 3 + [50] * 8)[3 + 4 :]
    assert {(second.arrivals, second.is_behind) for second in after} == {((50, 0), False)}


def test_a_new_rate_gives_no_new_burst():
    queue = SessionQueue()
    for _ in range(100):
        queue.set_rate(10, now=0)
        if not queue.turns_away(now=0):
            queue.enter(now=0)
    assert queue.take_arrivals() == (15, 85)
