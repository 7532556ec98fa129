"""Measuring how many fills fail because of the origin."""

import pytest

from cache.fake_origin import SEGMENT, Clock, ask, edge_cache
from edge.config.services import parse_services
from edge.node.origin_health import WINDOW_S, OriginHealth


@pytest.fixture
async def cache(origin):
    async with edge_cache(origin, Clock()) as made:
        yield made


async def fill(cache, count, name):
    for number in range(count):
        await ask(cache, f"/live/{name}/{number}.m4s")


async def test_share_of_failed_fills_in_the_last_seconds(cache, origin):
    health = OriginHealth(cache)
    assert health.failed_share(0.0) == 0.0
    await fill(cache, 6, "missing")  # 404 is a valid response
    assert health.failed_share(1.0) == 0.0
    await origin.stop()
    await fill(cache, 2, "lost")
    assert health.failed_share(2.0) == 0.25
    await fill(cache, 6, "gone")
    assert health.failed_share(1.0 + WINDOW_S) == 1.0
    assert health.failed_share(20.0) == 0.0


async def test_a_node_is_failing_until_its_fills_work_again(cache, origin):
    health = OriginHealth(cache)
    health.failed_share(0.0)
    await fill(cache, 6, "works")
    await origin.stop()
    await fill(cache, 2, "few")
    health.failed_share(1.0)
    assert not health.is_failing(1.0)
    await fill(cache, 1, "enough")
    health.failed_share(2.0)
    assert health.is_failing(2.0)
    health.failed_share(20.0)  # nobody requested anything
    assert health.is_failing(20.0)
    assert not health.is_failing(32.0)
    await origin.start()
    await fill(cache, 2, "again")
    health.failed_share(21.0)
    assert not health.is_failing(21.0)


async def test_single_failure_is_ignored(cache, origin):
    health = OriginHealth(cache)
    health.failed_share(0.0)
    await origin.stop()
    await ask(cache, SEGMENT)
    assert health.failed_share(1.0) == 0.0


async def test_fills_that_the_cache_refuses_are_ignored(origin):
    async with edge_cache(origin, Clock(), fills_max=0) as cache:
        health = OriginHealth(cache)
        health.failed_share(0.0)
        await fill(cache, 5, "busy")
        assert cache.counters.fill_errors == {"too_many_fills": 5}
        assert health.failed_share(1.0) == 0.0


async def test_a_service_that_fails_alone_is_not_the_nodes_fault(cache, origin):
    text = '[[services]]\nname = "vod"\npaths = ["/live/vod/"]\norigins = ["http://127.0.0.1:1"]\n'
    cache.update_services(parse_services(text, "services.toml"))
    health = OriginHealth(cache)
    health.failed_share(0.0)
    await fill(cache, 6, "vod")
    assert health.failed_share(1.0) == 1.0  # nobody has requested anything else
    await fill(cache, 6, "works")
    assert health.failed_share(2.0) == 0.0
    assert not health.is_failing(2.0)
