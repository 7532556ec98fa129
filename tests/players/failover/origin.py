"""A live origin for HLS and DASH that can keep a player's request for a segment in flight."""

import asyncio
import time
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime

from aiohttp import web

from edge.demo.origin import media, playlist

_SHIPPED = media.load()


def _video(name, padding_bytes):
    """A bitrate with the smallest picture, which is cheap to decode."""
    track, box = _SHIPPED.track("v240"), (padding_bytes.to_bytes(4) + b"free").ljust(padding_bytes, b"\0")
    return replace(
        track, name=name, fragments=tuple(one._replace(data=one.data + box) for one in track.fragments)
    )


_AUDIO = replace(_SHIPPED.track("a-en"), name="audio")
LIBRARY = replace(_SHIPPED, tracks=(_video("video-low", 40_000), _video("video-high", 60_000), _AUDIO))
PART_OF_A_SEGMENT_BYTES = 50_000  # leaves room for an audio segment and a TLS record
SEGMENT_S = LIBRARY.segment_s
_MPD = """<?xml version="1.0"?>
<MPD xmlns="urn:mpeg:dash:schema:mpd:2011" profiles="urn:mpeg:dash:profile:isoff-live:2011" type="dynamic"
  availabilityStartTime="{epoch}" publishTime="{published}" minimumUpdatePeriod="PT2S" minBufferTime="PT2S"
  timeShiftBufferDepth="PT20S" suggestedPresentationDelay="PT8S" maxSegmentDuration="PT2S">
<Period id="0" start="PT0S">{sets}</Period>
<UTCTiming schemeIdUri="urn:mpeg:dash:utc:http-iso:2014" value="{clock}"/>
</MPD>
"""
_ADAPTATION_SET = """
<AdaptationSet contentType="{kind}" mimeType="{kind}/mp4">
<SegmentTemplate timescale="1" startNumber="{first}" initialization="$RepresentationID$/init.mp4"
  media="$RepresentationID$/$Number$.m4s">
<SegmentTimeline><S t="{start_s}" d="2" r="{repeats}"/></SegmentTimeline></SegmentTemplate>
{representations}
</AdaptationSet>
"""


@dataclass
class Hold:
    """Delays the responses with video segments of one stream."""

    paths: set[str] = field(default_factory=set)  # that nodes have requested
    released: asyncio.Event = field(default_factory=asyncio.Event)


class PlayableOrigin:
    """Serves the same programme as /<stream>/main.m3u8 and main.mpd, for any name of a stream, and a blank page."""

    def __init__(self, url):
        self.url = url
        self.holds = {}  # by stream
        self.page_headers = {}
        self.app = web.Application()
        self.app.on_response_prepare.append(_allow_any_page)
        self.app.router.add_get("/", self._page)
        self.app.router.add_get("/clock", self._clock)
        self.app.router.add_get("/{stream}/main.m3u8", self._multivariant)
        self.app.router.add_get("/{stream}/video.m3u8", self._without_audio)
        self.app.router.add_get("/{stream}/main.mpd", self._mpd)
        self.app.router.add_get("/{stream}/inner.mpd", self._with_inner_base_url)
        self.app.router.add_get("/{stream}/{track}/playlist.m3u8", self._playlist)
        self.app.router.add_get("/{stream}/{track}/init.mp4", self._init)
        self.app.router.add_get("/{stream}/{track}/{number}.m4s", self._segment)

    def stream_time(self, _stream):
        """The Unix time up to which a stream has been encoded."""
        return time.time()

    async def _page(self, _):
        return web.Response(
            text="<!doctype html><video muted autoplay hidden></video>",
            content_type="text/html",
            headers=self.page_headers,
        )

    async def _clock(self, _):
        return web.Response(text=_iso(time.time()))

    async def _multivariant(self, _):
        return _playlist_response(playlist.multivariant(LIBRARY))

    async def _without_audio(self, _):
        """Like a stream whose segments contain the audio, it has no other playlists than those of its bitrates."""
        return _playlist_response(playlist.multivariant(replace(LIBRARY, tracks=LIBRARY.tracks[:-1])))

    async def _playlist(self, request):
        now_s = self.stream_time(request.match_info["stream"])
        return _playlist_response(playlist.media(LIBRARY, LIBRARY.track(request.match_info["track"]), now_s))

    async def _mpd(self, request):
        end = playlist.newest_segment(LIBRARY, self.stream_time(request.match_info["stream"])) + 1
        sets = "".join(_adaptation_set(kind, end - playlist.WINDOW) for kind in ("video", "audio"))
        times = {"epoch": _iso(media.MEDIA_EPOCH_S), "published": _iso(end * SEGMENT_S)}
        text = _MPD.format(sets=sets, clock=f"{self.url}/clock", **times)
        return _playlist_response(text, "application/dash+xml")

    async def _with_inner_base_url(self, request):
        response = await self._mpd(request)
        response.body = response.body.replace(b'start="PT0S">', b'start="PT0S"><BaseURL>./</BaseURL>')
        return response

    async def _init(self, request):
        track = LIBRARY.track(request.match_info["track"])
        return web.Response(body=track.init, headers=_media_headers(track))

    async def _segment(self, request):
        track = LIBRARY.track(request.match_info["track"])
        body = LIBRARY.segment(track, int(request.match_info["number"]))
        hold = self.holds.get(request.match_info["stream"])
        if hold and track.kind == "video":
            hold.paths.add(request.path)
            await hold.released.wait()
        return web.Response(body=body, headers=_media_headers(track))


def _adaptation_set(kind, first):
    representations = "".join(
        f'<Representation id="{track.name}" codecs="{track.codec}" bandwidth="{track.peak_bps}"'
        + (f' width="{track.width}" height="{track.height}"/>' if track.width else "/>")
        for track in LIBRARY.tracks
        if track.kind == kind
    )
    timeline = {
        "first": first,
        "start_s": first * SEGMENT_S - media.MEDIA_EPOCH_S,
        "repeats": playlist.WINDOW - 1,
    }
    return _ADAPTATION_SET.format(kind=kind, representations=representations, **timeline)


def _playlist_response(text, content_type="application/vnd.apple.mpegurl"):
    return web.Response(
        body=text.encode(), headers={"Content-Type": content_type, "Cache-Control": "max-age=1"}
    )


def _media_headers(track):
    return {"Content-Type": f"{track.kind}/mp4", "Cache-Control": "max-age=3600"}


def _iso(time_s):
    return datetime.fromtimestamp(time_s, UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")


async def _allow_any_page(_, response):
    response.headers["Access-Control-Allow-Origin"] = "*"
