from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from decide import views
from decide.views import view
from edge.decide.origins.popularity import FADE_S, STALE_AFTER_S, TRENDS_MAX, popular_segments, stream_of
from edge.model import HotSegment, Status
from edge.state.reports import Report

NOW = 1000.0


def node(name, rates, *, reported_at=NOW, lang="", **fields):
    """A node that reports these request rates; by default it is the only one of its zone."""
    fields = {"zone": name, "tags": {"lang": lang} if lang else {}} | fields
    segments = tuple(HotSegment(path, rate) for path, rate in rates.items())
    return replace(views.node(name, **fields), top=Report(1, segments, reported_at))


def trends(*nodes, prefer=()):
    return popular_segments(view(*nodes), NOW, prefer)


def scores(*nodes, **options):
    return {trend.path: trend.score for trend in trends(*nodes, **options)}


def test_rates_are_added_up_over_nodes_and_zones():
    first, *others = trends(
        node("a", {"/1": 10.0, "/2": 4.0}, zone="west"),
        node("b", {"/1": 5.0}, zone="west"),
        node("c", {"/1": 1.0, "/3": 2.0}, zone="north"),
    )
    assert (first.path, first.rate, first.nodes) == ("/1", 16.0, ("a", "b", "c"))
    assert first.zones == (("north", 1.0), ("west", 15.0))
    assert {trend.path for trend in others} == {"/2", "/3"}


@pytest.mark.parametrize(
    ("status", "rate"), [(Status.SUSPECT, 3.0), (Status.UNREACHABLE, 1.0), (Status.LEFT, 1.0)]
)
def test_unreachable_nodes_do_not_count(status, rate):
    [trend] = trends(node("a", {"/1": 1.0}), node("b", {"/1": 2.0}, status=status))
    assert trend.rate == rate


def test_old_reports_lose_weight():
    def rate_after(age_s):
        return sum(
            trend.rate for trend in trends(node("a", {}), node("b", {"/1": 8.0}, reported_at=NOW - age_s))
        )

    assert rate_after(STALE_AFTER_S) == 8.0
    assert rate_after(STALE_AFTER_S + FADE_S) == pytest.approx(8.0 / 2.71828, rel=0.001)
    assert rate_after(STALE_AFTER_S + 5 * FADE_S) == 0.0


def test_requests_in_the_same_zone_region_or_language_weigh_more():
    me = node("a", {}, zone="pune", region="west", lang="mr+hi")
    found = scores(
        me,
        node("b", {"/zone": 8.0}, zone="pune"),
        node("c", {"/region": 8.0}, zone="mumbai", region="west"),
        node("d", {"/language": 8.0}, zone="delhi", region="north", lang="hi"),
        node("e", {"/other": 8.0}, zone="chennai", region="south", lang="ta+en"),
    )
    assert list(found.items()) == [("/zone", 8.0), ("/language", 4.0), ("/region", 4.0), ("/other", 2.0)]


def test_preferred_paths_count_twice():
    found = scores(node("a", {"/m/hi/1.m4s": 3.0, "/m/ta/1.m4s": 5.0}), prefer=("*/hi/*",))
    assert found == {"/m/hi/1.m4s": 6.0, "/m/ta/1.m4s": 5.0}


def test_number_of_trends_is_limited_and_equal_ones_are_sorted_by_path():
    found = trends(*(node(f"n{number:03}", {f"/{number:03}": 1.0}, zone="x") for number in range(200)))
    assert [trend.path for trend in found] == [f"/{number:03}" for number in range(TRENDS_MAX)]


@pytest.mark.parametrize(
    ("path", "stream"),
    [
        ("/live/v240/17.m4s", "/live/v240/#.m#s"),
        ("/live/seg-17-v1-a1.ts", "/live/seg-#-v#-a#.ts"),
        ("/live/init.mp4", "/live/init.mp#"),
        ("17", "#"),
    ],
)
def test_stream_of_a_segment(path, stream):
    assert stream_of(path) == stream


RATES = st.dictionaries(st.sampled_from(["/1", "/2", "/3"]), st.floats(0.1, 1e6), min_size=1, max_size=3)


@given(st.dictionaries(st.sampled_from("abcdefgh"), RATES, min_size=1), st.data())
def test_each_report_counts_once(reports, data):
    nodes = [node(name, rates, zone=data.draw(st.sampled_from("xy"))) for name, rates in reports.items()]
    found = {trend.path: trend for trend in trends(*nodes)}
    assert set(found) == {path for rates in reports.values() for path in rates}
    for path, trend in found.items():
        names = [name for name, rates in reports.items() if path in rates]
        assert sorted(trend.nodes) == sorted(names)
        assert trend.rate == pytest.approx(sum(reports[name][path] for name in names))
        assert sum(rate for _, rate in trend.zones) == pytest.approx(trend.rate)
        assert 0.25 * trend.rate * 0.999 <= trend.score <= trend.rate * 1.001
