"""An invariant of purges with a disk, for random sequences of requests, purges, restarts and kills.

A request after a purge never gets a response from before it, and after a soft purge only as a stale one. For requests
to later processes, this holds if the purge was recorded.
"""

import asyncio
import tempfile
from dataclasses import replace
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from multidict import CIMultiDict

from cache.disk_world import DiskWorld, recorded, written
from cache.fake_origin import Clock, PretendOrigin, ask, body_of
from cache.purge_model import KEYS, PURGES, is_stale, tags_at
from edge.cache.purge import Purge, matches
from edge.cache.upstream.fetch import Failure, UpstreamError, UpstreamResponse

LIMITS = {"objects_max": 1, "purge_slice": 1, "fill_timeout_s": 5.0, "failure_memory_s": 0.0}
STEPS = st.lists(
    st.one_of(
        *[st.tuples(st.just("ask"), st.sampled_from(KEYS), st.booleans())] * 3,  # is the origin up?
        st.tuples(st.just("purge"), PURGES, st.booleans()),
        st.tuples(st.sampled_from(["restart", "kill", "written", "recorded", "kill recorded"])),
    ),
    min_size=8,
    max_size=30,
)
Steps = list[tuple[str | Purge | bool, ...]]


class Play:
    """One folder, the caches that use it one after the other, and all purges so far."""

    def __init__(self, folder):
        self.world = DiskWorld(PretendOrigin(), Clock(), folder)
        self.purges = []
        self.void = set()  # purges that were not recorded before a kill
        self.first = 0  # of the purges of this process
        self.up = True

    async def fetch(self, fetch):
        """The body is the number of purges before the request."""
        if not self.up:
            raise UpstreamError(Failure.BROKEN)
        number = len(self.purges)
        tags = " ".join(tags_at(fetch.key.target, number))
        control = {"Cache-Control": "max-age=60, stale-if-error=600", "ETag": f'"{number}"'}
        return UpstreamResponse(200, CIMultiDict({**control, "Surrogate-Key": tags}), f"{number}".encode())

    async def start(self):
        cache = await self.world.start(**LIMITS)
        cache._sources.fetch = self.fetch
        return cache

    async def run(self, steps):
        cache = await self.start()
        for step in steps:
            match step:
                case ("ask", str(key), bool(up)):
                    self.up = up
                    await self.ask(cache, key)
                case ("purge", Purge() as purge, bool(soft)):
                    order = replace(purge, soft=soft)
                    cache.purge(order)
                    self.purges.append(order)
                case ("written",):
                    await written(cache)
                case ("recorded",):
                    await recorded(cache)
                case (str(how),):
                    cache = await self.again(cache, how)
        await self.world.stop()

    async def again(self, cache, how):
        if how == "restart":
            await self.world.stop()
            return await self.start()
        if how == "kill recorded":
            await recorded(cache)
        if not cache.recorded:
            self.void |= set(range(self.first, len(self.purges)))
        await self.world.kill()
        self.first = len(self.purges)
        return await self.start()

    async def ask(self, cache, key):
        path, _, query = key.partition("?")
        answer = await ask(cache, path, query)
        if answer.status != 200:
            return
        number = int(body_of(answer))
        since = [
            one
            for position, one in enumerate(self.purges[number:], number)
            if position not in self.void and matches(one, key, tags_at(key, number))
        ]
        assert all(one.soft for one in since), f"{key} of {number} was given after {since}"
        assert not since or is_stale(answer)


@pytest.mark.nightly
@settings(max_examples=25)
@given(steps=STEPS)
def test_purged_responses_never_come_back_from_disk(steps):
    async def play(folder):
        async with asyncio.timeout(30):
            await Play(folder).run(steps)

    with tempfile.TemporaryDirectory() as folder:
        asyncio.run(play(Path(folder)))
