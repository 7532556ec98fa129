"""Measuring event-loop lag."""

import asyncio

from edge.config import AdmissionConfig, MonsoonConfig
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


async def lag_after(*pauses_s):
    meter = LagMeter()
    task = asyncio.create_task(meter.run())
    await asyncio.sleep(0)
    for pause_s in pauses_s:
        CLOCK.advance(pause_s)
        await asyncio.sleep(0.001)
    task.cancel()
    return meter.lag_s


async def test_one_long_pause_is_no_overload():
    assert 0 < await lag_after(60) < AdmissionConfig().lag_s


async def test_pause_after_pause_is_an_overload():
    assert await lag_after(*[3] * 6) > 2 * MonsoonConfig().lag_high_s
