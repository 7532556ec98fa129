"""Interrupted bodies are completed by range requests to the origin or another node."""

import asyncio

import pytest
from aiohttp import ClientPayloadError, ClientSession, web

from cache.broken_bodies import BODY, HALF, TAGGED, Parts
from cache.fake_origin import SEGMENT, ask, cluster_of, create_cache, edge_cache, public_server
from cache.tap import Tap, served
from edge.cache.settings import CacheSettings
from edge.decide.origins.placement import ORIGIN, FillSource
from wait import until


async def whole(port):
    async with ClientSession() as http, http.get(f"http://127.0.0.1:{port}{SEGMENT}") as found:
        return await found.read()


async def test_an_interrupted_body_is_completed_by_a_range_request(origin, clock):
    origin.on(SEGMENT, parts := Parts())
    async with edge_cache(origin, clock) as cache, served(cache) as port:
        assert await whole(port) == BODY
        assert (cache.counters.resumed, cache.counters.fill_errors) == (1, {})
        assert (await ask(cache)).body == BODY
        assert cache.counters.filled_bytes == len(BODY)
    assert parts.given == ["", f"bytes={HALF}-"]


@pytest.mark.parametrize("parts", [Parts(etag='"b"'), Parts(etag='"b"', body=b"x"), Parts(body=BODY[:-1])])
async def test_a_changed_body_is_not_used_to_complete_another(origin, clock, parts):
    origin.on(SEGMENT, parts)
    async with edge_cache(origin, clock) as cache, served(cache) as port:
        with pytest.raises(ClientPayloadError):
            await whole(port)
        await until(lambda: not len(cache.fills))
        assert (len(cache.store.memory), cache.counters.fill_errors) == (0, {"broken": 1})
        assert cache.counters.resumed == 0


async def test_range_requests_after_interruptions_have_a_budget(origin, clock):
    paths = [f"/live/v240/{number}.m4s" for number in range(30)]
    parts = Parts()
    for path in paths:
        origin.on(path, parts)
    async with edge_cache(origin, clock, retry_share=0.0) as cache:
        await asyncio.gather(*(ask(cache, path) for path in paths))
        await until(lambda: not len(cache.fills))
        assert cache.counters.resumed == 10
    assert len(parts.given) == 40


@pytest.fixture
async def owner(origin, clock):
    """Another node, which owns the segment."""
    settings = CacheSettings(origin=origin.url)
    cache = create_cache(settings, clock, name="mumbai")
    await cache.start()
    runner = web.ServerRunner(web.Server(public_server(cache).handle), shutdown_timeout=0.01)
    await runner.setup()
    await web.TCPSite(runner, "127.0.0.1", 0).start()
    yield cache, runner, runner.addresses[0][1]
    await runner.cleanup()
    await cache.close()


@pytest.fixture
async def asking(origin, clock, owner):
    """A node that asks the owner first, then the origin."""
    cluster = cluster_of(FillSource("mumbai", f"http://127.0.0.1:{owner[2]}"), ORIGIN)
    async with edge_cache(origin, clock, cluster) as cache:
        yield cache


async def test_a_body_is_streamed_through_two_nodes(origin, asking, owner):
    tap = Tap(len(BODY), TAGGED)
    origin.on(SEGMENT, tap)
    async with served(asking) as port, ClientSession() as http, asyncio.timeout(5):
        async with http.get(f"http://127.0.0.1:{port}{SEGMENT}") as found:
            tap.let(BODY[:HALF])
            assert await found.content.readexactly(HALF) == BODY[:HALF]
            tap.let(BODY[HALF:])
            tap.end()
            assert await found.read() == BODY[HALF:]
        await until(lambda: asking.holds(SEGMENT) and owner[0].holds(SEGMENT))
    assert origin.counts[SEGMENT] == 1
    assert (asking.counters.peer_fills, asking.counters.peer_errors) == (1, {})
    assert sum(asking.counters.fill_s["peer"].counts) == 1


async def test_a_body_is_completed_if_the_owner_dies(origin, asking, owner):
    tap = Tap(len(BODY), TAGGED)
    origin.on(SEGMENT, tap)
    async with served(asking) as port:
        viewer = asyncio.create_task(whole(port))
        tap.let(BODY[:HALF])
        await until(lambda: asking.counters.served_bytes == HALF)
        origin.on(SEGMENT, Parts())
        await owner[1].cleanup()
        assert await viewer == BODY
    assert origin.seen[-1].headers["Range"] == f"bytes={HALF}-"
    assert asking.counters.peer_errors == {"broken": 1, "connect": 1}
    assert (asking.counters.resumed, asking.counters.fill_errors) == (1, {})


async def test_the_delay_of_a_response_counts_as_age(origin, clock):
    async def think(_):
        clock.now += 3
        return web.Response(body=b"m", headers={"Cache-Control": "max-age=10", "Age": "2"})

    origin.on(SEGMENT, think)
    origin.on("/live/main.m3u8", think)
    async with edge_cache(origin, clock) as cache:
        assert (await ask(cache)).headers["Age"] == "5"  # RFC 9111 §4.2.3
        assert (await ask(cache)).headers["Cache-Status"] == '"pune"; hit; ttl=5'
        reload = await ask(cache, "/live/main.m3u8", "_HLS_msn=7")
        assert reload.headers["Age"] == "2"  # the delay of a blocking reload does not count
