"""Two origins with the same numbers and bytes. They stand in for packagers whose encoder can die."""

import time
from contextlib import asynccontextmanager

from aiohttp import web

from cluster import reserve_address
from edge.demo.origin import playlist
from players.failover.origin import LIBRARY, PlayableOrigin


class FreezingOrigin(PlayableOrigin):
    """A frozen stream has its last playlists, and 404 for later segments. One that is gone has 404 for everything."""

    def __init__(self):
        self.address = reserve_address()
        super().__init__(f"http://{self.address}")
        self.frozen_at = {}  # Unix time, by stream
        self.gone = set()
        self.requests = []  # for streams: monotonic time and path
        self.app.middlewares.append(self._refuse_missing)

    def stream_time(self, stream):
        return self.frozen_at.get(stream, time.time())

    @web.middleware
    async def _refuse_missing(self, request, handler):
        if stream := request.match_info.get("stream"):
            self.requests.append((time.monotonic(), request.path))
            newest = playlist.newest_segment(LIBRARY, self.stream_time(stream))
            if stream in self.gone or int(request.match_info.get("number", 0)) > newest:
                return web.Response(status=404)
        return await handler(request)


@asynccontextmanager
async def run_origin():
    """Yields a `FreezingOrigin` that listens."""
    origin = FreezingOrigin()
    runner = web.AppRunner(origin.app, access_log=None, shutdown_timeout=0.1)
    await runner.setup()
    try:
        await web.TCPSite(runner, origin.address.host, origin.address.port).start()
        yield origin
    finally:
        await runner.cleanup()
