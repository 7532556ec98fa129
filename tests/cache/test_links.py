"""What fills do on a thin link to the origin, with segments that the tests send piece by piece."""

import asyncio
import time

import pytest
from aiohttp import web

from cache.fake_origin import ENDED_PLAYLIST, PLAYLIST, SEGMENT, PretendOrigin, ask, edge_cache
from edge.cache.upstream.sources import Cluster
from edge.decide.origins.link import ArrivingSegment
from edge.decide.origins.placement import ORIGIN, FillSource, Order
from edge.http_client import ClientTls
from edge.wire.peer_auth import HEADER
from wait import until

LIVE = b"#EXTM3U\n#EXT-X-TARGETDURATION:1\n#EXTINF:1,\n7.m4s\n#EXTINF:1,\n8.m4s\n"
BODY = bytes(range(256)) * 400


def held_after(origin, path, sent_bytes, **fields):
    """The origin sends the beginning of `BODY`, and the rest once the returned event is set."""
    release = asyncio.Event()

    async def answer(request):
        response = web.StreamResponse(headers={"Content-Length": str(len(BODY)), **fields})
        await response.prepare(request)
        await response.write(BODY[:sent_bytes])
        await release.wait()
        await response.write(BODY[sent_bytes:])
        return response

    origin.on(path, answer)
    return release


async def read(cache, path):
    body = (await ask(cache, path)).body
    return body if isinstance(body, bytes) else b"".join([bytes(one) async for one in body.pieces()])


@pytest.fixture
async def delhi():
    """A node of another zone."""
    node = PretendOrigin()
    await node.start()
    yield node
    await node.stop()


@pytest.fixture
async def cache(origin, delhi, clock):
    remote = FillSource("delhi", delhi.url)

    def choose(_target, _hops, _failing, order):
        return (remote, ORIGIN) if order is Order.DETOUR else (ORIGIN, remote)

    origin.serve(PLAYLIST, LIVE)
    cluster = Cluster(choose, lambda _: "", ClientTls(), lambda name: name == "delhi")
    async with edge_cache(origin, clock, cluster, read_timeout_s=60) as made:
        made.remedies.links.set_enabled(enabled=True)
        await ask(made, PLAYLIST)
        yield made


@pytest.mark.parametrize(
    ("copy", "etag"),
    [(BODY[::-1], '"1"'), (BODY + b"more", '"1"'), (BODY[:-1] + b"x", '"2"')],
    ids=["other beginning", "other size", "other version"],
)
async def test_copy_of_another_body_completes_nothing(cache, origin, delhi, copy, etag):
    release = held_after(origin, SEGMENT, 100, ETag='"1"')
    delhi.serve(SEGMENT, copy, {HEADER: "0", "ETag": etag})
    viewer = asyncio.create_task(read(cache, SEGMENT))
    await until(lambda: cache.counters.peer_fills == 1 and not cache.remedies.links.states[""]._racing)
    release.set()
    assert await viewer == BODY
    assert not cache.remedies.links.prefers_detour("")


async def test_stalled_body_is_completed_and_stored_but_is_no_congestion(cache, origin, delhi):
    release = held_after(origin, SEGMENT, 100, **{"Cache-Control": "max-age=60"})
    delhi.serve(SEGMENT, BODY, {HEADER: "0"})
    assert await read(cache, SEGMENT) == BODY
    await until(lambda: cache.holds(SEGMENT))
    assert cache.store.peek(SEGMENT).body == BODY
    assert cache.remedies.links.states[""]._slow_at < 0
    release.set()


async def test_recordings_wait_for_the_live_edge_and_for_each_other(cache, origin):
    origin.serve("/film/index.m3u8", ENDED_PLAYLIST)
    await ask(cache, "/film/index.m3u8")
    live, first = held_after(origin, SEGMENT, len(BODY) - 1), held_after(origin, "/film/1.m4s", 100)
    origin.serve("/film/2.m4s", BODY)
    viewers = [asyncio.create_task(read(cache, SEGMENT))]
    await until(lambda: cache.counters.streamed == 1)
    now, link = time.monotonic(), cache.remedies.links.states[""]
    for started_at in (now - 1, now):
        link.on_late(ArrivingSegment(PLAYLIST, len(BODY), 1, started_at), now)
    viewers += [asyncio.create_task(read(cache, f"/film/{number}.m4s")) for number in (1, 2)]
    await until(lambda: len(cache.fills) == 3)
    assert (await cache.prewarm("/live/v240/8.m4s")).reason == "thin_link"
    assert origin.counts["/film/1.m4s"] == 0
    live.set()
    await until(lambda: cache.counters.streamed == 2)
    assert origin.counts["/film/2.m4s"] == 0
    first.set()
    assert await asyncio.gather(*viewers) == [BODY] * 3


@pytest.mark.parametrize(("growth", "is_thin"), [(2, False), (1, True)], ids=["far", "far and thin"])
async def test_slow_start_on_a_far_link_is_no_congestion(cache, origin, delhi, clock, *, growth, is_thin):
    async def answer(request):
        response = web.StreamResponse(headers={"Content-Length": str(15 * 14_000)})
        clock.now += 0.2
        await response.prepare(request)
        left, window = response.content_length, 14_000
        while left:
            await response.write(bytes(window))
            left, window = left - window, growth * window
            await asyncio.sleep(0.2)
        return response

    origin.on(SEGMENT, answer)
    await read(cache, SEGMENT)
    assert (cache.remedies.links.is_congested(""), bool(delhi.counts[SEGMENT])) == (is_thin, is_thin)


async def test_a_miss_after_a_pause_needs_no_new_connection(cache, origin):
    async def answer(request):
        return web.Response(body=str(request.transport.get_extra_info("peername")).encode())

    origin.otherwise = answer
    first = await read(cache, "/film/1.m4s")
    await asyncio.sleep(50)
    assert await read(cache, "/film/2.m4s") == first
