"""`python -m loadtest.checks.comparison.first_viewer.origin LOG`: the stream of `edge origin` under many names.

`/CASE-NUMBER/live/main.m3u8` is the stream of a run. LOG gets a line of JSON for each response.
"""

import sys
import time
from pathlib import Path
from typing import BinaryIO

import msgspec
from aiohttp import web

from edge.demo.origin import media
from edge.demo.origin.server import Handler, Origin
from loadtest.checks.comparison.first_viewer.logs import Fetch
from loadtest.checks.comparison.first_viewer.plan import CLIP, LIVE, REWIND, REWIND_SEGMENTS
from loadtest.checks.comparison.topology import ORIGIN, PUBLIC_PORT

_CLIP_SEGMENTS = 30
_CLIP_AGE_S = 3600


def create_app(log: BinaryIO) -> web.Application:
    """The aiohttp application."""

    @web.middleware
    async def write_log(request: web.Request, handler: Handler) -> web.StreamResponse:
        response = await handler(request)
        fetch = Fetch(time.time(), request.remote or "", request.path, response.content_length or 0)
        log.write(msgspec.json.encode(fetch) + b"\n")
        return response

    library = media.load()
    recorded_s = time.time() - _CLIP_AGE_S
    origins = {
        LIVE: Origin(library),
        CLIP: Origin(library, _CLIP_SEGMENTS, lambda: recorded_s),
        REWIND: Origin(library, 2 * REWIND_SEGMENTS),
    }
    app = Origin(library).app()
    app.middlewares.extend((write_log, _end_clips))
    for case, origin in origins.items():
        for route in origin.app().router.routes():
            if route.resource and route.resource.canonical.startswith("/live/"):
                app.router.add_route(
                    route.method, f"/{case.name}-{{run}}{route.resource.canonical}", route.handler
                )
    return app


@web.middleware
async def _end_clips(request: web.Request, handler: Handler) -> web.StreamResponse:
    """Makes the media playlists of a clip those of a recording."""
    response = await handler(request)
    if request.path.startswith(f"/{CLIP.name}-") and request.path.endswith("/playlist.m3u8"):
        response.headers["Cache-Control"] = "public, max-age=3600"
        if isinstance(response, web.Response) and isinstance(response.body, bytes):
            response.body += b"#EXT-X-ENDLIST\n"
    return response


if __name__ == "__main__":
    with Path(sys.argv[1]).open("wb", buffering=0) as file:
        web.run_app(create_app(file), host=ORIGIN.address, port=PUBLIC_PORT, access_log=None)
