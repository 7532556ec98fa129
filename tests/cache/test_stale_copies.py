"""A stale copy tells every node that it passes that the origin fails."""

from contextlib import AsyncExitStack

import pytest

from cache.fake_origin import MEDIA_PLAYLIST, PLAYLIST, ask, cluster_of, create_cache
from cache.tap import served
from edge.cache.settings import CacheSettings
from edge.decide.origins.placement import ORIGIN, FillSource
from edge.public.viewers.request_log import cache_result


@pytest.fixture
async def chain(origin, clock):
    """Three caches. The first fills from the origin, and each other one from the one before it."""
    async with AsyncExitStack() as stack:
        caches, source = [], ORIGIN
        for name in ("shield", "owner", "edge"):
            settings = CacheSettings(origin=origin.url)
            cache = create_cache(settings, clock, clock.wall, name=name, cluster=cluster_of(source))
            await cache.start()
            stack.push_async_callback(cache.close)
            port = await stack.enter_async_context(served(cache))
            source = FillSource(name, f"http://127.0.0.1:{port}")
            caches.append(cache)
        yield caches


def take_failures(chain):
    """For each cache, how many fills it has counted against the origin since the last call."""
    return [cache.remedies.outages.take_fills().failed.total() for cache in chain]


async def test_every_node_counts_a_stale_copy_as_a_failed_fill_until_the_origin_is_back(chain, origin, clock):
    origin.serve(PLAYLIST, MEDIA_PLAYLIST, {"Cache-Control": "max-age=1, stale-if-error=15"})
    await ask(chain[-1], PLAYLIST)
    await origin.stop()
    clock.now += 10
    stale = await ask(chain[-1], PLAYLIST)
    assert take_failures(chain) == [1, 1, 1]
    assert stale.headers["Cache-Status"].split(", ") == [
        '"shield"; fwd=stale; detail=connect',
        '"owner"; fwd=stale; detail=peer_stale; fwd-status=200; stored',
        '"edge"; fwd=stale; detail=peer_stale; fwd-status=200; stored',
    ]
    assert cache_result(stale.headers["Cache-Status"], stale.status) == "stale"
    await origin.start()
    clock.now += 2
    fresh = await ask(chain[-1], PLAYLIST)
    assert take_failures(chain) == [0, 0, 0]
    assert "detail" not in fresh.headers["Cache-Status"]


@pytest.mark.parametrize("entry", ['"cdn"; hit; detail=memory', '"cdn"; fwd=uri-miss; detail=no-lock'])
async def test_a_detail_of_a_cache_in_front_of_the_origin_is_no_failure(chain, origin, entry):
    origin.serve(PLAYLIST, MEDIA_PLAYLIST, {"Cache-Control": "max-age=1", "Cache-Status": entry})
    answer = await ask(chain[-1], PLAYLIST)
    assert answer.headers["Cache-Status"].startswith(entry)
    assert "peer_stale" not in answer.headers["Cache-Status"]
    assert take_failures(chain) == [0, 0, 0]
