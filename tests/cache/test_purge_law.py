"""An invariant of purges, for random interleavings of requests, purges, responses of the origin and event loop turns.

A request after a hard purge never gets a matching response whose fill started before the purge. After a soft purge, it
gets such a response only as a stale one.
"""

import asyncio
from dataclasses import dataclass, field, replace

import pytest
from hypothesis import given
from hypothesis import strategies as st
from multidict import CIMultiDict

from cache.fake_origin import Clock, ask, create_cache, read
from cache.purge_model import KEYS, PURGES, is_stale, tags_at
from edge.cache.purge import Purge, matches
from edge.cache.settings import CacheSettings
from edge.cache.upstream.fetch import Failure, UpstreamError, UpstreamResponse
from edge.http.body import ArrivingBody, BrokenBodyError

ASKS = st.tuples(st.just("ask"), st.sampled_from(KEYS))
# 100: the header at once, the body with a later answer.
ANSWERS = st.tuples(st.just("answer"), st.sampled_from([200, 200, 100, 100, 304, 502]), st.integers(0, 5))
WAITS = st.tuples(st.just("wait"), st.sampled_from([0.3, 40.0, 70.0]))
TURNS = st.sampled_from([0, 1, 2, 8])  # of the event loop after a step; after 8, nothing is pending
STEP = st.one_of(ASKS, ASKS, ANSWERS, WAITS, st.tuples(st.just("purge"), PURGES))
STEPS = st.lists(st.tuples(STEP, TURNS), min_size=20, max_size=60)  # short sequences rarely have races
Steps = list[tuple[tuple[object, ...], int]]


class SlowOrigin:
    """A mock of the sources. Bodies are the number of purges before the request; responses wait for the test."""

    def __init__(self, world):
        self.world = world
        self.pending = []

    async def fetch(self, fetch):
        target, conditions = fetch.key.target, fetch.fields
        number = len(self.world.purges)
        body = f"{number}".encode()
        answered = asyncio.get_running_loop().create_future()
        self.pending.append(answered)
        status = await answered
        if status == 502:
            raise UpstreamError(Failure.BROKEN)
        if status == 304 and conditions:
            return UpstreamResponse(304, CIMultiDict(), b"")
        control = {"Cache-Control": "max-age=60, stale-while-revalidate=30", "ETag": f'"{number}"'}
        headers = {**control, "Surrogate-Key": " ".join(tags_at(target, number))}
        return UpstreamResponse(200, CIMultiDict(headers), self.slowly(body) if status == 100 else body)

    def slowly(self, body):
        """A body that arrives with a later answer, or is interrupted."""
        answered = asyncio.get_running_loop().create_future()
        self.pending.append(answered)

        async def read(growing):
            if await answered == 502:
                raise UpstreamError(Failure.BROKEN)
            growing.add(body)

        return ArrivingBody(None, len(body), read)

    def answer(self, status, which):
        if self.pending:
            self.pending.pop(which % len(self.pending)).set_result(status)


@dataclass
class World:
    """A cache with that origin, its viewers, and all purges so far."""

    soft: bool
    settings: CacheSettings = field(
        default_factory=lambda: CacheSettings(origin="http://127.0.0.1:9", objects_max=2)
    )
    clock: Clock = field(default_factory=Clock)
    purges: list[Purge] = field(default_factory=list)
    viewers: list[asyncio.Task[None]] = field(default_factory=list)

    def __post_init__(self):
        self.origin = SlowOrigin(self)
        self.cache = create_cache(self.settings, self.clock)
        self.cache._sources.fetch = self.origin.fetch

    async def play(self, steps):
        for step, turns in steps:
            match step:
                case "ask", str(key):
                    self.viewers.append(asyncio.create_task(self.view(key)))
                case "answer", int(status), int(which):
                    self.origin.answer(200 if self.soft and status == 304 else status, which)
                case "wait", float(seconds):
                    self.clock.now += seconds
                case "purge", Purge() as purge:
                    self.purge(replace(purge, soft=self.soft))
            for _ in range(turns):
                await asyncio.sleep(0)
        while not all(one.done() for one in self.viewers):
            self.origin.answer(200, 0)
            await asyncio.sleep(0)
        await asyncio.gather(*self.viewers)
        await self.cache.close()

    def purge(self, purge):
        stored = len(self.cache.store.memory)
        hit = self.cache.purge(purge)
        assert stored - len(self.cache.store.memory) == (0 if self.soft else hit)
        self.purges.append(purge)

    async def view(self, key):
        path, _, query = key.partition("?")
        asked = len(self.purges)
        answer = await ask(self.cache, path, query)
        if answer.status != 200:
            return
        try:
            body = await read(answer.body)
        except BrokenBodyError:
            return
        number = int(body)
        purged = any(matches(one, key, tags_at(key, number)) for one in self.purges[number:asked])
        assert not purged or (self.soft and is_stale(answer)), f"{key} of {number} was given at {asked}"


@pytest.mark.parametrize("soft", [False, True])
@given(steps=STEPS)
def test_purged_responses_are_never_served_again(soft, steps):
    async def play():
        async with asyncio.timeout(20):
            await World(soft).play(steps)

    asyncio.run(play())
