"""How long the main process waits for a child."""

import asyncio
import time

import pytest

from edge.net.children import child_timeout
from virtual_time import CLOCK


async def test_silent_child_times_out():
    began_at = time.monotonic()
    with pytest.raises(TimeoutError):
        async with child_timeout(3):
            await asyncio.Event().wait()
    assert time.monotonic() - began_at == pytest.approx(3, abs=0.5)


async def test_child_is_not_blamed_for_a_pause_of_the_main_process():
    async with child_timeout(10):
        CLOCK.advance(60)
        answer = await asyncio.sleep(1, "report")
    assert answer == "report"
