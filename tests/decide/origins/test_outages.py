"""For which streams and services the origin fails."""

import pytest

from edge.config import MonsoonConfig
from edge.decide.origins.outages import STREAMS_MAX, WINDOW_S, Outages, Stream

HOLD_S = 2 * MonsoonConfig().dwell_s


@pytest.fixture
def outages():
    return Outages(MonsoonConfig())


def fill(outages, folder, count, *, failed, service=""):
    for number in range(count):
        outages.on_fill(service, f"{folder}{number}.ts", failed=failed)


def test_share_of_failed_fills_in_the_last_seconds(outages):
    fill(outages, "/a/", 6, failed=False)
    outages.update(1.0)
    assert outages.failed_share == 0.0
    fill(outages, "/a/", 2, failed=True)
    outages.update(2.0)
    assert (outages.failed_share, outages.streams) == (0.25, [])
    outages.update(1.0 + WINDOW_S)
    assert (outages.failed_share, outages.streams) == (1.0, [Stream(""), Stream("", "/a/")])
    outages.update(20.0)
    assert outages.failed_share == 0.0


def test_channels_that_are_off_air_say_nothing_about_one_that_works(outages):
    for channel in range(5):
        fill(outages, f"/off-{channel}/", 100, failed=True)
    fill(outages, "/on/", 2, failed=False)
    outages.update(1.0)
    assert outages.covers("", "/off-3/main.m3u8")
    assert not outages.covers("", "/on/1.ts")
    assert not outages.covers("", "/never-requested/1.ts")
    assert (outages.failed_share, outages.is_failing(1.0)) == (0.0, False)


def test_a_service_that_fails_has_an_outage_alone(outages):
    fill(outages, "/thumbs/", 3, failed=True, service="thumbs")
    outages.update(1.0)
    assert outages.covers("thumbs", "/thumbs/other/1.jpg")
    assert not outages.covers("films", "/films/1.ts")
    assert outages.failed_share == 1.0  # nobody has requested anything else
    fill(outages, "/films/", 2, failed=False, service="films")
    outages.update(2.0)
    assert (outages.failed_share, outages.is_failing(2.0)) == (0.0, False)
    assert outages.covers("thumbs", "/thumbs/1.jpg")


def test_single_fills_of_many_films_count_together(outages):
    outages.on_fill("", "/film-1/1.ts", failed=True)
    outages.update(1.0)
    assert outages.streams == []
    outages.on_fill("", "/film-2/1.ts", failed=True)
    outages.update(2.0)
    assert outages.streams == [Stream("")]


def test_a_stream_that_works_ends_the_outage_of_its_service_at_once(outages):
    fill(outages, "/off/", 3, failed=True)
    outages.update(1.0)
    assert outages.covers("", "/on/1.ts")
    fill(outages, "/on/", 2, failed=False)
    outages.update(1.5)
    assert outages.streams == [Stream("", "/off/")]


def test_an_outage_outlasts_the_failures(outages):
    fill(outages, "/a/", 2, failed=True)
    outages.update(0.0)
    outages.update(HOLD_S - 1)
    assert outages.covers("", "/a/1.ts")
    outages.update(HOLD_S)
    assert outages.streams == []


def test_a_node_is_failing_until_its_fills_work_again(outages):
    fill(outages, "/a/", 6, failed=False)
    fill(outages, "/a/", 2, failed=True)
    outages.update(1.0)
    assert not outages.is_failing(1.0)
    fill(outages, "/a/", 1, failed=True)
    outages.update(2.0)
    assert outages.is_failing(2.0)
    outages.update(20.0)  # nobody requested anything
    assert outages.is_failing(20.0)
    assert not outages.is_failing(32.0)
    fill(outages, "/a/", 2, failed=False)
    outages.update(21.0)
    assert not outages.is_failing(21.0)


def test_the_number_of_streams_is_limited(outages):
    for second in range(3):
        for number in range(2 * STREAMS_MAX):
            fill(outages, f"/{second}/{number}/", 2, failed=True)
        outages.update(second)
    assert len(outages.streams) <= STREAMS_MAX + 1
    assert outages.covers("", "/any/1.ts")
