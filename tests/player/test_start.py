"""The order of a viewer's first requests, in virtual time."""

import asyncio
import time

import pytest
from aiohttp import web

from cache.fake_origin import PretendOrigin
from player.viewers import watching

MAIN = """#EXTM3U
#EXT-X-MEDIA:TYPE=AUDIO,GROUP-ID="a",NAME="a",URI="a/list.m3u8"
#EXT-X-STREAM-INF:BANDWIDTH=8000,AUDIO="a"
v/list.m3u8
"""
MEDIA = '#EXTM3U\n#EXT-X-TARGETDURATION:6\n#EXT-X-MAP:URI="init.mp4"\n#EXTINF:6,\n0.m4s\n'


@pytest.mark.parametrize(
    ("player", "end", "round_trips"),
    [
        ("hls.js", "", [2, 2, 3, 3]),
        ("hls.js", "#EXT-X-ENDLIST\n", [2, 2, 2, 2]),
        ("Media3", "", [2, 3, 2, 3]),
    ],
)
async def test_first_segments_are_requested_in_the_order_of_the_player(player, end, round_trips):
    async def respond(request):
        asked_s.setdefault(request.path, time.monotonic())
        await asyncio.sleep(1)
        return web.Response(text=MAIN if request.path == "/main.m3u8" else MEDIA + end)

    asked_s = {}
    origin = PretendOrigin()
    origin.otherwise = respond
    await origin.start()
    try:
        async with watching(f"{origin.url}/main.m3u8", player=player):
            await asyncio.sleep(5)
    finally:
        await origin.stop()
    paths = "/v/init.mp4", "/v/0.m4s", "/a/init.mp4", "/a/0.m4s"
    assert [round(asked_s[path] - asked_s["/main.m3u8"]) for path in paths] == round_trips
