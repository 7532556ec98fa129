"""Whatever a server sends, the viewer gets a PlaybackError and the worker goes on."""

import asyncio
import math
import re
import struct
from contextlib import suppress
from datetime import UTC, datetime

import pytest

from edge.player.client import Response
from edge.player.dash import DashStream
from edge.player.hls import open_hls
from edge.player.stream import PlaybackError, TrackPosition

MAIN = b"""#EXTM3U
#EXT-X-DEFINE:NAME="a",VALUE="b"
#EXT-X-CONTENT-STEERING:SERVER-URI="/s",PATHWAY-ID="p"
#EXT-X-MEDIA:TYPE=AUDIO,GROUP-ID="g",URI="a.m3u8"
#EXT-X-STREAM-INF:BANDWIDTH=5,CODECS="avc1,mp4a",AUDIO="g",PATHWAY-ID="p"
{$a}.m3u8
"""
MEDIA = b"""#EXTM3U
#EXT-X-TARGETDURATION:2
#EXT-X-SERVER-CONTROL:CAN-BLOCK-RELOAD=YES,PART-HOLD-BACK=2,CAN-SKIP-UNTIL=12,HOLD-BACK=6
#EXT-X-PART-INF:PART-TARGET=1
#EXT-X-MEDIA-SEQUENCE:4
#EXT-X-SKIP:SKIPPED-SEGMENTS=3
#EXT-X-KEY:METHOD=AES-128,URI="k"
#EXT-X-MAP:URI="i",BYTERANGE="5@0"
#EXTINF:2,
#EXT-X-BYTERANGE:10@5
a.ts
#EXT-X-PART:DURATION=1,URI="p",BYTERANGE="3@1"
#EXT-X-PART:DURATION=1,URI="q"
"""
MPD = f"""<MPD type="dynamic" availabilityStartTime="{datetime.now(UTC).date()}T00:00:00Z" timeShiftBufferDepth="PT9S">
<BaseURL serviceLocation="a">b/</BaseURL><Location>a.mpd</Location><Period start="PT0S" duration="P9D">
<AdaptationSet contentType="video"><Representation id="v" bandwidth="5">
<SegmentTemplate media="$Time%02d$" initialization="i" timescale="1" startNumber="1" presentationTimeOffset="0"
availabilityTimeOffset="1"><SegmentTimeline><S t="0" d="2" r="-1"/><S t="8" d="2" r="3"/></SegmentTimeline>
</SegmentTemplate></Representation></AdaptationSet></Period></MPD>""".encode()
ON_DEMAND = b"""<MPD mediaPresentationDuration="PT4S"><Period><AdaptationSet contentType="video">
<Representation bandwidth="5"><BaseURL>v.mp4</BaseURL><SegmentBase indexRange="5-48" timescale="1"/></Representation>
</AdaptationSet></Period></MPD>"""
INDEX = struct.pack(">I4sB7xIII2xHIII", 44, b"sidx", 0, 1, 0, 0, 1, 9, 2, 0)
WORDS = b"", b"0", b"-1", b"nan", b"inf", b"1e999", b"9" * 400, b"x", b"\xff", b"http://[", b"\n", b'"', b"."


class MockRequester:
    def __init__(self, body):
        self.body = body

    async def send(self, request):
        return Response("http://a/b", 200, {"Date": "x", "Age": "1"}, self.body, len(self.body), 0.0)


async def play(first, second):
    requester = MockRequester(second)
    response = await MockRequester(first).send(None)
    stream = DashStream(requester, response, 0) if first.startswith(b"<") else open_hls(requester, response)
    track, variant = TrackPosition("v"), stream.presentation.pathways[stream.presentation.first].variants[0]
    for _ in range(2):
        async with asyncio.timeout(0):  # only what needs no waiting
            segment = await stream.next_segment(track, lambda: variant, None)
        assert 0 <= segment.seconds < math.inf
        assert 0 <= segment.kbps < math.inf
        track.position = segment.next_position


@pytest.mark.parametrize("which", [0, 1])
@pytest.mark.parametrize(
    "bodies", [(MAIN, MEDIA), (MPD, MPD), (ON_DEMAND, INDEX)], ids=["hls", "mpd", "index"]
)
async def test_any_damaged_word_is_played_or_refused(bodies, which):
    body, played = bodies[which], 0
    for word in re.finditer(rb"[\w.-]+|\0", body):
        for other in WORDS:
            damaged = list(bodies)
            damaged[which] = body[: word.start()] + other + body[word.end() :]
            with suppress(PlaybackError, TimeoutError):
                await play(*damaged)
                played += 1
    assert played
