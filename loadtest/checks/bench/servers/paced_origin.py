"""Streams that follow the clock, from a distant origin.

Run as `python -m loadtest.checks.bench.servers.paced_origin KBPS DELAY_S`.

    /{live|ll|vod}/{channel}/main.m3u8   a video and an audio track; `ll` has parts, `vod` byte ranges of one file
    /live/{channel}/main.mpd             the same as DASH

Live media are numbered by the time since 1970, so a player knows when each was published. They consist of zeros.
"""

import asyncio
import sys
import time

import uvloop
from aiohttp import web

from loadtest.checks.bench.servers.plain_aiohttp import run_app

SEGMENT_S, PARTS = 2, 4
PART_S = SEGMENT_S / PARTS
FILM_SEGMENTS = 40
_WINDOW = 6  # segments
AUDIO_SHARE = 1 / 16  # of the video's bitrate
_MULTIVARIANT = """#EXTM3U
#EXT-X-MEDIA:TYPE=AUDIO,GROUP-ID="audio",NAME="Hindi",DEFAULT=YES,URI="audio/index.m3u8"
#EXT-X-STREAM-INF:BANDWIDTH={bandwidth},CODECS="avc1.64001f,mp4a.40.2",AUDIO="audio"
video/index.m3u8
"""
_HEAD = f"#EXTM3U\n#EXT-X-VERSION:7\n#EXT-X-TARGETDURATION:{SEGMENT_S}\n"
_LOW_LATENCY = (
    f"#EXT-X-SERVER-CONTROL:CAN-BLOCK-RELOAD=YES,PART-HOLD-BACK={3 * PART_S}\n"
    f"#EXT-X-PART-INF:PART-TARGET={PART_S}\n"
)
_MPD = """<MPD xmlns="urn:mpeg:dash:schema:mpd:2011" type="dynamic" availabilityStartTime="1970-01-01T00:00:00Z"
 minimumUpdatePeriod="PT{segment_s}S"><Period id="1" start="PT0S">{tracks}</Period></MPD>
"""
_TRACK = """<AdaptationSet mimeType="{name}/mp4"><Representation id="{name}" bandwidth="1"/>
<SegmentTemplate initialization="{name}/init.mp4" media="{name}/segment-$Number$.m4s" startNumber="{first}">
<SegmentTimeline><S t="{start_s}" d="{segment_s}" r="{more}"/></SegmentTimeline></SegmentTemplate></AdaptationSet>
"""
_MEDIA = {
    "Content-Type": "video/mp4",
    "Cache-Control": "max-age=600",
    "ETag": '"0"',
    "Accept-Ranges": "bytes",
}


def live_playlist(now: float, *, has_parts: bool) -> str:
    """The playlist at a time. Segment n is complete at (n + 1) · `SEGMENT_S`, and so is its last part."""
    next_part = int(now / PART_S)
    end = next_part // PARTS
    text = _HEAD + (_LOW_LATENCY if has_parts else "")
    text += f'#EXT-X-MEDIA-SEQUENCE:{end - _WINDOW}\n#EXT-X-MAP:URI="init.mp4"\n'
    for number in range(end - _WINDOW, end + 1):
        if has_parts and number >= end - 2:
            parts = range(number * PARTS, min((number + 1) * PARTS, next_part))
            text += "".join(f'#EXT-X-PART:DURATION={PART_S},URI="part-{one}.m4s"\n' for one in parts)
        if number < end:
            text += f"#EXTINF:{SEGMENT_S},\nsegment-{number}.m4s\n"
    return text + (f'#EXT-X-PRELOAD-HINT:TYPE=PART,URI="part-{next_part}.m4s"\n' if has_parts else "")


def live_mpd(now: float) -> str:
    """The MPD at a time, with the segments of `live_playlist`."""
    first = int(now / SEGMENT_S) - _WINDOW
    timeline = {"first": first, "start_s": first * SEGMENT_S, "segment_s": SEGMENT_S, "more": _WINDOW - 1}
    tracks = "".join(_TRACK.format(name=name, **timeline) for name in ("video", "audio"))
    return _MPD.format(segment_s=SEGMENT_S, tracks=tracks)


def film_playlist(segment_bytes: int) -> str:
    """The playlist of a recording."""
    ranges = (f"{segment_bytes}@{number * segment_bytes}" for number in range(FILM_SEGMENTS))
    segments = "".join(f"#EXTINF:{SEGMENT_S},\n#EXT-X-BYTERANGE:{one}\nfilm.mp4\n" for one in ranges)
    return f"{_HEAD}#EXT-X-PLAYLIST-TYPE:VOD\n{segments}#EXT-X-ENDLIST\n"


class PacedOrigin:
    """Answers each request `delay_s` after its object exists."""

    def __init__(self, kbps: int, delay_s: float) -> None:
        self._kbps, self._delay_s = kbps, delay_s
        video_bytes = kbps * 1000 // 8 * SEGMENT_S
        self._segment_bytes = {"video": video_bytes, "audio": int(video_bytes * AUDIO_SHARE)}
        self._zeros = memoryview(bytes(video_bytes * FILM_SEGMENTS))

    async def answer(self, request: web.Request) -> web.Response:
        """The response to any request."""
        kind, (track, _, name) = request.match_info["kind"], request.match_info["rest"].rpartition("/")
        awaited_part = int(name[5:-4]) if name.startswith("part-") else 0
        if "_HLS_msn" in request.query:
            awaited_part = int(request.query["_HLS_msn"]) * PARTS + int(request.query["_HLS_part"])
        await asyncio.sleep(min(max(0.0, (awaited_part + 1) * PART_S + 0.002 - time.time()), 3 * SEGMENT_S))
        if name == "main.mpd":
            response = _playlist(live_mpd(time.time()), 1, "application/dash+xml")
        elif not track:
            response = _playlist(_MULTIVARIANT.format(bandwidth=1000 * self._kbps), 60)
        elif name != "index.m3u8":
            response = self._media(request, name, self._segment_bytes[track])
        elif kind == "vod":
            response = _playlist(film_playlist(self._segment_bytes[track]), 600)
        else:
            text = live_playlist(time.time(), has_parts=kind == "ll")
            response = _playlist(text, _WINDOW * SEGMENT_S if awaited_part else 1)
        await asyncio.sleep(self._delay_s)
        return response

    def _media(self, request: web.Request, name: str, segment_bytes: int) -> web.Response:
        sizes = {"init": 1000, "part": segment_bytes // PARTS, "film": segment_bytes * FILM_SEGMENTS}
        size = sizes.get(name[:4], segment_bytes)
        if "Range" not in request.headers:
            return web.Response(body=self._zeros[:size], headers=_MEDIA)
        first, end, _ = request.http_range.indices(size)
        headers = _MEDIA | {"Content-Range": f"bytes {first}-{end - 1}/{size}"}
        return web.Response(status=206, body=self._zeros[first:end], headers=headers)


def _playlist(text: str, max_age_s: int, content_type: str = "application/vnd.apple.mpegurl") -> web.Response:
    headers = {"Content-Type": content_type, "Cache-Control": f"max-age={max_age_s}"}
    return web.Response(body=text.encode(), headers=headers)


if __name__ == "__main__":
    app = web.Application()
    app.router.add_get(
        "/{kind}/{channel}/{rest:.+}", PacedOrigin(int(sys.argv[1]), float(sys.argv[2])).answer
    )
    with asyncio.Runner(loop_factory=uvloop.new_event_loop) as loop:
        loop.run(run_app(app))
