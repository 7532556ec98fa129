"""A mock origin with a live stream of two bitrates, for the viewers of the load test."""

import asyncio
import time
from itertools import pairwise

from aiohttp import web

from cache.fake_origin import PretendOrigin

MAIN = (
    b"#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=8000\nlow/a.m3u8\n#EXT-X-STREAM-INF:BANDWIDTH=32000\nhigh/a.m3u8\n"
)
AUDIO = '#EXT-X-MEDIA:TYPE=AUDIO,GROUP-ID="{0}",NAME="a",URI="{1}/audio/a.m3u8"\n'
VARIANT = '#EXT-X-STREAM-INF:BANDWIDTH=8000,AUDIO="{0}"{2}\n{1}/low/a.m3u8\n'


class LiveOrigin(PretendOrigin):
    """A mock with segments of 2 s, of which the playlist has ten.

    `refuse` gives the status of a request that should fail. A request that `is_silent` selects is never answered.
    """

    def __init__(self):
        super().__init__()
        self.began, self.frozen_at = time.monotonic() - 100, None
        self.refuse = lambda _request: None
        self.is_silent = lambda _request: False
        self.times = []  # when each request came, and its path
        self.headers = {}  # of media playlists
        self.delay_s = {}  # by folder
        self.otherwise = self._respond

    @property
    def segments(self):
        return [one.path for one in self.seen if one.path.endswith((".ts", ".m4s"))]

    def gaps_s(self, suffix, since=0):
        """The whole seconds between the requests whose paths end like this."""
        times = [at for at, path in self.times if path.endswith(suffix) and at >= since]
        return [round(after - before) for before, after in pairwise(times)]

    async def _respond(self, request):
        self.times.append((time.monotonic(), request.path))
        if self.is_silent(request):
            await asyncio.sleep(3600)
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


def serve_copies(origins, *, steering=""):
    """Let the first origin offer one variant with audio at each origin: as redundant variants, or with steering."""
    lines = [
        (AUDIO + VARIANT).format(name, one.url, f',PATHWAY-ID="{name}"' if steering else "")
        for name, one in zip("ab", origins, strict=True)
    ]
    tag = f'#EXT-X-CONTENT-STEERING:SERVER-URI="{steering}",PATHWAY-ID="a"\n' if steering else ""
    origins[0].serve("/copies.m3u8", "".join(["#EXTM3U\n", tag, *lines]).encode())
    return f"{origins[0].url}/copies.m3u8"
