"""Requests to several sources of an object, some of which are slow or fail."""

import asyncio
import time
from contextlib import AsyncExitStack
from dataclasses import replace

import pytest

from cache.fake_origin import SEGMENT, cluster_of, create_cache
from edge.cache.settings import CacheSettings
from edge.cache.upstream.fetch import CdnLoop, Fetch, UpstreamError
from edge.decide.origins.placement import ORIGIN, FillSource
from edge.http.services import ServiceIndex
from edge.wire.peer_auth import HEADER

DEAD = FillSource("dead", "http://127.0.0.1:1")


@pytest.fixture
async def slow():
    """A node that accepts connections and never answers."""
    writers = []
    server = await asyncio.start_server(lambda _, writer: writers.append(writer), "127.0.0.1", 0)
    yield FillSource("slow", f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}")
    server.close()
    for writer in writers:
        writer.close()


@pytest.fixture
async def fetcher_for(origin):
    """Starts a fetcher that asks these sources, one after the other."""
    async with AsyncExitStack() as stack:

        async def start(*sources, origin_url=origin.url, clock=None):
            settings, cluster = CacheSettings(origin=origin_url), cluster_of(*sources)
            cache = create_cache(settings, clock, cluster=cluster)
            await cache.start()
            stack.push_async_callback(cache.close)
            return cache._sources

        yield start


def fetch_of(path=SEGMENT, cdn_loop=""):
    return Fetch(ServiceIndex().key_of(path), cdn_loop=CdnLoop.of(cdn_loop, from_peer=True)).within(8)


async def test_the_next_source_is_asked_if_one_is_slow_and_another_fails(fetcher_for, slow, origin):
    origin.serve(SEGMENT, b"media")
    fetcher = await fetcher_for(slow, DEAD, ORIGIN)
    started_at = time.monotonic()
    response = await fetcher.fetch(fetch_of())
    assert response.body == b"media"
    assert time.monotonic() - started_at < 3  # the timeout of requests to nodes is four seconds


async def test_the_third_source_is_asked_if_two_are_slow(fetcher_for, slow, origin):
    origin.serve(SEGMENT, b"media")
    fetcher = await fetcher_for(slow, replace(slow, node="slow too"), ORIGIN)
    started_at = time.monotonic()
    response = await fetcher.fetch(fetch_of())
    assert response.body == b"media"
    assert time.monotonic() - started_at < 3.8  # the timeout of requests to nodes is four seconds


async def test_a_slow_source_is_given_up_for_all_requests(fetcher_for, slow, origin):
    """Each of these may wait for a second source only as far as the budget allows."""
    fetcher = await fetcher_for(slow, ORIGIN)
    paths = [f"/live/{number}.m4s" for number in range(100)]
    for path in paths:
        origin.serve(path, b"video")
    started_at = time.monotonic()
    await asyncio.gather(*(fetcher.fetch(fetch_of(path)) for path in paths))
    assert time.monotonic() - started_at < 3


async def test_a_node_that_asks_back_may_still_answer(fetcher_for, slow, origin):
    """It hedges its own slow request, and this node cannot help it, because the origin hangs here."""
    answer = origin.hold(SEGMENT, b"media", {HEADER: "0"})
    fetcher = await fetcher_for(FillSource("asked", origin.url), ORIGIN, origin_url=slow.url)
    fetching = asyncio.create_task(fetcher.fetch(fetch_of()))
    await origin.arrivals(SEGMENT)
    assert fetcher.may_fetch_for_peer(fetch_of(cdn_loop="asked, other, asked"))
    await asyncio.sleep(0.1)  # the origin is asked
    answer.set()
    assert (await asyncio.wait_for(fetching, 2)).body == b"media"


async def test_two_nodes_do_not_wait_for_each_other_if_the_origin_fails(fetcher_for, slow):
    fetcher = await fetcher_for(slow, ORIGIN, origin_url=DEAD.url)
    fetching = asyncio.create_task(fetcher.fetch(fetch_of()))
    await asyncio.sleep(0.1)  # the other node is asked
    fetcher.may_fetch_for_peer(fetch_of(cdn_loop="slow, other, slow"))
    with pytest.raises(UpstreamError, match="circular"):
        await asyncio.wait_for(fetching, 1)


@pytest.mark.parametrize("is_reachable", [True, False])
async def test_nodes_are_asked_at_their_own_url_and_then_at_the_public_one(fetcher_for, origin, is_reachable):
    origin.serve(SEGMENT, b"media", {HEADER: "0"})
    urls = (
        {"url": DEAD.url, "peer_url": origin.url}
        if is_reachable
        else {"url": origin.url, "peer_url": DEAD.url}
    )
    fetcher = await fetcher_for(FillSource("edge-1", **urls))
    for _ in range(2):
        assert (await fetcher.fetch(fetch_of())).body == b"media"
    assert origin.counts[SEGMENT] == 2


async def test_a_node_without_a_connection_for_long_is_reported(fetcher_for, origin, caplog):
    origin.serve(SEGMENT, b"media")
    times = iter(range(0, 10_000, 5))  # seconds, at each look at the clock
    fetcher = await fetcher_for(DEAD, ORIGIN, clock=lambda: next(times))
    for _ in range(20):
        assert (await fetcher.fetch(fetch_of())).body == b"media"
    warnings = [
        text for text in caplog.messages if text.startswith("no connection to dead at http://127.0.0.1:1 ")
    ]
    assert "set its public.peer_advertise" in warnings[0]
