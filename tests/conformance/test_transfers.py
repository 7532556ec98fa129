"""Bodies that arrive slowly, grow, change or are many."""

import asyncio
import random
import time
from email.utils import formatdate

import aiohttp
import pytest

from cache.fake_origin import SEGMENT
from cache.large_files import FILM, MIB, LargeFile
from cache.tap import Tap
from nginx.site import reported
from wait import PATIENCE_S, until

BODY = random.Random(7).randbytes(3_000_000)
HOUR = {"Cache-Control": "max-age=3600"}
SHORT = {"cache__fill_timeout_s": "1"}


@pytest.mark.nightly(but="embedded")
@pytest.mark.parametrize("settings", [SHORT], ids=["fills begin within 1 s"])
@pytest.mark.parametrize("size", [len(BODY), None], ids=["length known", "chunked"])
async def test_a_long_transfer_is_not_cut(subject, origin, size):
    tap = Tap(size, HOUR)
    origin.on(SEGMENT, tap)
    viewers = [asyncio.create_task(subject.get(SEGMENT)) for _ in range(3)]
    for first in range(0, len(BODY), len(BODY) // 8):
        tap.let(BODY[first : first + len(BODY) // 8])
        await asyncio.sleep(0.6)
    tap.end()
    for answer in await asyncio.gather(*viewers):
        assert (answer.status, answer.body == BODY) == (200, True)
    assert (await subject.get(SEGMENT)).cache.startswith("hit")
    assert origin.counts[SEGMENT] == 1


@pytest.mark.nightly(but="embedded")
async def test_a_silent_transfer_is_cut_as_late_as_by_nginx(subject, origin, speed_limit):
    tap = Tap(len(BODY), HOUR)
    origin.on(SEGMENT, tap)
    tap.let(BODY[:2_000_000])
    started_at = time.monotonic()
    with pytest.raises(aiohttp.ClientPayloadError):
        await subject.get(SEGMENT)
    assert time.monotonic() - started_at > 59
    speed_limit(time.monotonic() - started_at, 65)


@pytest.mark.parametrize("settings", [SHORT], ids=["fills begin within 1 s"])
@pytest.mark.parametrize("size", [6 * MIB, 20 * MIB])
async def test_a_slow_viewer_gets_everything(subject, origin, http, size):
    film = LargeFile(size)
    origin.on(FILM, film)
    received = bytearray()
    async with http.get(subject.url + FILM) as answer:
        while piece := await answer.content.read(size // 16):
            received += piece
            await asyncio.sleep(0.02)
    assert received == film.body


async def test_a_growing_file_plays_to_its_end(subject, origin):
    """Byte ranges of a file that an encoder still writes."""
    film = LargeFile(1_000_000, ETag='"1"')
    complete = film.body
    for known in (400_000, 700_000, 1_000_000):
        film.body = complete[:known]
        film.fields |= {"ETag": f'"{known}"', "Last-Modified": formatdate(time.time(), usegmt=True)}
        film.fields["Date"] = formatdate(time.time(), usegmt=True)
        origin.on(FILM, film)
        async with asyncio.timeout(PATIENCE_S):
            while True:
                part = await subject.get(FILM, Range=f"bytes={known - 1000}-{known - 1}")
                if part.status == 206 and len(part.body) == 1000:
                    break
                await asyncio.sleep(0.1)
        assert part.body == complete[known - 1000 : known]


async def test_versions_of_a_large_file_are_not_mixed(subject, origin, monkeypatch):
    monkeypatch.setattr("edge.nginx.workers.leases.MOMENT_S", PATIENCE_S)  # a worker still has the old slice
    old, new = LargeFile(20 * MIB, ETag='"1"'), LargeFile(20 * MIB + 1, ETag='"2"')
    origin.on(FILM, old)
    assert (await subject.get(FILM, Range="bytes=0-99")).body == old.body[:100]
    origin.on(FILM, new)
    part = await subject.get(FILM, Range=f"bytes={10 * MIB}-{14 * MIB}")
    assert (part.status, part.body == new.body[10 * MIB : 14 * MIB + 1]) == (206, True)
    assert part.headers["Content-Range"].endswith(f"/{20 * MIB + 1}")
    whole = await subject.get(FILM)
    assert whole.body == new.body


@pytest.mark.parametrize("settings", [{"cache__memory_bytes": str(8 * MIB)}], ids=["8 MiB of memory"])
async def test_bodies_wait_for_memory(subject, origin):
    """Those in flight count towards the limit."""
    taps = {f"/vod/{number}.mp4": Tap(len(BODY), HOUR) for number in range(20)}
    for path, tap in taps.items():
        origin.on(path, tap)
    answers = asyncio.gather(*(subject.get(path) for path in taps))
    await until(lambda: subject.node.cache.counters.fills_delayed)
    for tap in taps.values():
        tap.let(BODY)
        tap.end()
    assert {(answer.status, answer.body == BODY) for answer in await answers} == {(200, True)}
    assert (await reported(subject.node)).cache.figures().tiers[0].size_bytes <= 8 * MIB
