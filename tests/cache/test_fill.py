"""Fills: collapsed requests, failures, revalidation and stale responses."""

import asyncio

import pytest
from aiohttp import web
from multidict import CIMultiDict

from cache.fake_origin import (
    MEDIA_PLAYLIST,
    PLAYLIST,
    SEGMENT,
    ask,
    body_of,
    edge_cache,
    public_server,
    request,
)
from edge.cache.upstream.fetch import Failure, UpstreamError
from edge.wire.peer_auth import HEADER


async def test_300_concurrent_misses_are_one_request_to_the_origin(origin, clock):
    release = origin.hold(SEGMENT, b"media")
    async with edge_cache(origin, clock) as cache:
        viewers = [asyncio.create_task(ask(cache)) for _ in range(300)]
        await origin.arrivals(SEGMENT)
        release.set()
        answers = await asyncio.gather(*viewers)
        assert {(one.status, body_of(one)) for one in answers} == {(200, b"media")}
        assert sum("collapsed" in one.headers["Cache-Status"] for one in answers) == 299
        assert origin.counts == {SEGMENT: 1}
        assert (cache.counters.misses, cache.counters.collapsed, cache.counters.fills) == (1, 299, 1)
        assert (await ask(cache)).headers["Cache-Status"] == '"pune"; hit; ttl=10'


async def test_a_fill_continues_after_a_viewer_disconnects(origin, clock):
    release = origin.hold(SEGMENT, b"media")
    async with edge_cache(origin, clock) as cache:
        first, second = (asyncio.create_task(ask(cache)) for _ in range(2))
        await origin.arrivals(SEGMENT)
        first.cancel()
        with pytest.raises(asyncio.CancelledError):
            await first
        release.set()
        assert (await second).status == 200
        assert origin.counts[SEGMENT] == 1


async def test_a_failed_fill_answers_all_waiting_and_the_next_requests(origin, clock):
    origin.serve(SEGMENT, status=500)
    async with edge_cache(origin, clock, retry_share=0.0) as cache:
        answers = await asyncio.gather(*(ask(cache) for _ in range(300)))
        assert {one.status for one in answers} == {502}
        assert origin.counts[SEGMENT] == 2  # the request and its retry
        assert (await ask(cache)).headers["Cache-Status"] == '"pune"; fwd=uri-miss; detail=status_500'
        assert origin.counts[SEGMENT] == 2
        assert cache.counters.fill_errors == {"status_500": 1}
        assert sum(cache.counters.fill_s["failed"].counts) == 1
        origin.serve(SEGMENT, b"media")
        clock.now += 0.24
        assert (await ask(cache)).status == 502
        clock.now += 0.02
        assert (await ask(cache)).status == 200


@pytest.mark.parametrize(("loop", "status"), [("", 200), ("mumbai", 502)], ids=["viewer", "node"])
async def test_a_fill_that_waited_for_a_waiting_node_is_repeated_for_viewers(
    origin, clock, monkeypatch, loop, status
):
    origin.serve(SEGMENT, b"media")
    async with edge_cache(origin, clock) as cache:
        fetch, failures = cache._sources.fetch, [UpstreamError(Failure.CIRCULAR)]

        async def fail_once(*args):
            if failures:
                raise failures.pop()
            return await fetch(*args)

        monkeypatch.setattr(cache._sources, "fetch", fail_once)
        answer = await ask(cache, CDN_Loop=loop, **({HEADER: ""} if loop else {}))
        assert answer.status == status


async def test_the_duration_of_a_fill_is_measured_until_its_last_byte(origin, clock):
    async def answer(_):
        clock.now += 0.3
        return web.Response(body=b"media")

    origin.on(SEGMENT, answer)
    async with edge_cache(origin, clock) as cache:
        await ask(cache)
        await ask(cache)  # a hit is not a fill
        durations = cache.counters.fill_s["origin"]
        assert (sum(durations.counts), round(durations.total, 6)) == (1, 0.3)


async def test_an_origin_that_stalls_is_a_504(origin, clock):
    origin.hold(SEGMENT)
    async with edge_cache(origin, clock, fill_timeout_s=0.15) as cache:
        async with asyncio.timeout(1):
            answers = await asyncio.gather(*(ask(cache) for _ in range(20)))
        assert {one.status for one in answers} == {504}
        assert answers[0].headers["Retry-After"] == "1"
        assert answers[0].headers["Cache-Control"] == "no-store"
        assert cache.counters.fill_errors == {"timeout": 1}


