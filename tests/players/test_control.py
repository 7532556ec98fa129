"""The control notices when the machine does not keep up with a live stream."""

import asyncio
import time

import pytest

from live_demo.browser import wait_for
from needs import CHROMIUM, needs
from players.control import control_at, stalls_at_most
from players.encoders.aligned import run_origin
from players.failover.origin import Hold
from speed import TOO_SLOW
from wait import until

pytestmark = [pytest.mark.nightly, needs("npm", CHROMIUM)]


async def test_stall_of_the_control_fails_a_test_that_would_pass(page):
    async def starve(origin):
        async with control_at(page.context.browser, origin.url) as control:
            origin.frozen_at["control"] = time.time()  # as if this process got no processor time
            await wait_for(control, "state().stalled_s")

    async with run_origin() as origin:
        with pytest.raises(pytest.fail.Exception, match=TOO_SLOW):
            await starve(origin)


async def test_failure_is_blamed_on_the_machine_if_the_control_had_to_wait(page):
    async def fail_after_a_delay(origin):
        async with control_at(page.context.browser, origin.url) as control:
            hold = origin.holds["control"] = Hold()
            await until(lambda: hold.paths)
            await asyncio.sleep(0.7)
            hold.released.set()
            await wait_for(
                control, "performance.getEntriesByType('resource').some((one) => one.duration > 700)"
            )
            raise TimeoutError

    async with run_origin() as origin:
        with pytest.raises(pytest.fail.Exception, match=f"{TOO_SLOW}.* waited"):
            await fail_after_a_delay(origin)


async def test_stall_of_another_player_is_not_blamed_on_the_machine(page):
    await page.set_content("<video></video>")
    with pytest.raises(AssertionError, match=r"^a picture stood"):
        async with stalls_at_most(0.5, page):
            await wait_for(page, "longestStallMs > 500")
