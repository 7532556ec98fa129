"""The newest segment of a watched live playlist is filled before viewers ask for it."""

import asyncio
import time

import pytest

from cache.fake_origin import MEDIA_PLAYLIST, PLAYLIST, SEGMENT, Clock, ask, body_of, edge_cache
from edge.cache.live import LiveStreams

NEXT = "/live/v240/8.m4s"


@pytest.fixture(autouse=True)
def stream(origin):
    for path in (SEGMENT, NEXT):
        origin.serve(path, b"video", {"Cache-Control": "max-age=300"})
    origin.serve(PLAYLIST, MEDIA_PLAYLIST)


def goes_on(origin, name=b"8.m4s", end=b""):
    """Add a segment to the playlist."""
    origin.serve(PLAYLIST, MEDIA_PLAYLIST + b"#EXTINF:2,\n" + name + b"\n" + end)


async def test_the_first_request_for_a_new_segment_is_a_hit(origin):
    clock = Clock()
    async with edge_cache(origin, clock) as cache:
        await ask(cache, PLAYLIST)
        await ask(cache, SEGMENT)
        goes_on(origin)
        clock.now += 2
        assert b"8.m4s" in body_of(await ask(cache, PLAYLIST))
        await asyncio.sleep(0.1)  # the round trip of a viewer
        assert "hit" in (await ask(cache, NEXT)).headers["Cache-Status"]
        assert cache.counters.prefetched == 1
    assert origin.counts[NEXT] == 1


@pytest.mark.parametrize(("query", "prefetched"), [("m=17&mac=a%2Fb", 1), ("auth=exp=9~acl=/live/*", 0)])
async def test_a_query_that_browsers_encode_anew_is_not_prefetched(origin, query, prefetched):
    async with edge_cache(origin, Clock()) as cache:
        await ask(cache, SEGMENT)
        goes_on(origin, f"8.m4s?{query}".encode())
        await ask(cache, PLAYLIST)
        assert cache.counters.prefetched == prefetched


async def test_nothing_is_prefetched_for_unwatched_streams(origin):
    clock = Clock()
    async with edge_cache(origin, clock) as cache:
        await ask(cache, PLAYLIST)
        await ask(cache, "/live/v1080/7.m4s")
        await ask(cache, SEGMENT)
        goes_on(origin)
        clock.now += 20  # the viewer has left
        await ask(cache, PLAYLIST)
        assert cache.counters.prefetched == 0


async def test_a_slow_segment_does_not_delay_the_playlist(origin):
    clock = Clock()
    release = origin.hold(NEXT)
    async with edge_cache(origin, clock) as cache:
        await ask(cache, SEGMENT)
        goes_on(origin)
        began = time.monotonic()
        assert (await ask(cache, PLAYLIST)).status == 200
        assert time.monotonic() - began < 0.1
        release.set()


@pytest.mark.parametrize(
    ("name", "end"), [(b"gone.m4s", b""), (b"../../../etc", b""), (b"8.m4s", b"#EXT-X-ENDLIST\n")]
)
async def test_a_missing_or_ended_newest_segment_is_ignored(origin, name, end):
    async with edge_cache(origin, Clock()) as cache:
        await ask(cache, SEGMENT)
        goes_on(origin, name, end)
        assert (await ask(cache, PLAYLIST)).status == 200
    assert origin.counts[NEXT] == 0


def test_the_number_of_watched_folders_is_limited(monkeypatch):
    monkeypatch.setattr("edge.cache.live.PATTERNS_MAX", 2)
    live = LiveStreams(Clock())
    for folder in "abc":
        live.on_viewer_request(f"/{folder}/1.ts")
    assert [live.is_watched(f"/{folder}/2.ts") for folder in "abc"] == [False, True, True]
