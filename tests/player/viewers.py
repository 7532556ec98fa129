"""Single viewers of the load test, in the process of the test."""

import asyncio
import random
import time
from contextlib import asynccontextmanager, suppress

from edge.player.access import Access, Ticket
from edge.player.requester import RateLimit
from edge.player.viewer import Viewer, ViewerProfile
from loadtest.load.drive.counters import Counters


@asynccontextmanager
async def watching(*urls, place=0, player="hls.js", **access):
    """A viewer and their counters, which are complete after the context; `access` are fields of `Access`."""
    now = time.monotonic()
    counters, profile = Counters(now), ViewerProfile(urls, Ticket(Access(**access), place), player=player)
    viewer = Viewer(profile, counters, RateLimit(1000, counters), random.Random(place), now)
    task = asyncio.create_task(viewer.watch(now + 3600))
    try:
        yield viewer, counters
    finally:
        task.cancel()
        with suppress(asyncio.CancelledError):
            await task
