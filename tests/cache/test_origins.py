"""Several origins that die, hang and return, and what viewers get meanwhile."""

import asyncio
import socket
import time
from contextlib import asynccontextmanager

import pytest
from aiohttp import web

from cache.fake_origin import PretendOrigin, ask, create_cache
from edge.cache.settings import CacheSettings
from edge.config import OriginConfig
from edge.config.origins import OriginServer

PATHS = [f"/live/v240/{number}.m4s" for number in range(200)]


@pytest.fixture
async def pair():
    """Two origins with the same media."""
    made = [PretendOrigin(), PretendOrigin()]
    for one in made:
        await one.start()
        for path in PATHS:
            one.serve(path, b"media", {"Cache-Control": "max-age=300"})
    yield made
    for one in made:
        await one.stop()


class Fed:
    """A cache with several origins."""

    def __init__(self, pair, rules, **limits):
        servers = tuple(OriginServer(one.url) for one in pair)
        settings = CacheSettings(origin="", origins=servers, origin_rules=rules, **limits)
        self.cache = create_cache(settings)
        self.pool = self.cache.origins.pools[""]

    @property
    def states(self):
        return self.pool.states

    def up(self):
        return [self.pool.is_up(one) for one in self.states]

    async def ask(self, *paths):
        """The statuses of consecutive requests."""
        return [(await ask(self.cache, path)).status for path in paths]

    async def ask_at_once(self, *paths):
        return {one.status for one in await asyncio.gather(*(ask(self.cache, path) for path in paths))}


@asynccontextmanager
async def fed(pair, rules=None, **limits):
    made = Fed(pair, rules or OriginConfig(), **limits)
    await made.cache.start()
    try:
        yield made
    finally:
        await made.cache.close()


async def test_origins_share_the_paths(pair):
    async with fed(pair) as two:
        assert set(await two.ask(*PATHS)) == {200}
    shares = [one.counts.total() for one in pair]
    assert sum(shares) == len(PATHS)
    assert min(shares) > 70
    assert [state.requests for state in two.states] == shares


async def test_requests_succeed_if_one_of_two_origins_dies(pair):
    async with fed(pair) as two:
        assert set(await two.ask(*PATHS[:50])) == {200}
        await pair[0].stop()
        assert set(await two.ask(*PATHS[50:])) == {200}
        assert two.up() == [False, True]
        assert two.cache.counters.fill_errors == {}
        # Then it was paused; a few more if the pause ends before the test.
        assert 3 <= sum(two.states[0].failures_by_reason.values()) < 6


async def test_requests_in_flight_to_a_dying_origin_go_to_the_other(pair):
    arrived = set()

    async def die(asked):
        if "Range" not in asked.headers:  # no probe
            arrived.add(asked.path)
        await asyncio.sleep(0.2)
        assert asked.transport
        asked.transport.abort()
        return web.Response()

    for path in PATHS[:100]:
        pair[0].on(path, die)
    async with fed(pair) as two:
        assert await two.ask_at_once(*PATHS[:100]) == {200}
        assert len(arrived) > 30
        assert two.states[0].failures_by_reason == {"broken": len(arrived)}


async def test_an_origin_that_always_answers_5xx_is_paused(pair):
    for path in PATHS:
        pair[1].serve(path, status=503)
    async with fed(pair) as two:
        assert set(await two.ask(*PATHS)) == {200}
        # Few more if the pause ends before the test.
        assert 3 <= two.states[1].failures_by_reason["status_503"] < 6


async def test_an_origin_that_hangs_delays_only_the_first_requests(pair):
    for path in PATHS:
        pair[0].hold(path)
    async with fed(pair, failover_after_s=0.3) as two:
        begun = time.monotonic()
        assert await two.ask_at_once(*PATHS[:40]) == {200}
        assert 0.3 <= time.monotonic() - begun < 2.0  # and not read_timeout_s
        assert list(two.states[0].failures_by_reason) == ["slow"]
        await asyncio.sleep(0.31)  # for the probe
        assert two.up() == [False, True]
        asked = two.states[0].requests
        assert await two.ask_at_once(*PATHS[40:80]) == {200}
        assert two.states[0].requests == asked


async def test_an_origin_that_hangs_within_a_body_leaves_time_for_the_other(pair):
    async def hang(asked):
        response = web.StreamResponse(headers={"Content-Length": "1000"})
        await response.prepare(asked)
        await response.write(b"half")
        await asyncio.Event().wait()
        return response

    for path in PATHS:
        pair[0].on(path, hang)
    async with fed(pair, fill_timeout_s=3.0) as two:
        begun = time.monotonic()
        assert await two.ask_at_once(*PATHS[:40]) == {200}
        assert time.monotonic() - begun >= 1.5
        await asyncio.sleep(1.51)  # for the probe
        assert two.up() == [False, True]


async def test_slow_origins_are_waited_for_if_all_are_slow(pair):
    async def think(_):
        await asyncio.sleep(0.2)
        return web.Response(body=b"media")

    for one in pair:
        for path in PATHS:
            one.on(path, think)
    async with fed(pair, failover_after_s=0.1, connections_max=20, retry_share=0.0) as two:
        for begin in range(0, 200, 20):
            assert await two.ask_at_once(*PATHS[begin : begin + 20]) == {200}
        probes = sum("Range" in request.headers for one in pair for request in one.seen)
        assert sum(one.counts.total() for one in pair) - probes <= 200 + 40
        assert probes <= 4


