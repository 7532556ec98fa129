"""A mock origin that can fall silent, and a playlist with two of them."""

import asyncio
import time
from itertools import pairwise

from player.live_origin import LiveOrigin

AUDIO = '#EXT-X-MEDIA:TYPE=AUDIO,GROUP-ID="{0}",NAME="a",URI="{1}/audio/a.m3u8"\n'
VARIANT = '#EXT-X-STREAM-INF:BANDWIDTH=8000,AUDIO="{0}"{2}\n{1}/low/a.m3u8\n'


class FailingOrigin(LiveOrigin):
    """Never answers the requests that `is_silent` selects, and notes when each request came."""

    def __init__(self):
        super().__init__()
        self.is_silent = lambda _request: False
        self.times = []

    def gaps_s(self, suffix, since=0):
        """The whole seconds between the requests whose paths end like this."""
        times = [at for at, path in self.times if path.endswith(suffix) and at >= since]
        return [round(after - before) for before, after in pairwise(times)]

    async def _respond(self, request):
        self.times.append((time.monotonic(), request.path))
        if self.is_silent(request):
            await asyncio.sleep(3600)
        return await super()._respond(request)


def serve_copies(origins, *, steering=""):
    """Let the first origin offer one variant with audio at each origin: as redundant variants, or with steering."""
    lines = [
        (AUDIO + VARIANT).format(name, one.url, f',PATHWAY-ID="{name}"' if steering else "")
        for name, one in zip("ab", origins, strict=True)
    ]
    tag = f'#EXT-X-CONTENT-STEERING:SERVER-URI="{steering}",PATHWAY-ID="a"\n' if steering else ""
    origins[0].serve("/copies.m3u8", "".join(["#EXTM3U\n", tag, *lines]).encode())
    return f"{origins[0].url}/copies.m3u8"
