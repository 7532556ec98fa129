"""The files stay within the configured size while 20 times as much is requested."""

import asyncio
import logging
import os
import time
from pathlib import Path

import pytest
from aiohttp import web

from conformance.conftest import BACKENDS, started
from nginx.site import Site

pytestmark = [pytest.mark.nightly, pytest.mark.sim]
log = logging.getLogger(__name__)  # -o log_cli=true --log-level=INFO shows the figures

MAX_BYTES = 20_000_000
BODY_BYTES = 250_000
OBJECTS = 1600
FILL_BYTES_S = 1_000_000
VIEWERS = 8
OVERRUN_S = 11  # nginx checks its size every ten seconds; one second of burst


@pytest.fixture(params=BACKENDS)
async def subject(
    request,
    origin,
    running,
    http,
    tmp_path,
):
    body = os.urandom(BODY_BYTES)

    async def anything(_):
        return web.Response(body=body, headers={"Cache-Control": "max-age=3600"})

    origin.otherwise = anything
    nginx = {"nginx__max_bytes": str(MAX_BYTES), "nginx__fill_bytes_s": str(FILL_BYTES_S)}
    site = Site(tmp_path / "store", origin.url, http, cache__memory_bytes=str(1 << 20), **nginx)
    embedded = {"cache__disk_path": str(tmp_path / "store"), "cache__disk_max_bytes": str(MAX_BYTES)}
    async with started(
        request.param, site, running, http, **embedded, cache__memory_bytes=str(1 << 20)
    ) as subject:
        yield subject


def stored_bytes(folder):
    """Size of all files with objects, including partial ones."""
    size = 0
    for top in ("cache", "objects", "tmp"):
        for parent, _, names in os.walk(folder / top):
            for name in names:
                try:
                    size += (Path(parent) / name).stat().st_size
                except FileNotFoundError:
                    continue
    return size


async def test_files_stay_within_the_limit(subject, origin, tmp_path):
    left = [f"/films/{number}.mp4" for number in range(OBJECTS)]
    highest = 0

    async def viewer():
        while left:
            answer = await subject.get(left.pop())
            assert (answer.status, len(answer.body)) == (200, BODY_BYTES)

    async def measure():
        nonlocal highest
        while True:
            highest = max(highest, await asyncio.to_thread(stored_bytes, tmp_path / "store"))
            await asyncio.sleep(0.05)

    started_at = time.monotonic()
    measuring = asyncio.create_task(measure())
    await asyncio.gather(*(viewer() for _ in range(VIEWERS)))
    measuring.cancel()
    rate = OBJECTS / (time.monotonic() - started_at)
    log.info("%s: %.0f fills/s, at most %.1f MB", subject.backend, rate, highest / 1e6)
    assert origin.counts.total() == OBJECTS
    overrun = OVERRUN_S * FILL_BYTES_S if subject.backend == "nginx" else 0
    in_transit = VIEWERS * BODY_BYTES  # also files that were replaced while they were counted
    assert MAX_BYTES / 2 < highest <= MAX_BYTES + overrun + in_transit