async def test_fills_in_flight_are_limited(origin, clock):
    release = origin.hold(SEGMENT)
    async with edge_cache(origin, clock, fills_max=1) as cache:
        first = asyncio.create_task(ask(cache))
        await origin.arrivals(SEGMENT)
        assert (await ask(cache, "/live/v240/8.m4s")).status == 503
        assert cache.counters.fill_errors == {"too_many_fills": 1}
        release.set()
        assert (await first).status == 200


async def test_closing_answers_waiting_requests(origin, clock):
    origin.hold(SEGMENT)
    async with edge_cache(origin, clock) as cache:
        viewer = asyncio.create_task(ask(cache))
        await origin.arrivals(SEGMENT)
        await cache.close()
        assert (await viewer).status == 503


async def test_a_stale_response_is_revalidated(origin, clock):
    origin.serve(SEGMENT, b"media", {"ETag": '"a"', "Cache-Control": "max-age=10"})
    async with edge_cache(origin, clock) as cache:
        await ask(cache)
        clock.now += 11
        renewed = await ask(cache)
        assert (renewed.status, renewed.body) == (200, b"media")
        assert renewed.headers["Cache-Status"] == '"pune"; fwd=stale; fwd-status=304; stored'
        assert (cache.counters.revalidated, cache.counters.filled_bytes) == (1, 5)
        clock.now += 5
        assert (await ask(cache)).headers["Cache-Status"] == '"pune"; hit; ttl=5'


async def test_a_304_without_a_lifetime_renews_the_old_one(origin, clock):
    async def handler(asked):
        if "If-None-Match" in asked.headers:
            return web.Response(status=304, headers={"ETag": '"a"'})
        return web.Response(body=b"x", headers={"ETag": '"a"', "CDN-Cache-Control": "max-age=10"})

    origin.on(SEGMENT, handler)
    async with edge_cache(origin, clock) as cache:
        await ask(cache)
        clock.now += 11
        await ask(cache)
        assert (await ask(cache)).headers["Cache-Status"] == '"pune"; hit; ttl=10'


@pytest.mark.parametrize(("path", "body", "bound_s"), [(PLAYLIST, MEDIA_PLAYLIST, 1), (SEGMENT, b"m", 300)])
async def test_stale_responses_are_served_for_a_limited_time_on_error(origin, clock, path, body, bound_s):
    origin.serve(path, body, {"Cache-Control": "max-age=1"})
    async with edge_cache(origin, clock, retry_share=0.0) as cache:
        await ask(cache, path)
        await origin.stop()
        clock.now += 1 + bound_s - 0.5
        stale = await ask(cache, path)
        assert (stale.status, stale.body) == (200, body)
        assert stale.headers["Cache-Status"] == '"pune"; fwd=stale; detail=connect'
        assert cache.counters.stale_served == 1
        clock.now += 1
        assert (await ask(cache, path)).status == 502
        await origin.start()
        clock.now += 1
        assert (await ask(cache, path)).headers["Cache-Status"].endswith("fwd-status=200; stored")


async def test_stale_while_revalidate_asks_once_and_remembers_a_failure(origin, clock):
    origin.serve(SEGMENT, b"old", {"Cache-Control": "max-age=10, stale-while-revalidate=30"})
    async with edge_cache(origin, clock, retry_share=0.0) as cache:
        await ask(cache)
        clock.now += 12
        origin.serve(SEGMENT, status=501)
        answers = await asyncio.gather(*(ask(cache) for _ in range(50)))
        assert {one.headers["Cache-Status"] for one in answers} == {'"pune"; hit; ttl=-2'}
        clock.now += 30
        assert (await ask(cache)).headers["Cache-Status"] == '"pune"; fwd=stale; detail=status_5xx'
        clock.now -= 30
        assert (await ask(cache)).headers["Cache-Status"] == '"pune"; hit; ttl=-2'
        assert origin.counts[SEGMENT] == 2


