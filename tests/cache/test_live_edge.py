"""What the cache knows of the end of a live playlist. It fetches nothing that viewers have not requested."""

import asyncio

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


async def test_a_new_segment_is_not_fetched_before_a_viewer_requests_it(origin):
    clock = Clock()
    async with edge_cache(origin, clock) as cache:
        await ask(cache, PLAYLIST)
        await ask(cache, SEGMENT)
        goes_on(origin)
        clock.now += 2
        assert b"8.m4s" in body_of(await ask(cache, PLAYLIST))
        await asyncio.sleep(0.1)
    assert origin.counts[NEXT] == 0


@pytest.mark.parametrize(("query", "is_known"), [("m=17&mac=a%2Fb", True), ("auth=exp=9~acl=/live/*", False)])
async def test_a_query_that_browsers_encode_anew_is_not_offered_to_nginx(origin, query, is_known):
    async with edge_cache(origin, Clock()) as cache:
        goes_on(origin, f"8.m4s?{query}".encode())
        await ask(cache, PLAYLIST)
        assert (f"{NEXT}?{query}" in cache.live.last_segments(PLAYLIST)) is is_known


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
