"""A web server for models of streams. It serves them well, and fails for the URLs of viewers who misbehave."""

import asyncio
import time

from aiohttp import web
from yarl import URL

from cache.fake_origin import PretendOrigin
from healthy.web_server import etag_of, select

ERRORS = (403, 404, 410, 429, 500, 502, 503, "hang", "reset")
EXPIRY_S = 5  # of the session `old`, and of the stream `lost`


class ModelOrigin(PretendOrigin):
    """`error` is its answer to a bad URL. Without one, it is a plain web server that knows no sessions."""

    def __init__(self, streams, error=None, ahead_s=0.0, round_trip_s=0.0):
        super().__init__("127.0.0.1")
        self.streams, self._error, self._ahead_s, self._round_trip_s = streams, error, ahead_s, round_trip_s
        self._opened = set()  # paths that were requested
        self.otherwise = self._respond

    @property
    def now(self):
        return time.time() - self.streams[0].began_at + self._ahead_s

    def body(self, target, now):
        """What it has for a target at a time; None if nothing."""
        url = URL(target)
        stream = self._stream_of(url.path)
        return stream and stream.respond(url.path.removeprefix("/live/"), url.query, now)

    def _stream_of(self, path):
        return next((one for one in self.streams if path.startswith(f"/live/{one.name}")), None)

    async def _respond(self, request):
        await asyncio.sleep(self._round_trip_s)
        target = request.path_qs
        bad = ("off-air", "99999", "session=unknown", *("session=old", "/lost") * (self.now > EXPIRY_S))
        if self._error and any(one in target for one in bad):
            return await self._fail(request)
        self._opened.add(request.path)
        stream = self._stream_of(request.path)
        if stream and "on demand" in stream and stream.entry not in self._opened:
            return web.Response(status=401)
        if "_HLS_msn" in request.query and not await self._wait_for_part(request):
            return web.Response(status=400)
        if not (body := self.body(target, self.now)):
            return web.Response(status=404)
        lifetime_s = 1 if request.path.endswith((".m3u8", ".mpd")) else 600
        headers = {"ETag": etag_of(body), "Cache-Control": f"max-age={lifetime_s}"}
        status, headers, body = select(request, body, headers)
        return web.Response(status=status, headers=headers, body=body)

    async def _fail(self, request):
        if isinstance(self._error, int):
            return web.Response(status=self._error)
        while self._error == "hang" and request.transport:
            await asyncio.sleep(1)
        if request.transport:
            request.transport.abort()
        return web.Response()

    async def _wait_for_part(self, request):
        """Returns False if it is too far ahead."""
        stream = self._stream_of(request.path)
        wanted = int(request.query["_HLS_msn"]) - stream.offset, int(request.query.get("_HLS_part", 3))
        if wanted[0] > stream.written(self.now)[0] + 1 or wanted[1] > 6:
            return False
        while stream.written(self.now) <= wanted:
            await asyncio.sleep(0.251 - self.now % 0.25)
        return True
