"""A viewer at the origin of the low-latency scenario, in virtual time."""

import asyncio
import time

from aiohttp.test_utils import TestServer

from loadtest.checks.comparison.low_latency_origin import LowLatencyOrigin
from loadtest.checks.comparison.topology import STREAM_PATH
from player.viewers import watching


async def test_a_viewer_plays_parts_close_to_the_live_edge():
    async with (
        TestServer(LowLatencyOrigin().app()) as server,
        watching(str(server.make_url(STREAM_PATH))) as (viewer, counters),
    ):
        await asyncio.sleep(10)
        assert 0.9 < viewer.playback.buffer_s(time.monotonic()) < 3.5
    assert (counters.counts["stalls"], counters.failures) == (0, {})
    assert 2 * 19 <= counters.counts["parts"] <= 2 * 24
    assert counters.counts["requests"] < 2.5 * counters.counts["parts"]  # reloads wait, and do not poll
    assert max(counters.rungs, key=counters.rungs.get) == "1595"
