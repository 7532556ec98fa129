"""Which sources of fills are passed over, and how long to wait for one."""

import random

import pytest

from edge.config import OriginConfig
from edge.decide.origins.source_health import ORIGIN, PATIENCE_MAX_S, PATIENCE_MIN_S, SourceHealth


@pytest.fixture
def health():
    return SourceHealth(OriginConfig(), 0.1, random.Random(1))


def test_a_source_is_passed_over_if_others_deliver_what_it_does_not(health):
    for _ in range(2):
        health.on_answer("a", 0.01, ["b"], 10.0)
    assert health.failing(10.0) == set()
    health.on_answer(ORIGIN, 0.01, ["b"], 10.0)
    assert health.failing(10.0) == {"b"}


def test_an_answer_ends_the_count_of_failures(health):
    for _ in range(9):
        health.on_answer("a", 0.01, ["b"], 10.0)
        health.on_answer("b", 0.01, [], 10.0)
    assert not health.failing(10.0)


def test_after_a_pause_one_request_tries_the_source(health):
    for _ in range(3):
        health.on_answer("a", 0.01, [ORIGIN], 10.0)
    assert health.failing(10.5) == {ORIGIN}
    assert not health.failing(11.0)
    health.on_request(ORIGIN, 11.0)
    assert health.failing(11.0) == {ORIGIN}
    health.on_no_result(ORIGIN)
    assert not health.failing(11.0)
    health.on_request(ORIGIN, 11.0)
    health.on_answer(ORIGIN, 0.01, [], 11.1)
    assert not health.failing(11.1)


def test_a_node_without_connection_is_paused_at_once_and_once_only(health):
    for _ in range(20):  # requests that were sent together
        health.on_unreachable("b", 10.0)
    assert health.failing(10.5) == {"b"}
    assert not health.failing(11.0)


@pytest.mark.parametrize(
    ("took_s", "least_s", "most_s"),
    [(0.002, PATIENCE_MIN_S, PATIENCE_MIN_S), (0.3, 0.3, 0.5), (9.0, PATIENCE_MAX_S, PATIENCE_MAX_S)],
)
def test_patience_follows_from_the_measured_times(health, took_s, least_s, most_s):
    for _ in range(50):
        health.on_answer("a", took_s, [], 10.0)
    assert least_s <= health.patience_s <= most_s


def test_second_requests_have_a_budget_that_grows_with_answers(health):
    while health.may_hedge():
        pass
    for _ in range(100):
        health.on_answer("a", 0.01, [], 10.0)
    assert sum(health.may_hedge() for _ in range(100)) in (9, 10)


@pytest.mark.parametrize(("rtt_s", "patience_s"), [(0.02, 0.25), (0.2, 0.7), (5, 1.05)])
def test_a_far_origin_has_time_for_a_new_connection(health, rtt_s, patience_s):
    for source, took_s in [("", 3 * rtt_s), ("", rtt_s), *[("pune", 0.002)] * 100]:
        health.on_answer(source, took_s, (), 0)
    assert health.patience_s == pytest.approx(patience_s)
