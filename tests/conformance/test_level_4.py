"""At the highest degradation level, running live streams go on, and nothing else is filled."""

import pytest
from aiohttp import web

from conformance.zone import force_level

HLS = b"""#EXTM3U
#EXT-X-TARGETDURATION:2
#EXT-X-KEY:METHOD=AES-128,URI="/keys/1"
#EXT-X-MAP:URI="../init/v.mp4"
#EXTINF:2,
7.m4s
#EXT-X-PART:DURATION=0.2,URI="/parts/a.m4s"
#EXT-X-PRELOAD-HINT:TYPE=PART,URI="/parts/b.m4s"
"""


@pytest.fixture
def settings(origin):
    async def media(_):
        return web.Response(body=b"media", headers={"Cache-Control": "max-age=600"})

    origin.otherwise = media
    return {"node__zone": "west"}


@pytest.mark.parametrize(
    ("playlist", "body", "paths", "status"),
    [
        ("/live/v.m3u8", HLS, "/keys/1 /init/v.mp4 /live/7.m4s /live/9.m4s /parts/a.m4s /parts/b.m4s", 200),
        ("/live/v.m3u8", HLS, "/live/6.m4s /film/1.m4s /poster.png", 503),
        ("/live/a.mpd", b'<MPD type="dynamic"/>', "/live/1.m4s /live/hd/init.mp4", 200),
        ("/film/a.mpd", b'<MPD type="static"/>', "/film/1.m4s", 503),
    ],
    ids=["live HLS", "DVR and others", "live DASH", "recorded DASH"],
)
async def test_new_viewer_gets_only_live_streams(subject, origin, playlist, body, paths, status):
    origin.serve(playlist, body)
    await force_level([subject], 4)
    assert (await subject.get(playlist)).status == 200
    for path in paths.split():
        assert ((await subject.get(path)).status, origin.counts[path]) == (status, status == 200), path


async def test_viewer_with_playlists_from_another_node_goes_on(subject):
    await subject.get("/live/1.m4s")
    await force_level([subject], 4)
    assert (await subject.get("/live/2.m4s")).status == 200
