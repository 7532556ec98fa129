"""A program: simulated players watch until it gets SIGTERM. It then prints what each has watched and received.

Its argument is JSON: `access` has fields of `Access`, and `urls` one URL for each player.
"""

import asyncio
import json
import random
import signal
import sys
import time

from edge.player.access import Access, Ticket
from edge.player.counts import Counts
from edge.player.viewer import Viewer, ViewerProfile

ARRIVAL_S = 15.0  # in which they all come, and in which they leave


async def watch(url, ticket, ended):
    rng, counts = random.Random(ticket.place), Counts()
    await asyncio.sleep(rng.uniform(0, ARRIVAL_S))
    began = time.time()
    profile = ViewerProfile((url,), ticket, screen=(ticket.place % 2, 2))
    playing = asyncio.create_task(
        Viewer(profile, counts, None, rng, time.monotonic()).watch(time.monotonic() + 3600)
    )
    await ended.wait()
    await asyncio.sleep(rng.uniform(0, ARRIVAL_S))
    playing.cancel()
    await asyncio.wait([playing])
    return {**counts.counts, "url": url, "seconds": time.time() - began}


async def main(access, urls):
    # Players count bytes after decompression, and nodes before it.
    access["headers"] = (*access.get("headers", ()), ("Accept-Encoding", "identity"))
    ended = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, ended.set)
    players = (watch(url, Ticket(Access(**access), place), ended) for place, url in enumerate(urls))
    json.dump(await asyncio.gather(*players), sys.stdout)


if __name__ == "__main__":
    asyncio.run(main(**json.loads(sys.argv[1])))
