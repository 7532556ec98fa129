"""Large objects are fetched and stored in slices."""

import asyncio
from contextlib import asynccontextmanager, nullcontext

import aiohttp
import pytest

from cache.fake_origin import ask, edge_cache
from cache.large_files import FILM, MIB, LargeFile
from cache.tap import served
from edge.cache import large_objects
from edge.cache.purge import Purge
from edge.http.body import BrokenBodyError
from edge.http.keys import SLICE_BYTES
from wait import until


@asynccontextmanager
async def viewer(cache):
    """Ask for the film: `await get(first, last)` is status and body."""
    async with served(cache) as port, aiohttp.ClientSession() as http:

        async def get(first=None, last="", **fields):
            if first is not None:
                fields["Range"] = f"bytes={first}-{last}"
            async with (
                asyncio.timeout(10),
                http.get(f"http://127.0.0.1:{port}{FILM}", headers=fields) as found,
            ):
                return found.status, await found.read()

        yield get


@pytest.fixture
async def film(origin):
    file = LargeFile(41 * MIB)
    origin.on(FILM, file)
    return file


@pytest.mark.parametrize("validator", ["ETag", "Last-Modified"])
async def test_a_range_costs_the_origin_one_slice(origin, clock, validator):
    date = "Fri, 18 Dec 2026 05:00:00 GMT"
    film = LargeFile(41 * MIB, **({"Last-Modified": date, "ETag": 'W/"1"'} if validator != "ETag" else {}))
    origin.on(FILM, film)
    async with edge_cache(origin, clock) as cache, viewer(cache) as get:
        last = len(film.body) - 1
        assert await get(last - 99, last) == (206, film.body[-100:])
        assert film.sent_bytes <= SLICE_BYTES + 1
        assert await get(last - 99, last) == (206, film.body[-100:])
        assert len(film.ranges) == 2  # the size, and the slice
        assert await get(0, 99) == (206, film.body[:100])
        assert film.sent_bytes <= 2 * SLICE_BYTES + 1
        assert await get("", 100) == (206, film.body[-100:])
        assert (await get(last + 1))[0] == 416
        assert cache.holds(FILM)


@pytest.mark.nightly
async def test_slices_are_joined_and_stored(origin, clock, film):
    async with edge_cache(origin, clock) as cache, viewer(cache) as get:
        bodies = await asyncio.gather(*(get() for _ in range(5)))
        assert bodies == [(200, film.body)] * 5
        first, last = 3 * MIB, 9 * MIB
        assert await get(first, last) == (206, film.body[first : last + 1])
        requests = len(film.ranges)
        assert requests == 1 + 21  # each slice once
        assert await get() == (200, film.body)
        assert len(film.ranges) == requests
        assert cache.counters.served_bytes == 6 * len(film.body) + last - first + 1


@pytest.mark.parametrize("purge", [Purge("url", FILM), Purge("prefix", "/vod/"), Purge("tag", "film")])
async def test_a_purge_takes_the_object_with_its_slices(origin, clock, purge):
    film = LargeFile(9 * MIB, **{"Surrogate-Key": "film"})
    origin.on(FILM, film)
    async with edge_cache(origin, clock) as cache, viewer(cache) as get:
        await get(0, 99)
        await get(8 * MIB, 8 * MIB)
        assert cache.purge(purge) == 1
        assert len(cache.store.memory) == 0
        new = origin_body = LargeFile(9 * MIB + 1).body
        film.body = new  # with the same ETag
        assert await get(0, 99) == (206, origin_body[:100])


async def test_a_new_version_replaces_the_slices(origin, clock, film):
    async with edge_cache(origin, clock) as cache, viewer(cache) as get:
        await get(0, 99)
        film.body, film.fields["ETag"] = LargeFile(50 * MIB).body, '"2"'
        assert await get(20 * MIB, 20 * MIB + 9) == (206, film.body[20 * MIB : 20 * MIB + 10])
        assert await get(0, 99) == (206, film.body[:100])
        await until(lambda: not len(cache.fills))
        assert len(cache.store.memory) == 3  # nothing of the old version


@pytest.mark.parametrize("tells", [True, False])
async def test_an_origin_without_ranges(origin, clock, tells):
    film = LargeFile(40 * MIB, has_ranges=False, **({"Accept-Ranges": "none"} if tells else {}))
    origin.on(FILM, film)
    async with edge_cache(origin, clock) as cache, viewer(cache) as get:
        assert await get() == (200, film.body)
        assert await get(30 * MIB, 30 * MIB + 9) == (206, film.body[30 * MIB : 30 * MIB + 10])
        assert len(film.ranges) == 1
        assert cache.purge(Purge("url", FILM)) == 1
        film.body = film.body[: 20 * MIB]
        assert await get(10 * MIB, 10 * MIB + 9) == (206, film.body[10 * MIB : 10 * MIB + 10])
        await until(lambda: cache.store.memory.size_bytes > 20 * MIB)  # it fits


