"""Three zones of one node, of which `west` is the shield."""

import asyncio
from contextlib import AsyncExitStack
from functools import partial

import pytest

from conformance.conftest import BACKENDS, started
from edge.cache.purge import Purge
from nginx.site import Site, nodes_for_viewers
from wait import until

SEGMENTS = [f"/live/v360/{number}.m4s" for number in range(4)]
CACHED = {"Cache-Control": "max-age=300"}


@pytest.fixture(params=BACKENDS)
async def zones(request, origin, running, http, tmp_path):
    """The shield first."""
    async with AsyncExitStack() as stack:
        subjects = []
        for zone in ("west", "north", "south"):
            settings = {"node__name": zone, "node__zone": zone, "cache__shield_zone": "west"}
            site = Site(tmp_path / zone, origin.url, http, **settings)
            subjects.append(
                await stack.enter_async_context(started(request.param, site, running, http, **settings))
            )
        await until(lambda: all(nodes_for_viewers(one.node) == 3 for one in subjects))
        await asyncio.sleep(max(one.node.gossip.view().max_age_s for one in subjects))
        yield subjects


async def bodies(subjects, path):
    return {answer.body for answer in await asyncio.gather(*(one.get(path) for one in subjects * 3))}


async def are_corrected(subjects, path):
    return await bodies(subjects, path) == {b"corrected"}


async def test_shield_spares_the_origin_returns_nothing_purged_and_may_die(zones, origin, running):
    _, *others = zones
    for path in SEGMENTS:
        origin.serve(path, b"media", CACHED)
    for path in SEGMENTS[:3]:
        assert await bodies(zones, path) == {b"media"}
    assert [origin.counts[path] for path in SEGMENTS[:3]] == [1, 1, 1]

    for path, soft in zip(SEGMENTS, (False, True), strict=False):
        origin.serve(path, b"corrected", CACHED)
        for one in others:  # the purge has not reached the shield
            done = asyncio.Event()
            one.node.backend.purge(Purge("url", path, soft))
            one.node.backend.when_recorded(done.set)
            await until(done.is_set)
        if soft:  # nginx serves its own copy until it has revalidated it
            await until(partial(are_corrected, others, path))
        assert await are_corrected(others, path)

    await running.crash("west")
    assert await bodies(others, SEGMENTS[3]) == {b"media"}
    assert origin.counts[SEGMENTS[3]] == 2
