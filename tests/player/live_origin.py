"""A mock origin with a live stream of two bitrates, for the viewers of the load test."""

import asyncio
import time

from aiohttp import web

from cache.fake_origin import PretendOrigin

MAIN = (
    b"#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=8000\nlow/a.m3u8\n#EXT-X-STREAM-INF:BANDWIDTH=32000\nhigh/a.m3u8\n"
)


class LiveOrigin(PretendOrigin):
    """A mock with segments of 2 s, of which the playlist has ten."""

    def __init__(self):
        super().__init__()
        self.began, self.frozen_at = time.monotonic() - 100, None
        self.refuse = lambda _request: None
        self.headers = {}  # of media playlists
        self.delay_s = {}  # by folder
        self.otherwise = self._respond

    @property
    def segments(self):
        return [one.path for one in self.seen if one.path.endswith((".ts", ".m4s"))]

    async def _respond(self, request):
        if status := self.refuse(request):
            return web.Response(status=status, text="no\x1b[2J")
        if request.path == "/main.m3u8":
            return web.Response(body=MAIN, headers={"Set-Cookie": f"seen={request.query.get('t', '')}"})
        if request.path.endswith(".m3u8"):
            end = int(((self.frozen_at or time.monotonic()) - self.began) // 2)
            entries = "".join(f"#EXTINF:2,\n{one}.ts\n" for one in range(end - 10, end))
            return web.Response(
                text=f"#EXTM3U\n#EXT-X-TARGETDURATION:2\n#EXT-X-MEDIA-SEQUENCE:{end - 10}\n{entries}",
                headers=self.headers,
            )
        await asyncio.sleep(self.delay_s.get(request.path.split("/")[1], 0))
        return web.Response(body=bytes(8000 if "high" in request.path else 2000))
