"""The clock of the tests counts waiting, and not work."""

import asyncio
import sys
import time
from datetime import UTC, datetime

import pytest

from http_client import fetch
from programs import output_of

DAY_S = 86_400


async def test_sleep_advances_both_clocks_without_waiting():
    before = time.monotonic(), time.time()
    await asyncio.sleep(DAY_S)
    assert (time.monotonic() - before[0], time.time() - before[1]) == pytest.approx((DAY_S, DAY_S), abs=0.01)


async def test_slow_work_causes_no_timeout(origin, http):
    origin.serve("/a", b"body")
    async with asyncio.timeout(0.05):
        time.sleep(0.1)  # noqa: ASYNC251  (as on a busy machine)
        await asyncio.to_thread(time.sleep, 0.1)
        assert (await fetch(http, f"{origin.url}/a")).body == b"body"


async def test_time_is_real_once_a_process_starts():
    await asyncio.sleep(DAY_S)
    before, real_before = time.monotonic(), datetime.now(UTC).timestamp()
    printed = await output_of(sys.executable, "-c", "import time; print(time.time())")
    assert real_before < float(printed) < time.time() < real_before + DAY_S / 2
    assert time.monotonic() > before
