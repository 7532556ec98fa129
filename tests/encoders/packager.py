"""A stand-in for encoders and their web server, and viewers who follow their streams. Segments take 2 s.

A stream is /<name>/main.m3u8 with two renditions, with parts if its name begins with `ll`; or /<name>/main.mpd.
The body of a segment is the name of its origin. Further words in the name of a stream change it:

- `day`: its playlists have a window of a day.
- `gaps`: it goes on with EXT-X-GAP while its encoder is frozen.
- `demand`: as with MediaMTX, all else is refused until its multivariant playlist is requested.
- `template`: its MPD has no timeline.
- `periods`: the last period of its MPD has no start.
"""

import asyncio
import math
import re
import time
from collections import defaultdict
from dataclasses import dataclass, field
from datetime import UTC, datetime

from aiohttp import web

from cache.fake_origin import PretendOrigin

SEGMENT_S, PARTS, WINDOW = 2, 4, 8
DAY = 43_200  # segments
_OLD_SEGMENTS = "\n".join([f"#EXTINF:{SEGMENT_S},\nyesterday/segment.mp4"] * DAY)
RENDITIONS = ("low", "high")
_HLS = {"Content-Type": "application/vnd.apple.mpegurl"}
_SUBTITLES = '#EXT-X-MEDIA:TYPE=SUBTITLES,GROUP-ID="s",NAME="en",URI="text/index.m3u8"\n'
_MPD = """<?xml version="1.0"?>
<MPD xmlns="urn:mpeg:dash:schema:mpd:2011" type="{kind}" availabilityStartTime="{started}" publishTime="{now}"
  minimumUpdatePeriod="PT2S" maxSegmentDuration="PT2S">
<PatchLocation>main.mpp?publishTime={now}</PatchLocation>
<Period id="1" start="PT0S"><AdaptationSet mimeType="video/mp4">
<SegmentTemplate timescale="10" startNumber="{first}" media="$RepresentationID$/$Number$.m4s">
<SegmentTimeline><S t="{time}" d="20" r="{repeats}"/></SegmentTimeline></SegmentTemplate>
<Representation id="low" bandwidth="1"/><Representation id="high" bandwidth="2"/>
</AdaptationSet></Period></MPD>
"""


