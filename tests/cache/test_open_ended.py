"""Bodies without a length that are huge or endless: nobody waits for another viewer, and they end with the last one."""

import asyncio
import itertools
import random
import time
from contextlib import suppress

import pytest
from aiohttp import web

from cache.fake_origin import SEGMENT, ask, edge_cache, read
from cache.large_files import FILM, MIB
from edge.http.body import ChangedBodyError
from wait import until

RADIO = "/radio.mp3"
BODY = random.Random(3).randbytes(10 * MIB)


class Station:
    """Sends the number of each second since its start, and counts its listeners."""

    def __init__(self, fields):
        self.listeners = 0
        self._fields = fields
        self._began = time.monotonic()

    async def __call__(self, request):
        response = web.StreamResponse(headers=self._fields)
        await response.prepare(request)
        self.listeners += 1
        with suppress(ConnectionError):
            for second in itertools.count(int(time.monotonic() - self._began)):
                await response.write(b"%04d" % second)
                await asyncio.sleep(1)
        self.listeners -= 1
        return response


def chunked(*bodies):
    """A handler that sends these bodies in turn."""
    left = list(bodies)

    async def answer(request):
        body = left.pop(0)
        response = web.StreamResponse(headers={"Cache-Control": "max-age=600"})
        await response.prepare(request)
        for first in range(0, len(body), 65536):
            await asyncio.sleep(0.01)
            await response.write(body[first : first + 65536])
        return response

    return answer


@pytest.mark.parametrize("control", ["no-store", "no-cache", "public", "max-age=3600"])
async def test_each_listener_hears_the_present_and_the_origin_sees_them_leave(origin, clock, control):
    origin.on(RADIO, station := Station({"Cache-Control": control}))
    async with edge_cache(origin, clock) as cache:
        first = (await ask(cache, RADIO)).body.pieces()
        assert await anext(first) == b"0000"
        await asyncio.sleep(10.5)
        late = (await ask(cache, RADIO)).body.pieces()
        assert await anext(late) == b"0010"
        await first.aclose()
        await late.aclose()
        await asyncio.sleep(10)
        assert (station.listeners, len(cache.fills), cache.bodies.size_bytes) == (0, 0, 0)
        assert cache.counters.fill_errors == {}


async def test_a_browser_that_asks_for_a_range_to_the_end_hears_a_station(origin, clock):
    origin.on(RADIO, Station({}))
    async with edge_cache(origin, clock) as cache, asyncio.timeout(6):
        answer = await ask(cache, RADIO, Range="bytes=0-")
        pieces = answer.body.pieces()
        assert (answer.status, (await anext(pieces))[:4]) == (200, b"0000")
        await pieces.aclose()


async def test_listeners_leave_the_connections_for_other_fills(origin, clock):
    origin.on(RADIO, Station({"Cache-Control": "no-store"}))
    origin.serve(SEGMENT, b"media")
    async with edge_cache(origin, clock, connections_max=1) as cache:
        pieces = (await ask(cache, RADIO)).body.pieces()
        await anext(pieces)
        await asyncio.sleep(7)
        async with asyncio.timeout(1):
            assert (await ask(cache)).status == 200
        await pieces.aclose()


@pytest.mark.parametrize("is_same", [True, False])
async def test_a_viewer_who_pauses_delays_nobody_and_goes_on_with_the_same_body_only(origin, clock, is_same):
    origin.on(FILM, chunked(BODY, BODY if is_same else BODY[::-1]))
    async with edge_cache(origin, clock, object_max_bytes=MIB) as cache:
        paused = (await ask(cache, FILM)).body.pieces()
        got = bytes(await anext(paused))
        async with asyncio.timeout(2):
            assert await read((await ask(cache, FILM)).body) == BODY
        assert origin.counts[FILM] == 1
        if is_same:
            assert got + b"".join([piece async for piece in paused]) == BODY
        else:
            with pytest.raises(ChangedBodyError):
                await anext(paused)


async def test_a_slow_body_that_is_read_is_stored(origin, clock):
    async def transcode(request):
        response = web.StreamResponse(headers={"Cache-Control": "max-age=600"})
        await response.prepare(request)
        for _ in range(20):
            await response.write(b"media")
            await asyncio.sleep(1)
        return response

    origin.on(SEGMENT, transcode)
    async with edge_cache(origin, clock) as cache:
        assert await read((await ask(cache)).body) == 20 * b"media"
        await until(lambda: cache.holds(SEGMENT))
