"""Stale responses are used longer in degraded mode, unless they must be revalidated or were purged."""

import asyncio
from dataclasses import replace

import pytest

from cache.fake_origin import ENDED_PLAYLIST, MEDIA_PLAYLIST, PLAYLIST, SEGMENT, ask, body_of, edge_cache
from edge.cache.purge import Purge
from edge.cache.settings import StalePolicy
from wait import until

STRICT = StalePolicy(stale_s=900, patience_s=0.05)


def apply(cache, policy):
    cache.remedies.stale_policy = lambda _: policy


@pytest.fixture(autouse=True)
def media(origin):
    origin.serve(SEGMENT, b"media", {"Cache-Control": "max-age=60"})
    origin.serve(PLAYLIST, ENDED_PLAYLIST, {"Cache-Control": "max-age=1"})


async def test_recordings_are_served_stale_while_the_origin_is_down(origin, clock):
    async with edge_cache(origin, clock) as cache:
        await ask(cache, PLAYLIST)
        apply(cache, replace(STRICT, patience_s=3.0))
        await origin.stop()
        clock.now += 300
        stale = await ask(cache, PLAYLIST)
        assert (stale.status, body_of(stale)) == (200, ENDED_PLAYLIST)
        assert stale.headers["Age"] == "300"
        assert stale.headers["Cache-Status"] == '"pune"; fwd=stale; detail=connect'
        await origin.start()
        clock.now += 1
        fresh = await ask(cache, PLAYLIST)
        assert fresh.headers["Age"] == "0"
        assert fresh.headers["Cache-Status"] == '"pune"; fwd=stale; fwd-status=200; stored'


async def test_no_policy_serves_a_live_playlist_for_longer(origin, clock):
    origin.serve(PLAYLIST, MEDIA_PLAYLIST, {"Cache-Control": "max-age=1"})
    async with edge_cache(origin, clock) as cache:
        await ask(cache, PLAYLIST)
        apply(cache, STRICT)
        await origin.stop()
        clock.now += 2.1
        assert (await ask(cache, PLAYLIST)).status == 502


async def test_stale_service_ends(origin, clock):
    async with edge_cache(origin, clock) as cache:
        await ask(cache, PLAYLIST)
        await origin.stop()
        clock.now += 302
        assert (await ask(cache, PLAYLIST)).status == 502
        apply(cache, STRICT)
        clock.now += 1
        assert (await ask(cache, PLAYLIST)).status == 200
        clock.now += 700
        assert (await ask(cache, PLAYLIST)).status == 502


async def test_a_stale_response_that_was_allowed_at_first_is_served_after_the_wait(origin, clock):
    async with edge_cache(origin, clock) as cache:
        await ask(cache, PLAYLIST)
        apply(cache, StalePolicy(stale_s=400, patience_s=0.3))
        clock.now += cache.store.peek(PLAYLIST).ttl_s(clock()) + 399.9
        release = origin.hold(PLAYLIST, ENDED_PLAYLIST)
        waiting = asyncio.create_task(ask(cache, PLAYLIST))
        await until(lambda: origin.counts[PLAYLIST] == 2)
        clock.now += 0.2
        assert (await waiting).status == 200
        release.set()


async def test_a_stale_response_is_served_if_the_origin_is_slow(origin, clock):
    async with edge_cache(origin, clock) as cache:
        await ask(cache, PLAYLIST)
        apply(cache, STRICT)
        clock.now += 20
        newer = ENDED_PLAYLIST.replace(b"7.m4s", b"8.m4s")
        release = origin.hold(PLAYLIST, newer)
        stale = await asyncio.wait_for(ask(cache, PLAYLIST), 2)
        assert body_of(stale) == ENDED_PLAYLIST
        assert stale.headers["Cache-Status"] == '"pune"; fwd=stale; detail=slow'
        release.set()
        await asyncio.sleep(0)
        found = b""
        for _ in range(100):
            found = body_of(await ask(cache, PLAYLIST))
            if found == newer:
                break
        assert found == newer
        assert origin.counts[PLAYLIST] == 2  # all requests shared the slow fill


async def test_a_working_origin_is_asked_as_soon_as_media_has_expired(origin, clock):
    async with edge_cache(origin, clock) as cache:
        await ask(cache)
        apply(cache, replace(STRICT, patience_s=3.0))
        origin.serve(SEGMENT, b"newer", {"Cache-Control": "max-age=60"})
        clock.now += 61
        assert body_of(await ask(cache)) == b"newer"


async def test_a_response_purged_during_a_slow_fill_is_not_served(origin, clock):
    async with edge_cache(origin, clock) as cache:
        await ask(cache, PLAYLIST)
        apply(cache, STRICT)
        clock.now += 20
        origin.hold(PLAYLIST)
        viewer = asyncio.create_task(ask(cache, PLAYLIST))
        await origin.arrivals(PLAYLIST, 2)
        cache.purge(Purge("url", PLAYLIST))
        answer = await viewer
        assert answer.status == 504
        assert answer.headers["Retry-After"] == "1"


@pytest.mark.parametrize(
    "control", ["max-age=60, must-revalidate", "no-cache", "max-age=60, stale-if-error=0"]
)
async def test_what_must_be_revalidated_is_never_served_stale(origin, clock, control):
    origin.serve(SEGMENT, b"media", {"Cache-Control": control})
    async with edge_cache(origin, clock) as cache:
        await ask(cache)
        apply(cache, STRICT)
        clock.now += 100
        await ask(cache)
        assert origin.counts[SEGMENT] == 2
        await origin.stop()
        clock.now += 100
        assert (await ask(cache)).status == 502


async def test_checking_for_a_response_is_not_a_request(origin, clock):
    async with edge_cache(origin, clock) as cache:
        assert not cache.holds(SEGMENT)
        await ask(cache)
        assert cache.holds(SEGMENT)
        assert cache.holds("/live/v240/%37.m4s")
        assert not cache.holds("/live/../7.m4s")
        assert cache.counters.requests == 1
