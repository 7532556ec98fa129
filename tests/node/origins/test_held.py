"""Requests for a segment that the origin does not have yet, in a zone with two nodes."""

import asyncio
import time
from functools import partial

import pytest

from cache.fake_origin import MEDIA_PLAYLIST
from edge.decide.origins.placement import ORIGIN, FillSource, fill_sources
from http_client import Viewer

SEGMENT_S = 2.0  # in the playlist
LATER = {"Cache-Control": "max-age=60"}  # the origin sends it with 404 responses too
VIEWERS = 20


class Pair:
    """Viewers use `near`, which has the playlist; `owner` requests the next segment from the origin."""

    def __init__(self, near, owner, http):
        self.near = near
        self.owner = owner
        self.folder = next(
            folder
            for folder in (f"/live/v{number}" for number in range(1000))
            if _asks_origin(near, f"{folder}/playlist.m3u8") and _asks_origin(owner, f"{folder}/8.m4s")
        )
        self.next = f"{self.folder}/8.m4s"
        self.viewer = Viewer(http, near.member.public)

    async def knows_playlist(self, origin):
        """Let `near` learn from the playlist which segment comes next."""
        origin.serve(f"{self.folder}/7.m4s", b"seven", LATER)
        origin.serve(f"{self.folder}/playlist.m3u8", MEDIA_PLAYLIST)
        assert (await self.viewer.get(f"{self.folder}/playlist.m3u8")).status == 200


def _asks_origin(node, path):
    return next(fill_sources(node.gossip.view(), path, ())) == ORIGIN


def _sources_with_wrong_owner(other, _path, hops, *_):
    """A wrong choice of sources: the other node is the owner."""
    return [ORIGIN] if hops else [FillSource(other.member.name, other.member.public), ORIGIN]


@pytest.fixture
async def pair(running, http):
    near, owner = await running.start_nodes("near", "owner", node__zone="west")
    return Pair(near, owner, http)


async def test_owner_waits_for_an_upcoming_segment(pair, origin):
    await pair.knows_playlist(origin)
    origin.serve(pair.next, status=404, headers=LATER)
    viewers = [asyncio.create_task(pair.viewer.get(pair.next)) for _ in range(VIEWERS)]
    await origin.arrivals(pair.next, 2)  # the owner has retried
    origin.serve(pair.next, b"eight", LATER)
    async with asyncio.timeout(SEGMENT_S / 2):
        answers = await asyncio.gather(*viewers)
    assert {(one.status, one.body) for one in answers} == {(200, b"eight")}
    asked = [one.headers["Via"] for one in origin.seen if one.path == pair.next]
    assert set(asked) == {"1.1 owner"}
    assert len(asked) <= 5
    assert (pair.owner.cache.counters.held, pair.near.cache.counters.held) == (1, 0)


async def test_origin_that_delays_its_response_gets_one_request(pair, origin):
    await pair.knows_playlist(origin)
    release = origin.hold(pair.next, b"eight", LATER)
    viewers = [asyncio.create_task(pair.viewer.get(pair.next)) for _ in range(VIEWERS)]
    await origin.arrivals(pair.next)
    await asyncio.sleep(SEGMENT_S / 2)
    release.set()
    assert {one.status for one in await asyncio.gather(*viewers)} == {200}
    assert origin.counts[pair.next] == 1


@pytest.mark.parametrize("known", [True, False], ids=["expected", "of an unknown stream"])
async def test_missing_segment_is_not_found_for_half_its_duration_at_most(pair, origin, known):
    if known:
        await pair.knows_playlist(origin)
    origin.serve(pair.next, status=404, headers=LATER)
    began = time.monotonic()
    assert (await pair.viewer.get(pair.next)).status == 404
    waited_s = time.monotonic() - began
    assert (waited_s > 0.8 * SEGMENT_S / 2) is known
    origin.serve(pair.next, b"eight", LATER)
    async with asyncio.timeout(SEGMENT_S / 2):
        while (await pair.viewer.get(pair.next)).status != 200:
            await asyncio.sleep(0.02)


async def test_nodes_that_disagree_on_the_owner_do_not_wait_for_each_other(pair, origin, http):
    """This happens while only one of them knows that the other drains."""
    nodes = (pair.near, pair.owner)
    for node, other in (nodes, nodes[::-1]):
        sources = node.cache._sources
        sources.cluster = sources.cluster._replace(choose=partial(_sources_with_wrong_owner, other))
    origin.serve(pair.next, b"eight", LATER)
    asking = (Viewer(http, node.member.public).get(pair.next) for node in nodes for _ in range(VIEWERS))
    async with asyncio.timeout(3.5):  # the timeout of requests between nodes is four seconds
        answers = await asyncio.gather(*asking)
    assert {(one.status, one.body) for one in answers} == {(200, b"eight")}
    assert origin.counts[pair.next] == 1
