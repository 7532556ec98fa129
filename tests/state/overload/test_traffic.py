import math
import random

import pytest
from hypothesis import given
from hypothesis import strategies as st

from edge.model import HotSegment
from edge.state.overload.traffic import HotSegments, Traffic
from edge.state.smoothing import RATE_TAU_S, DecayingSum
from edge.state.viewers.active import VIEWER_TTL_S


def test_rate_of_steady_requests():
    requests = DecayingSum()
    for tick in range(400):
        requests.add(5, tick / 10)
    assert requests.rate(40.0) == pytest.approx(50, rel=0.05)
    assert requests.rate(40.0 + RATE_TAU_S) == pytest.approx(50 / math.e, rel=0.05)


@given(st.lists(st.tuples(st.integers(0, 9), st.floats(0, 20)), max_size=60))
def test_rate_is_never_negative_if_the_clock_goes_back(amounts):
    requests, total = DecayingSum(), sum(amount for amount, _ in amounts)
    for amount, at in amounts:
        requests.add(amount, at)
        assert 0 <= requests.rate(at) <= total / RATE_TAU_S


def test_top_segments_are_sorted_by_rate_then_by_path():
    hot = HotSegments()
    for path, requests in (("/b", 2), ("/c", 2), ("/a", 1), ("/d", 7), ("/e", 3), ("/f", 1)):
        hot.add(path, 1.0, requests)
    assert [segment.path for segment in hot.top(1.0)] == ["/d", "/e", "/b", "/c", "/a"]
    assert hot.top(1.0)[0] == HotSegment("/d", round(7 / RATE_TAU_S, 1))
    assert hot.top(60.0) == ()


@given(st.lists(st.tuples(st.integers(0, 30), st.integers(1, 50), st.floats(0.01, 1)), max_size=100))
def test_top_segments_do_not_depend_on_how_often_they_were_asked_for(steps):
    asked, unasked, now = HotSegments(8), HotSegments(8), 0.0
    for number, requests, pause_s in steps:
        now += pause_s
        for hot in (asked, unasked):
            hot.add(f"/{number}", now, requests)
        asked.top(now)
    assert asked.top(now) == unasked.top(now)


def true_rates(requests, now):
    """What a table without a limit would report."""
    rates = {}
    for path, at in requests:
        rates[path] = rates.get(path, 0.0) + math.exp((at - now) / RATE_TAU_S) / RATE_TAU_S
    return rates


def relative_errors(capacity, requests, now):
    """How much a table of this capacity overestimates each of its paths, relative to the allowed error."""
    hot = HotSegments(capacity)
    for path, at in requests:
        hot.add(path, at)
    assert len(hot) <= 2 * capacity
    rates = true_rates(requests, now)
    allowed = sum(rates.values()) / (capacity + 1)
    assert all(rate <= allowed * 1.01 for path, rate in rates.items() if path not in hot)
    return [(hot._sums[path].rate(now) - rate) / allowed for path, rate in rates.items() if path in hot]


@given(
    st.lists(st.tuples(st.integers(0, 60), st.floats(0, 2)), min_size=30, max_size=300), st.integers(1, 16)
)
def test_rates_are_never_too_low_and_too_high_by_a_limited_amount(steps, capacity):
    """The error bound of Space-Saving holds for decaying sums, plus 1% as they do not decay within a millisecond."""
    requests, now = [], 0.0
    for number, pause_s in steps:
        now += pause_s / 10
        requests.append((f"/{number}", now))
    assert all(-0.01 <= error <= 1.01 for error in relative_errors(capacity, requests, now))


def test_top_segments_of_zipf_distributed_requests():
    """5,000 paths and 60,000 requests in 30 s, with a table of 64 to 128 paths."""
    rng = random.Random(7)
    paths = rng.choices(range(5000), [1 / (rank + 1) for rank in range(5000)], k=60_000)
    requests = [(f"/{path}", number / 2000) for number, path in enumerate(paths)]
    hot = HotSegments(64)
    for path, at in requests:
        hot.add(path, at)
    rates = true_rates(requests, 30.0)
    hottest = sorted(rates, key=lambda path: -rates[path])
    top = hot.top(30.0)
    assert {segment.path for segment in top[:3]} <= set(hottest[:4])
    assert max(relative_errors(64, requests, 30.0)) <= 1
    assert all(segment.rate <= rates[segment.path] + sum(rates.values()) / 65 + 0.05 for segment in top)


def test_hot_segment_stays_in_the_table_while_a_crawler_requests_all_others():
    hot = HotSegments(capacity=16)
    for number in range(2000):
        hot.add(f"/cold/{number}", number / 1000)
        hot.add("/hot", number / 1000)
    assert hot.top(2.0)[0].path == "/hot"


def test_load_report():
    node = Traffic()
    for tick in range(200):
        node.record(f"viewer {tick % 7}", "/live/1.m4s", 12_500, tick / 10)
    load = node.served(20.0)
    assert load.viewers == 7
    assert load.rps == pytest.approx(10, abs=1)
    assert load.kbps == pytest.approx(1000, rel=0.05)
    assert (node.requests_total, node.bytes_total) == (200, 200 * 12_500)
    assert node.top(20.0)[0].path == "/live/1.m4s"


def test_path_that_is_too_long_for_gossip_is_not_reported():
    node = Traffic()
    node.record("viewer", "/" + 600 * "x", 1, 0.0)
    assert node.top(0.0) == ()
    assert node.requests_total == 1


def test_small_differences_of_a_high_rate_do_not_change_the_report():
    reports = set()
    for extra in range(10):
        node = Traffic()
        for _ in range(30_000 + extra):
            node.record("viewer", None, 0, 0.0)
        reports.add(node.served(0.0))
    assert len(reports) == 1


def test_viewer_is_watching_until_some_time_after_the_latest_request():
    node = Traffic()
    node.record("a", None, 0, 0.0)
    assert node.is_watching("a", VIEWER_TTL_S - 0.1)
    assert not node.is_watching("a", VIEWER_TTL_S)
    assert not node.is_watching("b", 0.0)
    assert (node.viewer_count(1.0), node.viewer_count(VIEWER_TTL_S)) == (1, 0)