def iso(time_s):
    return datetime.fromtimestamp(time_s, UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")


@dataclass
class Encoder:
    """One stream at one origin."""

    started_at: float  # when segment 0 began
    lag_s: float = 0.0
    frozen_at: float = math.inf
    frozen_renditions: tuple = RENDITIONS
    missing_renditions: tuple = ()
    status: int = 200  # of all its responses
    has_ended: bool = False
    is_open: bool = False  # its multivariant playlist was requested
    prefix: str = ""  # of the names of HLS segments

    def freeze(self, *renditions):
        self.frozen_at, self.frozen_renditions = time.time(), renditions or RENDITIONS

    def end(self):
        self.freeze()
        self.has_ended = True

    def recover(self):
        self.frozen_at, self.status, self.has_ended = math.inf, 200, False

    def restart(self):
        """Begin again with segment 0, of which three are there at once."""
        self.recover()
        self.is_open = False
        self.started_at = time.time() - 3 * SEGMENT_S - self.lag_s

    def position(self, rendition="low"):
        """How many segments it has written."""
        until = self.frozen_at if rendition in self.frozen_renditions else math.inf
        return (min(time.time(), until) - self.lag_s - self.started_at) / SEGMENT_S


class Packager(PretendOrigin):
    """An origin with an encoder for any name. Those of two packagers are aligned if they began at the same time."""

    def __init__(self, name, started_at):
        super().__init__("127.0.0.1")
        self.name = name
        self.encoders = defaultdict(lambda: Encoder(started_at))
        self.links = {}  # "silent" or "503", by the zone with which the name of a node begins
        self.round_trip_s = 0.0
        self.needs_token = False  # in the query of playlists
        self.otherwise = self._respond_with_delay

    def requests(self, stream=""):
        return sum(count for path, count in self.counts.items() if path.startswith(f"/{stream}"))

    async def _respond_with_delay(self, request):
        await asyncio.sleep(self.round_trip_s / 2)
        response = await self._respond(request)
        await asyncio.sleep(self.round_trip_s / 2)
        return response

    async def _respond(self, request):
        link = self.links.get(request.headers["Via"].split()[-1].partition("-")[0])
        while link == "silent" and request.transport:
            await asyncio.sleep(0.5)
        if link:
            return web.Response(status=503)
        stream, _, rest = request.path[1:].partition("/")
        encoder, (rendition, _, name) = self.encoders[stream], rest.rpartition("/")
        encoder.is_open = encoder.status != 404 and (encoder.is_open or rest == "main.m3u8")
        if "demand" in stream and not encoder.is_open and rest != "main.m3u8":
            return web.Response(status=401)
        is_refused = self.needs_token and not name.endswith(".m4s") and "token" not in request.query
        if is_refused or encoder.status != 200:
            return web.Response(status=403 if is_refused else encoder.status)
        if rendition in encoder.missing_renditions:
            return web.Response(status=404)
        if rest == "main.m3u8":
            variants = "".join(f"#EXT-X-STREAM-INF:BANDWIDTH=1\n{one}/index.m3u8\n" for one in RENDITIONS)
            variants += _SUBTITLES if "subtitled" in stream else ""
            return web.Response(text=f"#EXTM3U\n{variants}", headers=_HLS)
        if rest == "main.mpd":
            return web.Response(text=mpd_of(encoder, stream), content_type="application/dash+xml")
        if rest == "main.mpp":
            text = f'<Patch originalPublishTime="{request.query["publishTime"]}" publishTime="{iso(time.time())}"/>'
            return web.Response(text=text, content_type="application/dash-patch+xml")
        if name == "index.m3u8":
            return await _playlist(request, encoder, rendition, stream)
        found = re.fullmatch(rf"{encoder.prefix}(\d+)(?:\.(\d))?\.m4s", name)
        if not found or int(found[1]) + (int(found[2] or PARTS - 1) + 1) / PARTS > encoder.position(
            rendition
        ):
            return web.Response(status=404)
        return web.Response(body=self.name.encode(), headers={"Cache-Control": "max-age=600"})


async def _playlist(request, encoder, rendition, stream):
    """Like MediaMTX, it holds a blocking reload for as long as it takes."""
    wanted = int(request.query.get("_HLS_msn", -1)) + (int(request.query.get("_HLS_part", 0)) + 1) / PARTS
    while wanted > encoder.position(rendition) and not encoder.has_ended and request.transport:
        if wanted > encoder.position(rendition) + 3:
            return web.Response(status=400)
        await asyncio.sleep(0.05)
    end, parts = divmod(int(PARTS * encoder.position(rendition)), PARTS)
    written, has_parts = end, stream.startswith("ll")
    end = int(encoder.position(None)) if "gaps" in stream and not encoder.has_ended else end
    first = max(0, end - WINDOW)
    lines = ["#EXTM3U", f"#EXT-X-TARGETDURATION:{SEGMENT_S}", f"#EXT-X-MEDIA-SEQUENCE:{first}"]
    lines += [_OLD_SEGMENTS] * ("day" in stream)
    for number in range(first, end + 1):
        lines += ["#EXT-X-GAP"] * (written <= number < end)
        listed = range(0 if not has_parts or number < end - 1 else parts if number == end else PARTS)
        lines += [f'#EXT-X-PART:DURATION=0.5,URI="{encoder.prefix}{number}.{one}.m4s"' for one in listed]
        lines += [f"#EXTINF:{SEGMENT_S},", f"{encoder.prefix}{number}.m4s"] if number < end else []
    lines += ["#EXT-X-ENDLIST"] if encoder.has_ended else []
    return web.Response(text="\n".join(lines) + "\n", headers=_HLS)


def mpd_of(encoder, stream=""):
    """Its publishTime goes on although the encoder may stand still."""
    end = int(encoder.position())
    first = max(0, end - WINDOW)
    times = {"started": iso(encoder.started_at), "now": iso(time.time())}
    kind = "static" if encoder.has_ended else "dynamic"
    text = _MPD.format(kind=kind, first=first, time=20 * first, repeats=end - first - 1, **times)
    if "template" in stream:
        text = re.sub(r'startNumber="\d+"', 'startNumber="0" duration="20"', text)
        text = re.sub("<SegmentTimeline>.*</SegmentTimeline>", "", text)
    if "periods" in stream:
        text = text.replace('start="PT0S">', 'start="PT0S" duration="PT2S"/><Period id="2">')
        text = text.replace("timescale", 'presentationTimeOffset="20" timescale')
    return text


@dataclass
class Viewer:
    """Reloads one playlist, and loads what is new in it. `get` sends a request for a target."""

    get: object
    stream: str
    rendition: str = "low"
    every_s: float = 0.5
    query: str = ""  # of its playlists
    end: float = -1.0  # of its playlist
    has_ended: bool = False
    advanced_at: float = field(default_factory=time.time)
    longest_wait_s: float = 0.0  # for something new
    slowest_s: float = 0.0  # of its reloads, each with the new segments
    went_back: int = 0
    sources: list = field(default_factory=list)  # origin of each segment or part
    errors: list = field(default_factory=list)  # of segments and parts
    playlist_errors: list = field(default_factory=list)
    _has_left: bool = False
    _may_block: bool = False  # not after an error

    @property
    def waited_s(self):
        return max(self.longest_wait_s, time.time() - self.advanced_at)

    def leave(self):
        self._has_left = True

    def begin_anew(self):
        """Forget what has gone wrong."""
        self.errors, self.playlist_errors, self.went_back, self.longest_wait_s = [], [], 0, 0.0

    def assert_undisturbed(self, wait_max_s=math.inf):
        assert (self.errors, self.playlist_errors, self.went_back) == ([], [], 0), self.stream
        assert self.waited_s <= wait_max_s, self.stream

    async def run(self):
        if not self.stream.startswith("dash"):
            await self.get(f"/{self.stream}/main.m3u8?{self.query}".rstrip("?"))
        while not (self.has_ended or self._has_left):
            began = time.time()
            is_blocking = await self.reload()
            self.slowest_s = max(self.slowest_s, time.time() - began)
            await asyncio.sleep(0.01 if is_blocking else self.every_s)

    async def reload(self):
        """Returns whether the next reload is a blocking one."""
        folder, is_dash = f"/{self.stream}/{self.rendition}/", self.stream.startswith("dash")
        query, may_block, self._may_block = "", self._may_block, False
        if self.stream.startswith("ll") and may_block:
            query = f"_HLS_msn={int(self.end)}&_HLS_part={int(self.end % 1 * PARTS)}"
        path = f"/{self.stream}/main.mpd" if is_dash else f"{folder}index.m3u8"
        answer = await self.get(f"{path}?{'&'.join(filter(None, (self.query, query)))}".rstrip("?"))
        if answer.status != 200:
            self.playlist_errors.append(answer.status)
            return False
        text, self._may_block = answer.body[-4096:].decode(), True
        self.has_ended = "ENDLIST" in text or '"static"' in text
        ends = _mpd_ends(text) if is_dash else _playlist_ends(text)
        if not ends:  # only gaps
            return False
        end = max(ends.values())
        self.went_back += end < self.end
        new = [name for name, one in ends.items() if one > self.end] if 0 <= self.end <= end else [*ends][-1:]
        if end != self.end:
            self.longest_wait_s, self.advanced_at, self.end = self.waited_s, time.time(), end
        for name in new:
            segment = await self.get(folder + name)
            if segment.status == 200:
                self.sources.append(segment.body.decode())
            else:
                self.errors.append((name, segment.status))
        return bool(query and new)


def _mpd_ends(text):
    if "SegmentTimeline" not in text:
        started_at = datetime.fromisoformat(re.search('availabilityStartTime="(.*?)"', text)[1]).timestamp()
        end = int((time.time() - 0.1 - started_at) / SEGMENT_S)
        return {f"{number}.m4s": number + 1 for number in range(max(0, end - WINDOW), end)}
    first, repeats = (int(re.search(rf' {name}="(\d+)"', text)[1]) for name in ("startNumber", "r"))
    return {f"{number}.m4s": number + 1 for number in range(first, first + repeats + 1)}


def _playlist_ends(text):
    """The position at which each part ends; without parts, each segment."""
    text = re.sub("#EXT-X-GAP\n.*\n.*", "", text)
    parts = re.findall(r'URI="(\D*(\d+)\.(\d)\.m4s)"', text)
    whole = {
        name: int(number) + 1 for name, number in re.findall(r"^([a-z-]*(\d+)\.m4s)", text, re.MULTILINE)
    }
    return {name: int(number) + (int(part) + 1) / PARTS for name, number, part in parts} or whole