async def test_a_film_without_ranges_that_exceeds_the_memory_is_sent_once_for_a_viewer(origin, clock):
    origin.on(FILM, film := LargeFile(40 * MIB, has_ranges=False))
    async with edge_cache(origin, clock, memory_bytes=8 * MIB) as cache, viewer(cache) as get:
        for first in range(10 * MIB, 30 * MIB, 3 * MIB):
            assert await get(first, first + MIB) == (206, film.body[first : first + MIB + 1])
        assert film.sent_bytes < 1.5 * len(film.body)  # socket buffers take some more than is read
        firsts = (35 * MIB, MIB, 20 * MIB)
        parts = await asyncio.gather(*(get(first, first + 9) for first in firsts))
        assert parts == [(206, film.body[first : first + 10]) for first in firsts]


async def test_a_response_without_ranges_is_closed_if_nobody_needs_more(origin, clock, monkeypatch):
    monkeypatch.setattr(large_objects, "_OPEN_S", 0.2)  # full socket buffers keep virtual time from jumping
    origin.on(FILM, film := LargeFile(40 * MIB, has_ranges=False))
    async with edge_cache(origin, clock) as cache, viewer(cache) as get:
        await get(0, 99)
        await until(lambda: not origin.seen[0].transport)
        assert film.sent_bytes < 20 * MIB


async def test_a_purge_ends_the_response_of_an_origin_without_ranges(origin, clock):
    origin.on(FILM, film := LargeFile(40 * MIB, has_ranges=False))
    async with edge_cache(origin, clock) as cache, viewer(cache) as get:
        await get(0, 99)
        film.body = film.body[::-1]  # with the same ETag
        cache.purge(Purge("url", FILM))
        assert await get(3 * MIB, 3 * MIB + 9) == (206, film.body[3 * MIB : 3 * MIB + 10])


@pytest.mark.parametrize("is_personal", [False, True])
async def test_a_broken_response_without_ranges_is_continued_unless_it_may_differ(origin, clock, is_personal):
    origin.on(FILM, film := LargeFile(40 * MIB, has_ranges=False))
    film.fields = {"Cache-Control": "private"} if is_personal else film.fields
    async with edge_cache(origin, clock, failure_memory_s=0.0) as cache:
        pieces = (await ask(cache, FILM)).body.pieces()
        got = [bytes(await anext(pieces))]
        origin.seen[0].transport.abort()
        with pytest.raises(BrokenBodyError) if is_personal else nullcontext():
            got += [piece async for piece in pieces]
            assert b"".join(got) == film.body


async def test_a_range_of_a_personal_film_without_ranges_and_validator(origin, clock):
    origin.on(FILM, film := LargeFile(40 * MIB, has_ranges=False))
    film.fields = {"Cache-Control": "private"}
    async with edge_cache(origin, clock) as cache, viewer(cache) as get:
        assert await get(35 * MIB) == (206, film.body[35 * MIB :])
        assert (len(film.ranges), len(cache.store.memory)) == (1, 0)


async def test_slices_without_a_validator_last_only_as_long_as_the_object_is_fresh(origin, clock, film):
    del film.fields["ETag"]
    async with edge_cache(origin, clock) as cache, viewer(cache) as get:
        await get(0, 99)
        film.body = film.body[::-1]
        clock.now += 601
        assert await get(0, 99) == (206, film.body[:100])


async def test_slices_survive_a_restart(origin, clock, film, tmp_path):
    for restarted in (False, True):
        async with edge_cache(origin, clock, disk_path=str(tmp_path)) as cache, viewer(cache) as get:
            assert await get(20 * MIB, 20 * MIB + 9) == (206, film.body[20 * MIB : 20 * MIB + 10])
            assert len(film.ranges) == (3 if restarted else 2)  # the size is not on disk


async def test_the_first_range_of_a_small_object_fetches_all_of_it(origin, clock):
    film = LargeFile(MIB)
    origin.on(FILM, film)
    async with edge_cache(origin, clock) as cache, viewer(cache) as get:
        assert await get(1000, 1999) == (206, film.body[1000:2000])
        assert await get() == (200, film.body)
        assert len(film.ranges) == 1


@pytest.mark.parametrize("size", [MIB, 9 * MIB, 40 * MIB])
async def test_a_growing_file_can_be_read_to_its_end(origin, clock, size):
    film = LargeFile(size)
    body = LargeFile(size + 3 * MIB).body
    film.body = body[:size]
    origin.on(FILM, film)
    async with edge_cache(origin, clock) as cache, viewer(cache) as get:
        assert await get(size - 10, size - 1) == (206, body[size - 10 : size])
        assert (await get(size, size + 9))[0] == 416
        requests = len(film.ranges)
        assert (await get(size, size + 9))[0] == 416
        assert len(film.ranges) == requests  # just checked
        for known in (size + 100, size + 2 * MIB):
            clock.now += 1
            film.body, film.fields["ETag"] = body[:known], f'"{known}"'
            assert await get(known - 20, known - 1) == (206, body[known - 20 : known])
        clock.now += 1
        assert await get(known - 20, known + 20) == (206, body[known - 20 : known])
        assert (await get(known))[0] == 416
        assert film.sent_bytes < 2 * size + 20 * MIB
