"""Players that reload all playlists of `dvr_stream` at a node.

Run as `python -m loadtest.checks.bench.servers.dvr_players URL`.

It prints a line once each playlist has arrived, and continues until it is killed.
"""

import asyncio
import sys

import uvloop

from loadtest.checks.bench.servers.dvr_stream import RENDITIONS, SEGMENT_S
from loadtest.load.nodes.client import http_client


async def play(node_url: str) -> None:
    """Reload all playlists until the process is killed."""
    async with http_client(total_s=30.0) as session:

        async def reload(rendition: int) -> None:
            url = f"{node_url}/dvr/{rendition}.m3u8"
            async with session.get(
                url, headers={"Accept-Encoding": "gzip"}, auto_decompress=False
            ) as response:
                response.raise_for_status()
                await response.read()

        announced = False
        while True:
            await asyncio.gather(*(reload(rendition) for rendition in range(RENDITIONS)))
            if not announced:
                print("playing", flush=True)
                announced = True
            await asyncio.sleep(SEGMENT_S / 2)


if __name__ == "__main__":
    with asyncio.Runner(loop_factory=uvloop.new_event_loop) as loop:
        loop.run(play(sys.argv[1]))
