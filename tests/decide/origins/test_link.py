"""Decisions about a thin link to the origin."""

import pytest

from edge.decide.origins.link import RACES_MAX, ArrivingSegment, OriginLink

DWELL_S, SEGMENT_S = 10.0, 2.0
KBPS = {"low": 300, "mid": 700, "high": 1500, "other-high": 1400}


@pytest.fixture
def link():
    return OriginLink(DWELL_S)


def late(link, at, *names, delay=1.0):
    """Segments of these renditions, which have begun at a time, are late by some durations."""
    now = at + (1 + delay) * SEGMENT_S
    for name in names:
        link.on_segment(KBPS[name] * 250, at)
        link.on_slow(now)
        link.on_late(ArrivingSegment(name, KBPS[name] * 250, SEGMENT_S, at, delay), now)
    return withdrawn(link, now)


def withdrawn(link, now):
    link.update(lambda name: name != "low", now)
    return sorted(link.withdrawn)


def race(link, now, *, won, from_origin=True):
    assert link.begin_race(now, from_origin=from_origin)
    link.end_race(now, from_origin=from_origin, won=won)


def test_one_hiccup_withdraws_nothing(link):
    assert late(link, 0, "high", "mid", "low", delay=3) == []
    assert late(link, 40, "high") == []
    assert not link.is_short(44)


@pytest.mark.parametrize(("segments", "delay"), [(2, 0.7), (4, 0.3), (100, 0.2), (100, 0.0)])
def test_delays_that_players_can_absorb_withdraw_nothing(link, segments, delay):
    for number in range(segments):
        assert late(link, number * SEGMENT_S, "high", "mid", delay=delay) == []
    assert link.is_short(segments * SEGMENT_S + 2)


def test_a_segment_that_has_caught_up_does_not_count(link):
    late(link, 0, "high")
    late(link, 0, "high", delay=-0.2)
    assert late(link, 2, "high") == []


def test_small_delays_add_up(link):
    assert [late(link, at, "high", delay=0.5) for at in (0, 2, 4)] == [[], [], ["high"]]


def test_renditions_are_withdrawn_from_the_top_as_long_as_segments_are_late(link):
    late(link, 0, "high", "mid")
    assert late(link, 2, "mid") == ["high"]
    assert late(link, 4, "mid") == ["high"]  # it has shared the link with what was aborted
    assert late(link, 6, "mid", "low") == ["high"]
    assert late(link, 8, "mid", "low") == ["high", "mid"]
    assert late(link, 12, "low") == late(link, 14, "low") == ["high", "mid"]
    assert link.is_short(1000)


def test_similar_renditions_of_several_streams_are_withdrawn_together(link):
    late(link, 0, "high", "other-high", "mid")
    assert late(link, 2, "high") == ["high", "other-high"]


def test_renditions_return_from_the_bottom_once_segments_arrive_quickly(link):
    for at, name in ((0, "high"), (2, "high"), (8, "mid"), (10, "mid")):
        late(link, at, name)
    link.on_slow(30)
    assert withdrawn(link, 49) == ["high", "mid"]
    assert withdrawn(link, 50) == withdrawn(link, 69) == ["high"]
    assert withdrawn(link, 70) == []
    assert not link.is_short(70)


def test_a_rendition_that_has_returned_too_early_stays_away_twice_as_long(link):
    late(link, 0, "high")
    late(link, 2, "high")
    assert withdrawn(link, 27) == []
    late(link, 28, "high")
    assert late(link, 30, "high") == withdrawn(link, 73) == ["high"]
    assert withdrawn(link, 74) == []


def test_a_lost_race_is_repeated_ever_more_rarely(link):
    race(link, 0, won=False)
    assert not link.begin_race(9, from_origin=True)
    race(link, 10, won=False)
    assert not link.begin_race(29, from_origin=True)
    assert not link.prefers_detour


def test_only_one_race_runs_until_the_detour_has_won(link):
    assert link.begin_race(0, from_origin=True)
    assert not link.begin_race(0, from_origin=True)
    link.end_race(0, from_origin=True, won=True)
    assert sum(link.begin_race(0, from_origin=True) for _ in range(100)) == RACES_MAX


def test_the_detour_ends_after_a_fast_probe_with_a_large_segment(link):
    link.on_segment(400_000, 0)
    race(link, 0, won=True)
    assert not link.begin_probe(400_000, 9)
    assert not link.begin_probe(20_000, 10)
    assert link.begin_probe(400_000, 10)
    assert not link.begin_probe(400_000, 11)
    link.on_fast_probe(11)
    assert not link.prefers_detour
    race(link, 13, won=True)  # the link was still too thin for all segments
    assert not link.begin_probe(400_000, 32)
    assert link.begin_probe(400_000, 33)


def test_the_detour_ends_if_the_origin_is_faster_or_nobody_watches(link):
    race(link, 0, won=True)
    race(link, 1, won=True, from_origin=False)
    assert not link.prefers_detour
    link.on_segment(1000, 2)
    race(link, 2, won=True)
    withdrawn(link, 62)
    assert link.prefers_detour
    withdrawn(link, 63)
    assert not link.prefers_detour
