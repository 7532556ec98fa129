"""Requests for the next segment of a live playlist wait for at most half its duration."""

import asyncio
import time

import pytest
from aiohttp import web

from cache.fake_origin import MEDIA_PLAYLIST, PLAYLIST, SEGMENT, ask, edge_cache
from edge.cache.live import LiveStreams
from edge.cache.upstream.fetch import Expected, Listing
from edge.cache.upstream.peer import LISTING_HEADER, expected_by
from edge.http.services import ServiceIndex
from edge.playlists.parse import parse_playlist
from wait import until

NEXT = "/live/v240/8.m4s"
HINTED = "/live/v240/8.3.m4s"
LATER = {"Cache-Control": "max-age=60"}  # of all responses, even 404
HINT = b'#EXT-X-PRELOAD-HINT:TYPE=PART,URI="8.3.m4s"\n'


@pytest.fixture(autouse=True)
def stream(origin):
    origin.serve(SEGMENT, b"video", LATER)
    origin.serve(PLAYLIST, MEDIA_PLAYLIST + HINT)
    for path in (NEXT, HINTED):
        origin.serve(path, status=404, headers=LATER)


async def held(cache, origin, path=NEXT):
    """Request the playlist and then a segment that does not exist yet."""

    async def status():
        return (await ask(cache, path)).status

    await ask(cache, PLAYLIST)
    viewer = asyncio.create_task(status())
    await origin.arrivals(path)
    await until(lambda: cache.counters.held == 1)
    return viewer


@pytest.mark.parametrize("path", [NEXT, HINTED])
async def test_an_upcoming_segment_is_served_as_soon_as_it_exists(origin, clock, path):
    async with edge_cache(origin, clock) as cache:
        viewer = await held(cache, origin, path)
        assert not viewer.done()
        origin.serve(path, b"video", LATER)
        async with asyncio.timeout(1):
            assert await viewer == 200
        assert "hit" in (await ask(cache, path)).headers["Cache-Status"]
        assert (cache.counters.held, cache.counters.held_in_vain, cache.counters.fills) == (1, 0, 2)


async def test_a_playlist_that_lists_the_segment_ends_the_wait(origin, clock):
    origin.serve(PLAYLIST, MEDIA_PLAYLIST.replace(b"DURATION:2", b"DURATION:16"))
    async with edge_cache(origin, clock, hold_max_s=4.0) as cache:
        viewer = await held(cache, origin)
        origin.serve(NEXT, b"video", LATER)
        origin.serve(PLAYLIST, MEDIA_PLAYLIST + b"#EXTINF:2,\n8.m4s\n")
        clock.now += 9
        await ask(cache, PLAYLIST)
        async with asyncio.timeout(0.5):  # the next attempt would be after a second
            assert await viewer == 200


async def test_100_requests_for_a_missing_segment_wait_together(origin, clock):
    async with edge_cache(origin, clock) as cache:
        await ask(cache, PLAYLIST)
        began = time.monotonic()
        answers = await asyncio.gather(*(ask(cache, NEXT) for _ in range(100)))
        assert 0.9 < time.monotonic() - began < 2.0
        assert {one.status for one in answers} == {404}
        assert origin.counts[NEXT] == 5
        assert (cache.counters.held, cache.counters.held_in_vain) == (1, 1)
        assert (await ask(cache, NEXT)).status == 404
        assert origin.counts[NEXT] == 5  # the 404 is stored
        clock.now += 0.6  # only briefly, in spite of its Cache-Control
        origin.serve(NEXT, b"video", LATER)
        assert (await ask(cache, NEXT)).status == 200


async def test_a_listed_segment_has_no_stored_404(origin, clock):
    async with edge_cache(origin, clock, hold_max_s=0.0) as cache:
        assert (await ask(cache, NEXT)).status == 404  # with a max-age of a minute
        origin.serve(NEXT, b"video", LATER)
        origin.serve(PLAYLIST, MEDIA_PLAYLIST + b"#EXTINF:2,\n8.m4s\n")
        await ask(cache, PLAYLIST)
        assert (await ask(cache, NEXT)).status == 200


@pytest.mark.parametrize("path", ["/live/v240/9.m4s", "/live/v240/x8.m4s", "/live/v240/6.m4s"])
async def test_other_missing_segments_are_a_404_immediately(origin, clock, path):
    async with edge_cache(origin, clock) as cache:
        await ask(cache, PLAYLIST)
        assert (await ask(cache, path)).status == 404
        assert (origin.counts[path], cache.counters.held) == (1, 0)


async def test_the_number_of_awaited_segments_is_limited(origin, clock):
    async with edge_cache(origin, clock, holds_max=1) as cache:
        viewer = await held(cache, origin)
        assert (await ask(cache, HINTED)).status == 404
        assert cache.counters.held == 1
        assert await viewer == 404


async def test_an_origin_error_ends_the_wait(origin, clock):
    async with edge_cache(origin, clock, retry_share=0.0) as cache:
        viewer = await held(cache, origin)
        origin.serve(NEXT, status=501)
        assert await viewer == 502
        assert cache.counters.held_in_vain == 0


@pytest.mark.parametrize(
    ("newest", "following"),
    [("seg-099.ts", "seg-100.ts"), ("seg-7-v1-a1.ts", "seg-8-v1-a1.ts"), ("9.m4s", "10.m4s"), ("a.ts", "")],
)
def test_the_next_number_is_formatted_like_the_last(newest, following):
    live, key_of = LiveStreams(time.monotonic), ServiceIndex().key_of
    body = f"#EXTM3U\n#EXT-X-TARGETDURATION:6\n#EXTINF:6,\n{newest}\n".encode()
    live.learn("/live/a.m3u8", parse_playlist(body))
    assert live.expected(key_of(f"/live/{following}")) == (Expected(Listing.NEXT, 6.0) if following else None)
    assert live.expected(key_of(f"/live/{newest}")) == Expected(Listing.LISTED, 6.0)
    live.learn("/live/a.m3u8", parse_playlist(body + b"#EXT-X-ENDLIST\n"))
    assert live.expected(key_of(f"/live/{following}")) is None


@pytest.mark.parametrize(
    ("field", "told"),
    [("2", 2.0), ("0.5", 0.5), ("", 0), ("x", 0), ("-1", 0), ("nan", 0), ("inf", 0), ("61", 0)],
)
def test_durations_from_other_nodes_are_validated(field, told):
    assert expected_by({LISTING_HEADER: f"hinted {field}"}) == (
        Expected(Listing.HINTED, told) if told else None
    )
    assert expected_by({LISTING_HEADER: f"other {field}"}) is None


async def test_without_a_target_duration_no_segment_is_awaited(origin, clock):
    async def odd(_):
        return web.Response(body=MEDIA_PLAYLIST.replace(b"DURATION:2", b"DURATION:x"))

    origin.on(PLAYLIST, odd)
    async with edge_cache(origin, clock) as cache:
        await ask(cache, PLAYLIST)
        assert (await ask(cache, NEXT)).status == 404
        assert cache.counters.held == 0
