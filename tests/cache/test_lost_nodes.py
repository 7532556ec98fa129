"""A node falls silent while it is asked for an object. The test says what gossip thinks of it."""

import asyncio
import time

import pytest
from aiohttp import web

from cache.fake_origin import SEGMENT, cluster_of, edge_cache
from edge.cache.upstream.client import CHECK_EVERY_S
from edge.cache.upstream.fetch import Expected, Fetch, Listing
from edge.decide.origins.placement import ORIGIN, FillSource
from edge.http.services import ServiceIndex
from edge.wire.peer_auth import HEADER

PIECE = bytes(range(250)) * 200
BODY = 8 * PIECE
FIELDS = {"Cache-Control": "max-age=60", "ETag": '"a"'}


@pytest.fixture
def fill(origin, clock):
    """Fills the segment; the owner pauses before each piece, and its header comes with the first."""

    async def as_origin(request):
        if not (first := request.http_range.start):
            return web.Response(body=BODY, headers=FIELDS)
        fields = FIELDS | {"Content-Range": f"bytes {first}-{len(BODY) - 1}/{len(BODY)}"}
        return web.Response(status=206, body=BODY[first:], headers=fields)

    async def fill(pauses_s, listing, *, is_lost):
        async def as_owner(request):
            response = web.StreamResponse(headers=FIELDS | {HEADER: "0", "Content-Length": str(len(BODY))})
            for pause_s in pauses_s:
                await asyncio.sleep(pause_s)
                await response.prepare(request)
                await response.write(PIECE)
            return response

        origin.on(SEGMENT, as_origin)
        origin.on(f"/owner{SEGMENT}", as_owner)
        sources = iter([FillSource("owner", f"{origin.url}/owner"), ORIGIN])  # each is asked once
        cluster = cluster_of()._replace(choose=lambda *_: sources, is_lost=lambda _: is_lost)
        async with edge_cache(origin, clock, cluster) as cache:
            began_at = time.monotonic()
            fetch = Fetch(ServiceIndex().key_of(SEGMENT), expected=Expected(listing, 6))
            assert (await cache.fills.start(fetch, None).ended).response.body == BODY
            return time.monotonic() - began_at

    return fill


@pytest.mark.parametrize(("pauses_s", "listing"), [([0, 0, 60], Listing.LISTED), ([60], Listing.HINTED)])
async def test_lost_owner_is_not_waited_for(fill, origin, pauses_s, listing):
    assert await fill(pauses_s, listing, is_lost=True) < 3 * CHECK_EVERY_S
    assert origin.counts[SEGMENT] == 1


@pytest.mark.parametrize(
    ("pauses_s", "is_lost"),
    [([0] + [0.3] * 7, True), ([2, 2] + [0] * 6, False)],
    ids=["suspect, but it sends", "slow, but alive"],
)
async def test_other_owner_finishes_its_response(fill, origin, pauses_s, is_lost):
    await fill(pauses_s, Listing.HINTED, is_lost=is_lost)
    assert origin.counts[SEGMENT] == 0
