"""A node that is killed serves no truncated objects, loses no stored ones, and restarts quickly."""

import asyncio
import logging
import random
from contextlib import suppress

import aiohttp
import pytest
from aiohttp import web

from conformance.conftest import BACKENDS
from conformance.restarted_node import RestartedNode
from wait import until

pytestmark = pytest.mark.integration

log = logging.getLogger(__name__)  # -o log_cli=true --log-level=INFO shows the figures

KILLS = 2
SLOWDOWN_MAX = 2  # of a start, compared with that of the empty node
STORED = [f"/films/{number}.mp4" for number in range(200)]
VIEWERS = 8
MEDIA = {"Content-Type": "video/mp4", "Cache-Control": "max-age=3600"}


def body_of(path):
    """20 to 600 KB that depend on the path."""
    rng = random.Random(path)
    return rng.randbytes(rng.randrange(20_000, 600_000))


def new_paths(kill):
    return [f"/live/v{kill}/{number}.m4s" for number in range(100)]


@pytest.fixture
async def node(request, origin, http, tmp_path):
    async def anything(viewer_request):
        """Send the body in two parts, so that some responses are incomplete when the node is killed."""
        body, response = body_of(viewer_request.path), web.StreamResponse(headers=MEDIA)
        response.content_length = len(body)
        with suppress(ConnectionError):  # the node was killed
            await response.prepare(viewer_request)
            await response.write(body[: len(body) // 2])
            await asyncio.sleep(0.03)
            await response.write(body[len(body) // 2 :])
        return response

    origin.otherwise = anything
    return RestartedNode(request.param, tmp_path, origin.url, http)


async def watch(node, paths, rng):
    """Request objects until the node is killed."""
    with suppress(aiohttp.ClientError):
        while True:
            path = rng.choice(paths)
            answer = await node.get(path)
            assert answer.status in (200, 502, 503)
            if answer.status == 200:
                assert answer.body == body_of(path), f"{path} is truncated"


@pytest.mark.speed
@pytest.mark.nightly
@pytest.mark.parametrize("node", BACKENDS, indirect=True)
async def test_killed_node_restarts_with_all_objects_in_twice_the_time_of_an_empty_one(
    node, origin, speed_limit
):
    rng, starts = random.Random(9), list[float]()
    async with node.run() as empty_s:
        for first in range(0, len(STORED), VIEWERS):  # all at once could exceed the write queue
            await asyncio.gather(*(node.get(path) for path in STORED[first : first + VIEWERS]))
        await until(lambda: node.stored() == len(STORED))
    fills = [origin.counts[path] for path in STORED]  # requests for others can arrive after a kill
    for kill in range(KILLS):
        async with node.run() as start_s:
            starts.append(start_s)
            for path in rng.sample(STORED, 40):
                answer = await node.get(path)
                assert answer.body == body_of(path)
                assert answer.cache.startswith("hit")
            assert [origin.counts[path] for path in STORED] == fills
            viewers = [asyncio.create_task(watch(node, new_paths(kill), rng)) for _ in range(VIEWERS)]
            await node.wait_for_write()
            await asyncio.sleep(rng.uniform(0, 0.1))
        await asyncio.gather(*viewers)
    log.info("ready after %s s; empty after %s s", starts, empty_s)
    speed_limit(min(starts), SLOWDOWN_MAX * empty_s)  # most of a start is imports, whose time varies
    last = new_paths(KILLS - 1)
    async with node.run():
        found = await asyncio.gather(*(node.get(path) for path in last))
    assert [answer.body for answer in found] == [body_of(path) for path in last]