async def test_a_blocking_reload_does_not_fail_over(pair):
    async def think(_):
        await asyncio.sleep(0.2)
        return web.Response(body=b"#EXTM3U\n")

    for one in pair:
        one.on("/live/main.m3u8", think)
    async with fed(pair, failover_after_s=0.1) as two:
        assert (await ask(two.cache, "/live/main.m3u8", "_HLS_msn=7")).status == 200
        assert sum(one.counts.total() for one in pair) == 1


async def test_an_origin_that_sends_too_slowly_is_paused(pair):
    async def drip(asked):
        response = web.StreamResponse(headers={"Content-Length": "1000"})
        await response.prepare(asked)
        while True:
            await response.write(b".")
            await asyncio.sleep(0.05)

    for path in PATHS[:40]:
        pair[0].on(path, drip)
    async with fed(pair, fill_timeout_s=1) as two:
        assert 504 in await two.ask_at_once(*PATHS[:40])
        await asyncio.sleep(1.51)  # for the probe
        assert two.up() == [False, True]
        assert set(await two.ask(*PATHS[40:])) == {200}


async def test_one_request_tries_a_paused_origin_and_others_follow(pair):
    async with fed(pair, OriginConfig(pause_min_s=0.2, pause_max_s=0.2)) as two:
        await pair[0].stop()
        assert set(await two.ask(*PATHS[:20])) == {200}
        await asyncio.sleep(0.25)
        assert await two.ask_at_once(*PATHS[20:60]) == {200}
        assert two.states[0].requests == 4  # one attempt after the pause
        await pair[0].start()
        await asyncio.sleep(0.25)
        assert set(await two.ask(*PATHS[60:])) == {200}
        assert two.up() == [True, True]
        assert pair[0].counts.total() > 50


async def test_if_all_origins_are_down_the_first_to_return_is_used(pair):
    async with fed(pair, OriginConfig(pause_min_s=30), retry_share=0.0) as two:
        for one in pair:
            await one.stop()
        assert set(await two.ask(*PATHS[:20])) == {502}
        assert two.up() == [False, False]
        await pair[1].start()
        assert set(await two.ask(*PATHS[20:])) == {200}
        assert two.up() == [False, True]


async def test_failovers_have_a_budget_except_after_failed_connections(pair):
    for one in pair:
        for path in PATHS:
            one.serve(path, status=500)
    async with fed(pair, OriginConfig(failures=100), connections_max=20, retry_share=0.0) as two:
        assert set(await two.ask(*PATHS[:60])) == {502}
        assert sum(one.counts.total() for one in pair) == 60 + 40 + 10  # requests, failovers and retries
        for one in pair:
            await one.stop()
        before = sum(state.requests for state in two.states)
        assert set(await two.ask(*PATHS[100:105])) == {502}
        assert sum(state.requests for state in two.states) == before + 10


@pytest.mark.parametrize("has_served", [False, True])
async def test_urls_that_fail_pause_no_origin_and_cause_few_probes(pair, has_served):
    for one in pair:
        one.serve("/off-air/main.m3u8", status=502)
    async with fed(pair) as two:
        await two.ask(*PATHS[: 10 * has_served])
        for number in range(40):
            assert (await ask(two.cache, "/off-air/main.m3u8", f"_={number}")).status == 502
            await asyncio.sleep(0.05)
            assert two.up() == [True, True]
        assert [sum("Range" in request.headers for request in one.seen) for one in pair] == [1, 1]
        two.cache.remedies.outages.update(1.0)
        assert two.cache.remedies.outages.streams == []


async def test_a_404_is_not_a_failure_of_the_origin(pair):
    async with fed(pair) as two:
        assert set(await two.ask(*(f"/missing/{number}" for number in range(20)))) == {404}
        assert two.up() == [True, True]
        assert sum(one.counts.total() for one in pair) == 20


async def test_monsoon_mode_counts_failed_fills_and_not_failed_origins(pair):
    async with fed(pair) as two:
        outages = two.cache.remedies.outages
        await pair[0].stop()
        await two.ask(*PATHS[:50])
        outages.update(1.0)
        assert outages.failed_share == 0.0
        await pair[1].stop()
        await two.ask(*PATHS[50:100])
        outages.update(2.0)
        assert outages.failed_share == 0.5


async def test_an_unreachable_host_has_a_short_timeout(pair):
    with socket.socket() as full, socket.socket() as first, socket.socket() as second:
        full.bind(("127.0.0.1", 0))
        full.listen(0)
        for one in (first, second):  # now the queue is full, and further connections get no answer
            one.setblocking(False)
            one.connect_ex(full.getsockname())
        pair[0].url = f"http://127.0.0.1:{full.getsockname()[1]}"
        async with fed(pair, connect_timeout_s=0.5) as two:
            assert await two.ask_at_once(*PATHS[:40]) == {200}
            assert list(two.states[0].failures_by_reason) == ["connect_timeout"]
