"""What viewers get if the origin is slow, closes connections or is down."""

import asyncio
import os
import time

import pytest
from aiohttp import web

from cache.fake_origin import SEGMENT
from wait import PATIENCE_S, until

DATA = os.urandom(300_000)
MEDIA = {"Content-Type": "video/mp4", "Cache-Control": "max-age=1", "ETag": '"1"'}
OBJECTS = 60


@pytest.mark.parametrize("declared", [True, False], ids=["length known", "chunked"])
async def test_truncated_response_of_the_origin_is_not_stored(subject, origin, declared):
    async def truncated(request):
        response = web.StreamResponse(headers={"Cache-Control": "max-age=60"})
        if declared:
            response.content_length = len(DATA)
        else:
            response.enable_chunked_encoding()
        await response.prepare(request)
        await response.write(DATA[:200_000])
        await asyncio.sleep(0.1)
        assert request.transport
        request.transport.abort()
        return response

    origin.on(SEGMENT, truncated)
    received = await subject.raw(SEGMENT)
    head, _, body = received.partition(b"\r\n\r\n")
    assert _is_failure(head) or not _is_complete(head, body)
    await asyncio.sleep(0.5)  # longer than a failure is remembered
    origin.serve(SEGMENT, DATA, {"Cache-Control": "max-age=60"})
    for _ in range(2):
        answer = await subject.get(SEGMENT)
        assert (answer.status, answer.body) == (200, DATA)


@pytest.mark.nightly(but="embedded")
async def test_the_only_origin_has_as_long_as_with_nginx(subject, origin, speed_limit):
    release = origin.hold(SEGMENT, DATA, {"Cache-Control": "max-age=60"})
    started_at = time.monotonic()
    answer = await subject.get(SEGMENT)
    assert time.monotonic() - started_at > 59
    speed_limit(time.monotonic() - started_at, 65)
    assert answer.status in (502, 503, 504)
    assert answer.headers["Cache-Control"] == "no-store"
    assert "Retry-After" in answer.headers
    release.set()
    await asyncio.sleep(0.5)
    assert (await subject.get(SEGMENT)).body == DATA


@pytest.mark.nightly(but="embedded")
async def test_stale_object_is_served_while_the_origin_is_down(subject, origin):
    origin.serve(SEGMENT, DATA, MEDIA)
    await subject.get(SEGMENT)
    await origin.stop()
    await asyncio.sleep(2.1)
    for _ in range(5):
        answer = await subject.get(SEGMENT)
        assert (answer.status, answer.body) == (200, DATA)
        await asyncio.sleep(0.1)
    await origin.start()
    origin.serve(SEGMENT, DATA[::-1], MEDIA | {"ETag": '"2"'})
    async with asyncio.timeout(PATIENCE_S):
        while (await subject.get(SEGMENT)).body != DATA[::-1]:
            await asyncio.sleep(0.05)


@pytest.mark.nightly(but="embedded")
async def test_soft_purged_objects_are_served_while_the_origin_is_down(subject, origin):
    paths = [f"/live/v240/{number}.m4s" for number in range(OBJECTS)]
    for path in paths:
        origin.serve(path, DATA[:20_000], {"Cache-Control": "max-age=600", "ETag": '"1"'})
        await subject.get(path)
    await origin.stop()
    told = await subject.node.events.create_purge({"prefix": "/", "soft": True})
    assert told["body"] == "soft"
    await until(lambda: not subject.node.events.to_json()[0]["missing"])
    fills = origin.counts.total()
    for path in paths:
        answer = await subject.get(path)
        assert (answer.status, len(answer.body)) == (200, 20_000)
        assert "hit" not in answer.cache or "stale" in answer.cache
    await origin.start()
    for _ in range(3):  # concurrent requests for a stale object cause one fill
        await asyncio.gather(*(subject.get(path) for path in paths for _ in range(5)))
        await asyncio.sleep(0.6)
    assert OBJECTS <= origin.counts.total() - fills <= 2 * OBJECTS
    caches = [(await subject.get(path)).cache for path in paths]
    assert all(cache.startswith("hit") and "stale" not in cache for cache in caches)


def _is_failure(head):
    return int(head.split()[1]) in (502, 503, 504)


def _is_complete(head, body):
    fields = dict(line.lower().split(b": ", 1) for line in head.split(b"\r\n")[1:])
    if b"content-length" in fields:
        return len(body) == int(fields[b"content-length"])
    return b"transfer-encoding" not in fields or body.endswith(b"0\r\n\r\n")