async def test_a_404_is_stored_for_a_second(origin, clock):
    async with edge_cache(origin, clock) as cache:
        assert [(await ask(cache)).status for _ in range(5)] == [404] * 5
        assert origin.counts[SEGMENT] == 1
        origin.serve(SEGMENT, b"now")
        clock.now += 1.1
        assert (await ask(cache)).body == b"now"


@pytest.mark.parametrize(
    "headers",
    [
        [("Cache-Control", "no-store")],
        [("Cache-Control", "public, max-age=60"), ("Cache-Control", "private")],
        [("Cache-Control", "max-age=60"), ("Set-Cookie", "a=1"), ("Set-Cookie", "b=2")],
        [("Vary", "Origin"), ("Vary", "*")],
    ],
)
async def test_personal_responses_are_only_for_the_request_that_caused_them(origin, clock, headers):
    number = iter(range(100))

    async def answer(_):
        await asyncio.sleep(0.01)
        return web.Response(text=str(next(number)), headers=CIMultiDict(headers))

    origin.on(SEGMENT, answer)
    async with edge_cache(origin, clock) as cache:
        answers = await asyncio.gather(*(ask(cache) for _ in range(10)))
        assert {body_of(one) for one in answers} == {str(one).encode() for one in range(10)}
        cookies = list(answers[9].cookies)
        assert cookies == [value for name, value in headers if name == "Set-Cookie"]
        assert (len(cache.store.memory), cache.counters.fills_overtaken) == (0, 0)


async def test_all_end_to_end_headers_are_kept(origin, clock):
    kept = {"link": "<a>; rel=next", "Content-Disposition": "inline", "X-Big": "x" * 69_000, "Vary": "Origin"}
    dropped = {
        "Connection": "x-hop, keep-alive",
        "X-Hop": "1",
        "X-Accel-Expires": "9",
        "Access-Control-Max-Age": "1",
    }
    origin.serve(SEGMENT, b"media", {**kept, **dropped})
    async with edge_cache(origin, clock) as cache:
        for _ in range(2):
            headers = CIMultiDict((await ask(cache)).headers)
            assert {name: headers.get(name) for name in kept} == kept
            assert not {"X-Hop", "X-Accel-Expires", "Access-Control-Max-Age", "Connection"} & headers.keys()
        assert origin.counts[SEGMENT] == 1


async def test_memory_stays_within_its_limit(origin, clock):
    async with edge_cache(origin, clock, memory_bytes=50_000) as cache:
        for number in range(30):
            path = f"/live/v240/{number}.m4s"
            origin.serve(path, bytes(5_000))
            assert (await ask(cache, path)).status == 200
            assert cache.store.memory.size_bytes <= 50_000
        assert cache.store.memory.evictions >= 20
        assert cache.counters.served_bytes == 150_000 == cache.counters.filled_bytes


async def test_a_request_loop_is_refused(origin, clock):
    async with edge_cache(origin, clock) as cache:
        assert (await ask(cache, CDN_Loop="mumbai, pune; hops=1")).status == 508
        assert (await ask(cache, CDN_Loop="mumbai, " * 200)).status == 508
        assert (await ask(cache, CDN_Loop="\udcff")).status == 400
        assert origin.counts.total() == 0
        origin.serve(SEGMENT, b"m")
        assert (await ask(cache, CDN_Loop="mumbai")).status == 200
        assert origin.seen[-1].headers["CDN-Loop"] == "mumbai, pune"


@pytest.mark.parametrize("status", [403, 508])
async def test_refusal_because_of_a_request_loop_is_only_for_requests_with_that_loop(origin, clock, status):
    async def answer(incoming):
        await asyncio.sleep(0.01)
        return web.Response(status=status if "fastly" in incoming.headers["CDN-Loop"] else 200)

    origin.on(SEGMENT, answer)
    async with edge_cache(origin, clock, retry_share=0.0) as cache:
        loops = ["fastly", "fastly", None, None]
        requests = [request(**{"CDN_Loop": loop} if loop else {}) for loop in loops]
        answers = await asyncio.gather(*(public_server(cache).answer(one) for one in requests))
        assert [one.status for one in answers[2:]] == [200, 200]
        assert {one.status for one in answers[:2]} == {403 if status == 403 else 502}
