"""The control of tests with live players: a player whose path has no node and no fault.

Only a slow machine stalls it. Stalls of the others then say nothing about `edge`, and the test fails with that reason.
"""

from contextlib import asynccontextmanager
from pathlib import Path

import pytest

from live_demo.browser import longest_stall_s, record_stalls, wait_for
from players.browser import library_of
from players.encoders.aligned import run_origin
from speed import TOO_SLOW

PLAYER = Path(__file__).parents[2] / "loadtest/checks/match/viewer.js"
_CONTROL = f"{TOO_SLOW}: the control, which plays straight from an origin,"
_SLOWEST_REQUEST_S = (
    "Math.max(0, ...performance.getEntriesByType('resource').map((one) => one.duration)) / 1000"
)
_REQUEST_MAX_S = 0.5  # on their longer paths, the others may then reach the timeouts of docs/players.md


@asynccontextmanager
async def control_at(browser, origin_url):
    """Yields a page in which hls.js plays from a `PlayableOrigin`.

    Fails at the end if its buffer has run empty. After another failure, it also says if its requests were slow.
    """
    page = await browser.new_page(viewport={"width": 160, "height": 90})
    await page.goto(origin_url)
    for script in (await library_of("hls.js"), PLAYER):
        await page.add_script_tag(path=script)
    await page.evaluate("url => play('hls.js', url, '')", f"{origin_url}/control/main.m3u8")
    await wait_for(page, "state().first_picture_s && state().buffer_s > 2")
    await page.evaluate(
        "resetTotals(); performance.clearResourceTimings(); performance.setResourceTimingBufferSize(1e4)"
    )
    try:
        yield page
    except Exception:
        if (slowest_s := await page.evaluate(_SLOWEST_REQUEST_S)) > _REQUEST_MAX_S:
            pytest.fail(f"{_CONTROL} waited {slowest_s:.1f} s for a response")
        raise
    finally:
        state = await page.evaluate("state()")
        await page.context.close()
        if state["stalled_s"] or state["fatal"]:
            pytest.fail(f"{_CONTROL} has stalled: {state}")


@asynccontextmanager
async def control_beside(page):
    """`control_at` an origin of its own, in the browser of `page`."""
    async with run_origin() as origin, control_at(page.context.browser, origin.url) as control:
        yield control


@asynccontextmanager
async def stalls_at_most(limit_s, *pages):
    """Fails if the picture of a page, or that of the control, stands for more than `limit_s` meanwhile."""
    async with control_beside(pages[0]) as control:
        for page in (control, *pages):
            await record_stalls(page)
        yield
        control_s, *stalls_s = [await longest_stall_s(page) for page in (control, *pages)]
        assert control_s <= limit_s, f"{_CONTROL} stood for {control_s:.1f} s"
        assert max(stalls_s) <= limit_s, f"a picture stood for {max(stalls_s):.1f} s; the control played"
