"""Measuring event-loop lag."""

import asyncio

from edge.net.lag import LagMeter
from virtual_time import CLOCK
from wait import until


async def test_blocked_event_loop_raises_the_lag_for_a_moment():
    meter = LagMeter()
    task = asyncio.create_task(meter.run())
    await asyncio.sleep(0)  # until it measures
    CLOCK.advance(0.5)  # as a blocking call does
    blocked = await until(lambda: meter.lag_s)
    assert blocked > 0.05
    await until(lambda: meter.lag_s < blocked / 2)
    task.cancel()
