import asyncio
import os
import random
import time
from contextlib import suppress

import aiohttp
import pytest
from aiohttp import web

from cache.fake_origin import SEGMENT
from edge.cache.purge import Purge, matches
from edge.nginx.cache_files import PARTIAL_FILE_MIN_AGE_S
from needs import needs
from nginx.conftest import MEDIA
from nginx.site import backend, cached_files
from wait import PATIENCE_S, until

pytestmark = [pytest.mark.integration, needs("nginx")]

PATHS = [f"/live/v{number % 2}/{number}.m4s" for number in range(6)]
PURGES = [
    *(Purge("url", path) for path in PATHS),
    Purge("prefix", "/live/v1/"),
    Purge("prefix", "/"),
    Purge("tag", "v0"),
]
RUN_S = 4.0
BODY_BYTES = 300_000


class Versions:
    """An origin whose objects change all the time, and a check that viewers get no purged version."""

    def __init__(self, origin, rng):
        self.current = 1
        self.oldest = dict.fromkeys(PATHS, 0)  # the purge of older versions was acknowledged
        self.responses = 0
        self._rng = rng
        for path in PATHS:
            origin.on(path, self.answer)

    async def answer(self, request):
        """Some responses are slow, so that purges happen in the meantime."""
        version = self.current
        await asyncio.sleep(self._rng.choice((0, 0, 0.02, 0.1)))
        tag = request.path.split("/")[2]
        body = f"{version} ".encode() + bytes(BODY_BYTES)
        return web.Response(body=body, headers={**MEDIA, "Surrogate-Key": f"final {tag}"})

    async def view(self, site):
        """Request objects, and check that they are not older than the last purge before the request."""
        while True:
            path = self._rng.choice(PATHS)
            oldest = self.oldest[path]
            answer = await site.get(path)
            assert answer.status == 200
            assert len(answer.body) > BODY_BYTES, "truncated"
            version = int(answer.body.split()[0])
            assert version >= oldest, f"{path}: got version {version} after the purge of all before {oldest}"
            self.responses += 1

    async def purge(self, node):
        """Publish new versions, purge the old ones, and wait for the acknowledgement."""
        while True:
            purge = self._rng.choice(PURGES)
            self.current += 1
            version, done = self.current, asyncio.Event()
            node.backend.purge(purge)
            node.backend.when_recorded(done.set)
            async with asyncio.timeout(PATIENCE_S):
                await done.wait()
            for path in PATHS:
                if matches(purge, path, [path.split("/")[2]]):
                    self.oldest[path] = max(self.oldest[path], version)
            await asyncio.sleep(self._rng.uniform(0, 0.1))


@pytest.mark.worker_processes
async def test_viewers_never_get_purged_versions(site, running, origin):
    node = await site.start_node(running)
    versions = Versions(origin, random.Random(11))
    work = [versions.view(site) for _ in range(6)] + [versions.purge(node), versions.purge(node)]
    tasks = [asyncio.create_task(job) for job in work]
    done, _ = await asyncio.wait(tasks, timeout=RUN_S, return_when=asyncio.FIRST_COMPLETED)
    for task in tasks:
        task.cancel()
    await asyncio.gather(*tasks, return_exceptions=True)
    for task in done:
        task.result()
    assert versions.responses > 30
    assert versions.current > 5


@pytest.mark.nightly
async def test_killed_node_leaves_no_truncated_object(site, origin):
    body = random.Random(3).randbytes(2_000_000)
    for path in PATHS:
        origin.serve(path, body, MEDIA)
    rng = random.Random(5)

    async def view():
        while True:
            with suppress(aiohttp.ClientPayloadError):  # the node was killed
                answer = await site.get(rng.choice(PATHS) + f"?{rng.random()}")
                assert answer.status in (200, 502, 503)
                assert answer.status != 200 or answer.body == body

    for _ in range(3):
        async with site.node_process():
            viewers = [asyncio.create_task(view()) for _ in range(4)]
            await asyncio.sleep(rng.uniform(0.01, 0.1))
        await asyncio.sleep(0.1)
        for viewer in viewers:
            if viewer.done():
                viewer.result()
            viewer.cancel()
        await asyncio.gather(*viewers, return_exceptions=True)
        for file in cached_files(site.folder):
            if "." not in file.name:  # not a partial file
                assert file.read_bytes().endswith(body)
    async with site.node_process():
        assert {(await site.get(path)).body == body for path in PATHS} == {True}


async def test_killed_nginx_keeps_its_cache(site, running, origin):
    node = await site.start_node(running)
    await site.get(SEGMENT)
    await site.kill_nginx()
    await until(lambda: node.backend.trouble != "")
    await site.start_nginx()
    await until(lambda: node.backend.trouble == "")
    assert (await site.get(SEGMENT)).cache == "hit"
    assert origin.counts[SEGMENT] == 1
    node.backend.purge(Purge("tag", "final"))
    await until(lambda: node.backend.recorded)
    assert (await site.get(SEGMENT)).cache.startswith("fwd=uri-miss")


@pytest.mark.nightly
async def test_old_partial_files_of_a_killed_nginx_are_removed(site, running, origin):
    async def stalled(request):
        response = web.StreamResponse(headers=MEDIA)
        response.content_length = 2 * BODY_BYTES
        await response.prepare(request)
        await response.write(bytes(BODY_BYTES))
        await asyncio.sleep(60)
        return response

    await site.start_node(running)
    for path in PATHS[:2]:
        origin.on(path, stalled)
    requests = [asyncio.create_task(site.get(path)) for path in PATHS[:2]]
    await until(lambda: len(cached_files(site.folder)) == 2)
    await site.kill_nginx()
    assert all(
        isinstance(error, aiohttp.ClientError)
        for error in await asyncio.gather(*requests, return_exceptions=True)
    )
    old, recent = cached_files(site.folder)
    long_ago = time.time() - 2 * PARTIAL_FILE_MIN_AGE_S
    os.utime(old, (long_ago, long_ago))
    await running.stop("pune")
    await site.start_nginx()
    node = await site.start_node(running)
    assert cached_files(site.folder) == [recent]  # nginx may still be receiving it
    assert backend(node).figures().totals["nginx_halves_removed"] == 1
