"""Large files: ranges cost the origin about as much as viewers get."""

import asyncio

import pytest
from aiohttp import web

from cache.fake_origin import SEGMENT
from cache.large_files import FILM, MIB, LargeFile
from cache.tap import Tap
from wait import until


async def test_ranges_of_a_large_file(subject, origin):
    film = LargeFile(41 * MIB)
    origin.on(FILM, film)
    last = len(film.body) - 1
    for first in (last - 99, 20 * MIB, 0):
        part = await subject.get(FILM, Range=f"bytes={first}-{first + 99}")
        assert (part.status, part.body) == (206, film.body[first : first + 100])
        assert part.headers["Content-Range"] == f"bytes {first}-{first + 99}/{len(film.body)}"
    assert film.sent_bytes < 7 * MIB
    whole = await subject.get(FILM)
    assert (whole.status, whole.body == film.body) == (200, True)
    assert film.sent_bytes < 42 * MIB
    whole = await subject.get(FILM, Range="bytes=0-")
    assert (whole.status, whole.body == film.body) == (206, True)
    assert film.sent_bytes < 42 * MIB


async def test_a_large_file_of_an_origin_without_ranges(subject, origin):
    film = LargeFile(41 * MIB, has_ranges=False)
    origin.on(FILM, film)
    whole = await subject.get(FILM)
    assert (whole.status, whole.body == film.body) == (200, True)
    part = await subject.get(FILM, Range="bytes=30000000-30000099")
    assert (part.status, part.body) == (206, film.body[30_000_000:30_000_100])


@pytest.mark.parametrize(
    ("has_ranges", "etag"), [(False, '"1"'), (False, None), (True, 'W/"1"'), (True, None)]
)
async def test_ranges_do_not_begin_at_the_start_again(subject, origin, has_ranges, etag):
    film = LargeFile(41 * MIB, has_ranges)
    film.fields = {"Cache-Control": "max-age=600", **({"ETag": etag} if etag else {})}
    origin.on(FILM, film)
    for first in range(20 * MIB, 32 * MIB, 3 * MIB):
        part = await subject.get(FILM, Range=f"bytes={first}-{first + MIB}")
        assert (part.status, part.body) == (206, film.body[first : first + MIB + 1])
    assert film.sent_bytes <= (15 if has_ranges else 41) * MIB


async def test_a_range_of_a_segment_that_arrives_in_chunks(subject, origin):
    origin.on(SEGMENT, tap := Tap(None, {"Cache-Control": "max-age=60"}))
    tap.let(b"0123456789")
    part = await subject.get(SEGMENT, Range="bytes=2-5")
    assert (part.status, part.body, part.headers["Content-Range"]) == (206, b"2345", "bytes 2-5/*")
    tap.end()


@pytest.mark.nightly(but="embedded")
async def test_an_endless_response_ends_with_its_last_listener(subject, origin, http):
    async def station(request):
        response = web.StreamResponse()
        await response.prepare(request)
        while request.transport:
            await response.write(bytes(20_000))
            await asyncio.sleep(0.05)
        return response

    origin.on("/radio.mp3", station)
    async with http.get(f"{subject.url}/radio.mp3") as listener:
        await listener.content.readexactly(100_000)
    await until(lambda: not origin.seen[0].transport)


async def test_ranges_of_a_small_file(subject, origin):
    film = LargeFile(3 * MIB)
    origin.on(FILM, film)
    for first in (100, 2 * MIB):
        part = await subject.get(FILM, Range=f"bytes={first}-{first + 99}")
        assert (part.status, part.body) == (206, film.body[first : first + 100])
    requests = len(film.ranges)
    assert (await subject.get(FILM)).body == film.body
    assert len(film.ranges) == requests


async def test_a_page_may_read_that_its_range_begins_after_the_end(subject, origin):
    origin.serve(SEGMENT, b"media", {"Cache-Control": "max-age=60"})
    for _ in ("miss", "hit"):
        answer = await subject.get(SEGMENT, Range="bytes=9-", Origin="https://www.example.com")
        assert (answer.status, answer.headers["Content-Range"]) == (416, "bytes */5")
        assert answer.headers.getall("Access-Control-Allow-Origin") == ["*"]
