"""Large bodies stay on disk and are sent from there."""

import os
import random
from contextlib import asynccontextmanager

import pytest
from aiohttp import ClientPayloadError, ClientSession

from cache.fake_origin import SEGMENT, ask, body_of
from cache.tap import served
from edge.http.body import Body
from wait import until

HOUR = {"Cache-Control": "max-age=3600", "ETag": '"a"', "Content-Type": "video/mp4"}
LARGE = random.Random(7).randbytes(600_000)  # several pieces of a streamed body


@asynccontextmanager
async def client_of(cache):
    """A client, and the URL of the segment in a cache."""
    async with served(cache) as port, ClientSession() as client:
        yield client, f"http://127.0.0.1:{port}{SEGMENT}"


async def write_large(world):
    """Store a large object on disk."""
    world.origin.serve(SEGMENT, LARGE, HOUR)
    cache = await world.start()
    await ask(cache)
    await until(lambda: not len(cache.fills))  # the body may still be arriving
    await world.stop()


async def large_on_disk(world):
    """A cache that has a large object on disk only."""
    await write_large(world)
    return await world.start(disk_stream_bytes=100_000)


async def test_a_large_body_is_sent_from_disk_completely_and_by_range(world):
    async with client_of(await large_on_disk(world)) as (client, url):
        for _ in range(2):
            async with client.get(url) as whole:
                assert (whole.status, await whole.read()) == (200, LARGE)
                assert whole.headers["Content-Length"] == str(len(LARGE))
        async with client.get(url, headers={"Range": "bytes=100-499999"}) as part:
            assert (part.status, await part.read()) == (206, LARGE[100:500_000])
            assert part.headers["Content-Range"] == f"bytes 100-499999/{len(LARGE)}"
        async with client.head(url) as head:
            assert (head.status, head.headers["Content-Length"]) == (200, str(len(LARGE)))
        async with client.get(url, headers={"If-None-Match": '"a"'}) as same:
            assert same.status == 304
    assert world.origin.counts[SEGMENT] == 1


async def test_a_large_body_is_not_read_into_memory(world):
    cache = await large_on_disk(world)
    answer = await ask(cache)
    assert isinstance(answer.body, Body)
    assert len(answer.body) == len(LARGE)
    assert (cache.store.memory.size_bytes, cache.counters.disk_hits) == (0, 1)


async def test_a_large_body_is_revalidated_without_reading_it_into_memory(world, clock):
    cache = await large_on_disk(world)
    clock.now += 3601
    renewed = await ask(cache)
    assert renewed.headers["Cache-Status"] == '"pune"; fwd=stale; fwd-status=304; stored'
    assert (await ask(cache)).headers["Cache-Status"] == '"pune"; hit; ttl=3600'
    assert cache.store.memory.size_bytes == 0
    cache = await world.restart(disk_stream_bytes=100_000)
    async with client_of(cache) as (client, url), client.get(url) as again:
        assert await again.read() == LARGE
        assert again.headers["Cache-Status"] == '"pune"; hit; ttl=3600'
    assert len(world.files()) == 1


async def test_a_damaged_large_body_is_never_sent(world):
    await write_large(world)
    (path,) = world.files()
    with path.open("r+b") as file:
        file.seek(-1, os.SEEK_END)
        file.write(bytes([LARGE[-1] ^ 1]))
    cache = await world.start(disk_stream_bytes=100_000)
    assert body_of(await ask(cache)) == LARGE  # from the origin
    assert cache.counters.disk_errors == {"damaged": 1}


async def test_a_disk_error_while_sending_closes_the_connection(world):
    cache = await large_on_disk(world)
    async with client_of(cache) as (client, url):
        async with client.get(url) as whole:
            await whole.read()
        (path,) = world.files()
        os.truncate(path, 300_000)  # the file is open, and its digest was checked
        async with client.get(url) as cut:
            with pytest.raises(ClientPayloadError):
                await cut.read()
