"""A slow origin delays no other service; live fills go before recordings, and those of viewers before prefetching."""

import asyncio
from contextlib import asynccontextmanager

import pytest

from cache.broken_bodies import BODY, Parts
from cache.fake_origin import ENDED_PLAYLIST, MEDIA_PLAYLIST, PLAYLIST, SEGMENT, ask, edge_cache, read
from cache.tap import Tap
from edge.cache.collapse import priority_of
from edge.cache.shared_limit import Priority
from edge.cache.upstream.fetch import Fetch
from edge.config.services import parse_services
from wait import until

MIB = 1 << 20
HOUR = {"Cache-Control": "max-age=3600"}
SERVICES = '[[services]]\nname = "slow"\npaths = ["/slow/"]\n'
FILM = "/vod/1.m4s"
SLOW = [f"/slow/{number}.m4s" for number in range(20)]


@asynccontextmanager
async def busy_cache(origin, clock, **limits):
    """A cache with the service `slow` and the default one, and a function that starts requests."""
    tasks = []

    def start(*requests):
        tasks.extend(map(asyncio.create_task, requests))

    async with edge_cache(origin, clock, **limits) as cache:
        cache.update_services(parse_services(SERVICES, "services.toml"))
        yield cache, start
    await asyncio.gather(*tasks)


async def learn_live_stream(cache, origin):
    origin.serve(PLAYLIST, MEDIA_PLAYLIST)
    await ask(cache, PLAYLIST)


async def test_only_playlists_and_the_live_edge_are_live(origin, clock):
    window = MEDIA_PLAYLIST + b"".join(b"#EXTINF:2,\n%d.m4s\n" % number for number in range(8, 100))
    origin.serve(PLAYLIST, window)
    origin.serve("/vod/film.m3u8", ENDED_PLAYLIST)
    live = [PLAYLIST, "/new.m3u8", "/live/v240/80.m4s", "/live/v240/100.m4s", "/live/v240/init.mp4"]
    recordings = [SEGMENT, "/vod/film.m3u8", "/vod/7.m4s", "/unlisted/1.m4s", "/logo.png"]
    async with edge_cache(origin, clock) as cache:
        await ask(cache, PLAYLIST)
        await ask(cache, "/vod/film.m3u8")
        found = {one: priority_of(Fetch(cache.services.key_of(one)), cache.live) for one in live + recordings}
    assert found == dict.fromkeys(live, Priority.LIVE) | dict.fromkeys(recordings, Priority.RECORDING)


@pytest.mark.parametrize("size", [400_000, None], ids=["with length", "chunked"])
async def test_slow_bodies_leave_memory_for_another_service(origin, clock, size):
    async with busy_cache(origin, clock, in_flight_bytes=8 * MIB) as (cache, start):
        for path in SLOW:
            origin.on(path, tap := Tap(size, HOUR))
            tap.let(bytes(300_000))
            start(ask(cache, path))
            await asyncio.sleep(0.05)
        assert cache.counters.fills_delayed
        assert 2 * MIB < cache.bodies.size_bytes < 4 * MIB
        origin.on(FILM, tap := Tap(size, HOUR))
        tap.let(bytes(300_000))
        answer = await ask(cache, FILM)
        tap.let(bytes(100_000))
        tap.end()
        assert (answer.status, len(await read(answer.body))) == (200, 400_000)
        assert cache.counters.fill_errors == {}


@pytest.mark.parametrize("query", ["", "_HLS_msn=9"], ids=["fills", "blocking reloads"])
async def test_a_silent_origin_leaves_fills_for_another_service(origin, clock, query):
    origin.serve(PLAYLIST, MEDIA_PLAYLIST)
    async with busy_cache(origin, clock, fills_max=16) as (cache, start):
        for number in range(20):
            origin.hold(path := f"/slow/{number}.m3u8")
            start(ask(cache, path, query))
        await until(lambda: cache.counters.fill_errors)
        assert len(cache.fills) == (7 if query else 14)
        assert (await ask(cache, PLAYLIST, query)).status == 200


async def test_missing_segments_leave_holds_for_another_service(origin, clock):
    async with busy_cache(origin, clock, holds_max=8) as (cache, start):
        for number in range(10):
            origin.serve(f"/slow/{number}/a.m3u8", MEDIA_PLAYLIST)
            await ask(cache, f"/slow/{number}/a.m3u8")
        await learn_live_stream(cache, origin)
        start(*(ask(cache, f"/slow/{number}/8.m4s") for number in range(10)))
        await origin.arrivals("/slow/9/8.m4s")
        await until(lambda: len(cache.fills) == cache.counters.held == 7)
        viewer = asyncio.create_task(ask(cache, "/live/v240/8.m4s"))
        await until(lambda: cache.counters.held == 8 or viewer.done())
        origin.serve("/live/v240/8.m4s", b"media")
        assert (await viewer).status == 200


async def test_interrupted_bodies_use_only_the_budget_of_their_service(origin, clock):
    origin.otherwise = Parts()
    async with busy_cache(origin, clock, retry_share=0.0) as (cache, _):
        await asyncio.gather(*(ask(cache, path) for path in SLOW))
        await until(lambda: not len(cache.fills))
        assert cache.counters.resumed == 10
        assert await read((await ask(cache, FILM)).body) == BODY


@pytest.mark.parametrize("limit", ["fills_max", "connections_max"])
async def test_prefetching_leaves_room_for_recordings_and_these_for_live_fills(origin, clock, limit):
    origin.serve(SEGMENT, b"live")
    async with busy_cache(origin, clock, **{limit: 8}) as (cache, start):
        await learn_live_stream(cache, origin)
        for fill, folder, total in ((cache.prewarm, "soon", 4), (lambda path: ask(cache, path), "vod", 6)):
            for number in range(10):
                origin.hold(path := f"/{folder}/{number}.m4s")
                start(fill(path))
            await asyncio.sleep(0.1)
            assert origin.counts.total() - 1 == total
        assert (await ask(cache)).body == b"live"


async def test_a_prefetch_waits_no_longer_once_a_viewer_needs_it(origin, clock):
    origin.serve(FILM, b"film")
    async with busy_cache(origin, clock, connections_max=4) as (cache, start):
        for number in range(5):
            origin.hold(path := f"/soon/{number}.m4s")
            start(cache.prewarm(path))
        start(cache.prewarm(FILM))
        await asyncio.sleep(0.1)
        assert origin.counts[FILM] == 0
        assert (await ask(cache, FILM)).body == b"film"
        assert (cache.counters.collapsed, cache.counters.fill_errors) == (1, {})
