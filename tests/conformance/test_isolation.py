"""Slow fills of recordings delay neither another service nor the live stream of their own."""

import asyncio
from contextlib import asynccontextmanager

import pytest
from aiohttp import web

from cache.fake_origin import MEDIA_PLAYLIST, PLAYLIST, SEGMENT
from cache.tap import Client
from nginx.site import caches_of, fills_of, reported
from wait import PATIENCE_S, until

MIB = 1 << 20
BODY = bytes(300_000)
# Where the slow recordings are, and what is requested meanwhile.
CASES = {"other service": ("/archive", "/vod/film.m4s"), "live of the same service": ("/vod", SEGMENT)}
pytestmark = pytest.mark.parametrize(("folder", "wanted"), CASES.values(), ids=CASES)


@pytest.fixture
def settings(tmp_path):
    (file := tmp_path / "services.toml").write_text('[[services]]\nname = "archive"\npaths = ["/archive/"]\n')
    limits = {"cache__in_flight_bytes": str(8 * MIB), "cache__fill_timeout_s": str(PATIENCE_S)}
    return {"cache__services_file": str(file), "node__workers": "1", **limits}  # so that all share one limit


def arriving(may_end, *, has_header=True):
    """A handler whose body ends once `may_end()` is true."""

    async def answer(request):
        response = web.StreamResponse(
            headers={"Content-Length": str(len(BODY)), "Cache-Control": "max-age=60"}
        )
        sent = 0
        while not may_end():
            if has_header:  # a byte now and then, so that the fill does not time out
                await response.prepare(request)
                await response.write(BODY[:1])
                sent += 1
            await asyncio.sleep(0.05)
        await response.prepare(request)
        await response.write(BODY[sent:])
        return response

    return answer


@asynccontextmanager
async def slow_recordings(subject, origin, folder, count, *, has_header):
    """Viewers wait for so many different segments until the end of the context."""
    origin.serve(PLAYLIST, MEDIA_PLAYLIST)
    await subject.get(PLAYLIST)
    ended, cache, port = asyncio.Event(), subject.node.cache, int(subject.url.rpartition(":")[2])
    origin.otherwise = arriving(ended.is_set, has_header=has_header)
    viewers = [await Client.ask(port, f"GET {folder}/{number}.m4s HTTP/1.1") for number in range(count)]
    try:
        caches = caches_of(subject.node)
        await until(lambda: fills_of(caches) == count)
        yield
        await reported(subject.node)
        assert (fills_of(caches) >= count, cache.counters.fill_errors) == (True, {})
    finally:
        ended.set()
        await asyncio.gather(*(viewer.leave() for viewer in viewers))


async def test_slow_bodies_leave_memory(subject, origin, folder, wanted):
    counters = subject.node.cache.counters
    async with slow_recordings(subject, origin, folder, 20, has_header=True):
        await until(lambda: counters.streamed + counters.fills_delayed == 20)
        streamed, delayed = counters.streamed, counters.fills_delayed
        origin.on(wanted, arriving(lambda: counters.streamed + counters.fills_delayed > 20))
        assert (await subject.get(wanted)).body == BODY
        assert (counters.streamed, counters.fills_delayed) == (streamed + 1, delayed)
        assert streamed * len(BODY) > 2 * MIB  # most of the 4 MiB for segments


async def test_unanswered_requests_leave_connections(subject, origin, folder, wanted):
    count = subject.node.cache.origins.settings.connections_max + 2
    origin.serve(wanted, b"media")
    async with slow_recordings(subject, origin, folder, count, has_header=False):
        assert (await subject.get(wanted)).body == b"media"
