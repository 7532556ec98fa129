"""The parts of a divided cache are judged as one."""

import pickle

import pytest

from cache.fake_origin import Clock, create_cache
from edge.cache.reports import add_report, follow, origin_snapshot, take_report
from edge.cache.settings import CacheSettings
from edge.decide.origins.link import ArrivingSegment


@pytest.fixture
def caches():
    """The sums, and two parts."""
    return [create_cache(CacheSettings(origin="http://127.0.0.1:9"), Clock()) for _ in range(3)]


def exchange(sums, *parts):
    for number, part in enumerate(parts):
        add_report(sums, number, pickle.loads(pickle.dumps(take_report(part))))
    for part in parts:
        follow(part, origin_snapshot(sums))


def test_each_count_is_added_once(caches):
    sums, *parts = caches
    for part in parts:
        part.counters.fills += 2
        part.counters.fill_errors["tls"] += 1
        part.counters.fill_s["peer"].observe(0.25)
    exchange(*caches)
    exchange(*caches)
    counters = sums.counters
    assert (counters.fills, counters.fill_errors, counters.fill_s["peer"].total) == (4, {"tls": 2}, 0.5)
    assert not take_report(parts[0]).has_news


def test_a_stream_of_another_part_shows_that_the_origin_works(caches):
    sums, first, second = caches
    for _ in range(5):
        first.remedies.outages.on_fill("", "/off-air/7.m4s", failed=True)
        second.remedies.outages.on_fill("", "/live/7.m4s", failed=False)
    exchange(*caches)
    sums.remedies.outages.update(0.0)
    exchange(*caches)
    assert [first.remedies.outages.covers("", path) for path in ("/off-air/8.m4s", "/new/1.m4s")] == [
        True,
        False,
    ]


def test_only_the_highest_late_rendition_of_all_parts_is_withdrawn(caches):
    sums, *parts = caches
    sums.remedies.links.set_enabled(enabled=True)
    for at in (0.0, 2.0):
        for part, playlist, size in zip(parts, ("/sd.m3u8", "/hd.m3u8"), (100_000, 900_000), strict=True):
            part.remedies.links.state_of("").on_late(ArrivingSegment(playlist, size, 2.0, at, 1.0), at + 4)
    exchange(*caches)
    sums.remedies.links.state_of("").update(lambda _: True, 6.0)
    exchange(*caches)
    assert [list(part.remedies.links.state_of("").withdrawn) for part in parts] == [["/hd.m3u8"]] * 2


def test_an_origin_is_down_from_the_first_pause_until_the_first_success(caches):
    whole, first, second = (cache.origins.pools[""] for cache in caches)
    while first.is_up(first.states[0]):
        first.on_failure(first.states[0], "connect", 0.0)
    second.on_failure(second.states[0], "connect", 0.0)
    exchange(*caches)
    assert not any(pool.is_up(pool.states[0]) for pool in (whole, first, second))
    second.on_success(second.states[0], 1.0)
    exchange(*caches)
    assert all(pool.is_up(pool.states[0]) for pool in (whole, first, second))


def test_parts_follow_the_health_checks(caches):
    whole, first, _ = (cache.origins.pools[""] for cache in caches)
    for passed in (False, True):
        while whole.is_up(whole.states[0]) != passed:
            whole.on_check(whole.states[0], passed, 0.0)
        exchange(*caches)
        assert first.is_up(first.states[0]) == passed
