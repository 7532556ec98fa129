"""Bodies that are not stored have a memory limit of their own."""

import asyncio

import pytest

from cache.fake_origin import SEGMENT, ask, edge_cache
from cache.large_files import LargeFile
from cache.tap import Client, Tap, served
from wait import until

MIB = 1 << 20
HOUR = {"Cache-Control": "max-age=3600"}
FILMS = [f"/vod/{number}.mp4" for number in range(6)]


async def get(port, path, size):
    """The status of a response, and whether its body is complete."""
    client = await Client.ask(port, f"GET {path} HTTP/1.1")
    status = int((await client.head()).split()[1])
    complete = status == 200 and len(await client.take(size)) == size
    await client.leave()
    return status, complete


def taps(origin, paths, size, announced=True):
    """Bodies that arrive as the test lets them."""
    found = {path: Tap(size if announced else None, HOUR) for path in paths}
    for path, tap in found.items():
        origin.on(path, tap)
    return found


async def test_a_body_waits_until_others_have_arrived(origin, clock):
    async with edge_cache(origin, clock, in_flight_bytes=2 * MIB) as cache:
        arriving = taps(origin, FILMS[:4], 400_000)
        fills = [asyncio.create_task(ask(cache, path)) for path in arriving]
        await until(lambda: cache.counters.fills_delayed == 2)
        assert cache.bodies.size_bytes == 800_000
        for tap in arriving.values():
            tap.let(bytes(400_000))
            tap.end()
        assert {answer.status for answer in await asyncio.gather(*fills)} == {200}
        await until(lambda: len(cache.store.memory) == 4)
        assert cache.bodies.size_bytes == 0


async def test_a_body_without_memory_in_time_is_refused(origin, clock):
    async with edge_cache(origin, clock, in_flight_bytes=2 * MIB, fill_timeout_s=0.3) as cache:
        taps(origin, FILMS[:2], MIB)
        first = await ask(cache, FILMS[0])
        second = await ask(cache, FILMS[1])
        assert (first.status, second.status) == (200, 503)
        assert second.body == b"this node is too busy (no_memory)\n"
        assert cache.counters.fill_errors == {"no_memory": 1}


async def test_segments_do_not_wait_for_films(origin, clock):
    async with edge_cache(origin, clock, in_flight_bytes=20 * MIB) as cache, served(cache) as port:
        taps(origin, FILMS[:2], 9 * MIB)
        films = [asyncio.create_task(ask(cache, path)) for path in FILMS[:2]]
        await until(lambda: cache.counters.fills_split == 1)
        origin.on(SEGMENT, LargeFile(6 * MIB))
        async with asyncio.timeout(3):
            assert await get(port, SEGMENT, 6 * MIB) == (200, True)
        for film in films:
            film.cancel()


async def test_large_objects_are_read_in_slices_without_memory_for_the_whole(origin, clock):
    film = LargeFile(9 * MIB)
    async with edge_cache(origin, clock, in_flight_bytes=20 * MIB) as cache, served(cache) as port:
        taps(origin, FILMS[:1], 9 * MIB)
        await ask(cache, FILMS[0])  # it goes on arriving
        for path in FILMS[1:4]:
            origin.on(path, film)
        answers = await asyncio.gather(*(get(port, path, 9 * MIB) for path in FILMS[1:4]))
        assert set(answers) == {(200, True)}
        assert cache.counters.fills_split == 3
        assert cache.counters.fill_errors == {}


@pytest.mark.parametrize("is_hit", [False, True])
async def test_an_evicted_body_counts_while_viewers_read_it(origin, clock, is_hit):
    """Otherwise each slow viewer could keep another object in memory."""
    size = 7 * MIB  # more than socket buffers
    limits = {"memory_bytes": 8 * MIB, "in_flight_bytes": 32 * MIB}
    async with edge_cache(origin, clock, **limits) as cache, served(cache) as port:
        for path in FILMS[:2]:
            origin.on(path, LargeFile(size))
        if is_hit:
            assert await get(port, FILMS[0], size) == (200, True)
            await until(lambda: len(cache.store.memory) == 1)
        slow = await Client.ask(port, f"GET {FILMS[0]} HTTP/1.1")
        await slow.head()
        await until(lambda: len(cache.store.memory) == 1 and not len(cache.fills))
        assert cache.bodies.size_bytes == 0  # it is stored
        assert await get(port, FILMS[1], size) == (200, True)
        await until(lambda: cache.store.memory.evictions == 1)
        assert cache.bodies.size_bytes == size
        await slow.leave()
        await until(lambda: cache.bodies.size_bytes == 0)


async def test_bodies_of_unknown_size_stop_at_the_limit(origin, clock):
    async with edge_cache(origin, clock, in_flight_bytes=4 * MIB) as cache:
        arriving = taps(origin, FILMS, None, announced=False)
        answers = [asyncio.create_task(ask(cache, path)) for path in FILMS]
        for tap in arriving.values():
            tap.let(bytes(3 * MIB))
            tap.end()
        peak = 0
        while len(cache.store.memory) < len(FILMS):
            peak = max(peak, cache.bodies.size_bytes)
            await asyncio.sleep(0)
        assert {answer.status for answer in await asyncio.gather(*answers)} == {200}
        # The share, the oldest, and what others began with.
        assert peak < 2 * MIB + 3 * MIB + len(FILMS) * 400_000
