"""`python -m loadtest.checks.bench.servers.dvr_stream`: the origin of a live stream with a DVR window of four hours.

Eight media playlists of 7,200 segments change every two seconds. Other paths such as /films/1000.mp4 return 1000 bytes.
It prints its URL and serves until it is killed.
"""

import asyncio
import time

import uvloop
from aiohttp import web

from loadtest.checks.bench.servers.plain_aiohttp import run_app, send_bytes

RENDITIONS, SEGMENTS, SEGMENT_S = 8, 7200, 2


def playlist(rendition: int, newest: int) -> bytes:
    """The media playlist whose last segment is `newest`."""
    first = newest - SEGMENTS + 1
    lines = [
        "#EXTM3U",
        "#EXT-X-VERSION:7",
        f"#EXT-X-TARGETDURATION:{SEGMENT_S}",
        f"#EXT-X-MEDIA-SEQUENCE:{first}",
    ]
    for number in range(first, newest + 1):
        lines += [f"#EXTINF:{SEGMENT_S}.000,", f"v{rendition}/{number}.m4s"]
    return "\n".join([*lines, ""]).encode()


async def serve() -> None:
    """Serve until the process is killed."""
    latest: dict[int, tuple[int, bytes]] = {}

    async def send_playlist(request: web.Request) -> web.Response:
        rendition, newest = int(request.match_info["rendition"]), int(time.time() / SEGMENT_S)
        if latest.get(rendition, (0, b""))[0] != newest:
            latest[rendition] = newest, playlist(rendition, newest)
        return web.Response(body=latest[rendition][1], content_type="application/vnd.apple.mpegurl")

    app = web.Application()
    app.router.add_get("/dvr/{rendition}.m3u8", send_playlist)
    app.router.add_get("/{path:.*}", send_bytes)
    await run_app(app)


if __name__ == "__main__":
    with asyncio.Runner(loop_factory=uvloop.new_event_loop) as loop:
        loop.run(serve())
