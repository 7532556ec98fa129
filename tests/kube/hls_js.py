"""Plays a URL with hls.js in Chromium until SIGTERM, and prints the state of viewer.js twice a second.

It fails at the end if the control in the same browser has stalled.
"""

import asyncio
import json
import shutil
import signal
import sys

from needs import CHROMIUM
from players.encoders.aligned import run_origin
from players.failover.viewers import open_browser


async def main(url):
    stopped = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stopped.set)
    program = shutil.which(CHROMIUM)
    async with run_origin() as origin, open_browser(program, "", origin.url, "https") as open_viewer:
        viewer = await open_viewer("hls.js", "live")
        await viewer.play(url)
        await viewer.page.wait_for_function("totals.first_picture_s !== null && state().buffer_s > 3")
        await viewer.page.evaluate("resetTotals()")
        while not stopped.is_set():
            await asyncio.sleep(0.5)
            nodes = [one.node for one in viewer.requests if one.node][-10:]
            print(json.dumps(await viewer.state() | {"node": max(nodes, key=nodes.count)}), flush=True)  # noqa: T201


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1]))
