"""Purges while fills are in flight: outdated responses answer only requests from before the purge."""

import asyncio

import pytest

from cache.fake_origin import SEGMENT, ask, body_of, edge_cache
from edge.cache.collapse import TAG_PURGES_MAX
from edge.cache.purge import Purge

TAG = {"Surrogate-Key": "event-7"}
BY_KEY = [
    Purge("url", SEGMENT),
    Purge("url", SEGMENT, soft=True),
    Purge("prefix", "/live/"),
    Purge("prefix", "/live/v2", soft=True),
]


async def first_fill(origin, cache):
    """A viewer whose request has reached the origin."""
    viewer = asyncio.create_task(ask(cache))
    await origin.arrivals(SEGMENT)
    return viewer


async def soon(awaited):
    async with asyncio.timeout(5):
        return body_of(await awaited)


@pytest.mark.parametrize("purge", BY_KEY)
@pytest.mark.parametrize("control", ["max-age=60", "no-store"])
async def test_a_purged_fill_answers_only_requests_from_before_the_purge(origin, clock, purge, control):
    release = origin.hold(SEGMENT, b"old", {"Cache-Control": control})
    async with edge_cache(origin, clock) as cache:
        waiting = await first_fill(origin, cache)
        assert cache.purge(purge) == 0
        origin.serve(SEGMENT, b"new")
        assert await soon(ask(cache)) == b"new"  # while the old fill is still in flight
        release.set()
        assert await soon(waiting) == b"old"
        assert "stored" not in waiting.result().headers["Cache-Status"]
        assert await soon(ask(cache)) == b"new"  # the outdated response was not stored
        assert (origin.counts[SEGMENT], cache.counters.fills_overtaken) == (2, 1)


async def test_requests_after_a_purge_share_one_new_fill(origin, clock):
    old = origin.hold(SEGMENT, b"old")
    async with edge_cache(origin, clock) as cache:
        before = await first_fill(origin, cache)
        cache.purge(Purge("url", SEGMENT))
        new = origin.hold(SEGMENT, b"new")
        after = [asyncio.create_task(ask(cache)) for _ in range(100)]
        await origin.arrivals(SEGMENT, 2)
        old.set()
        assert await soon(before) == b"old"
        after += [asyncio.create_task(ask(cache)) for _ in range(100)]  # after the outdated fill has ended
        await asyncio.sleep(0)
        new.set()
        assert {await soon(one) for one in after} == {b"new"}
        assert origin.counts[SEGMENT] == 2


@pytest.mark.parametrize("soft", [True, False])
@pytest.mark.parametrize("control", ["max-age=60", "no-store"])
async def test_a_purge_by_tag_matches_fills_by_their_responses(origin, clock, soft, control):
    release = origin.hold(SEGMENT, b"old", {**TAG, "Cache-Control": control})
    async with edge_cache(origin, clock) as cache:
        before = await first_fill(origin, cache)
        cache.purge(Purge("tag", "other", soft))
        cache.purge(Purge("tag", "event-7", soft))
        after = [asyncio.create_task(ask(cache)) for _ in range(10)]
        await asyncio.sleep(0)
        cache.purge(Purge("tag", "event-7", soft))  # after these requests
        origin.serve(SEGMENT, b"new", TAG)
        release.set()
        assert await soon(before) == b"old"
        assert {await soon(one) for one in after} == {b"new"}
        assert await soon(ask(cache)) == b"new"
        assert (origin.counts[SEGMENT], cache.counters.fills_overtaken) == (2, 1)


async def test_a_purge_by_tag_leaves_other_fills_alone(origin, clock):
    release = origin.hold(SEGMENT, b"media", TAG)
    async with edge_cache(origin, clock) as cache:
        before = await first_fill(origin, cache)
        cache.purge(Purge("tag", "event-8"))
        after = asyncio.create_task(ask(cache))
        await asyncio.sleep(0)
        release.set()
        assert [await soon(before), await soon(after)] == [b"media", b"media"]
        assert (await ask(cache)).headers["Cache-Status"] == '"pune"; hit; ttl=10'
        assert (origin.counts[SEGMENT], cache.counters.fills_overtaken) == (1, 0)


async def test_too_many_purges_by_tag_make_all_fills_outdated(origin, clock):
    release = origin.hold(SEGMENT, b"old", TAG)
    async with edge_cache(origin, clock) as cache:
        before = await first_fill(origin, cache)
        cache.purge(Purge("tag", "event-7"))
        for number in range(TAG_PURGES_MAX):
            cache.purge(Purge("tag", f"event-{number + 8}"))
        after = asyncio.create_task(ask(cache))
        await asyncio.sleep(0)
        origin.serve(SEGMENT, b"new")
        release.set()
        assert [await soon(before), await soon(after)] == [b"old", b"new"]
        assert (await ask(cache)).headers["Cache-Status"] == '"pune"; hit; ttl=10'


async def test_a_failure_from_before_a_purge_is_not_remembered(origin, clock):
    release = origin.hold(SEGMENT, status=501)
    async with edge_cache(origin, clock, retry_share=0.0) as cache:
        waiting = await first_fill(origin, cache)
        cache.purge(Purge("url", SEGMENT))
        release.set()
        assert (await waiting).status == 502
        origin.serve(SEGMENT, b"new")
        assert await soon(ask(cache)) == b"new"


async def test_outdated_fills_count_as_in_flight_and_are_cancelled(origin, clock):
    origin.hold(SEGMENT)
    async with edge_cache(origin, clock, fills_max=2) as cache:
        waiting = [await first_fill(origin, cache)]
        for count in (2, 3):
            cache.purge(Purge("url", SEGMENT))
            waiting.append(asyncio.create_task(ask(cache)))
            if count == 2:
                await origin.arrivals(SEGMENT, count)
        assert (await waiting[2]).status == 503
        assert cache.counters.fill_errors == {"too_many_fills": 1}
        await cache.close()
        assert [(await one).status for one in waiting] == [503, 503, 503]
