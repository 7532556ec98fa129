"""Streams at a real origin, and the doctor's findings about them."""

import asyncio
import ssl
import time
from datetime import UTC, datetime

import aiohttp
from aiohttp import web

from edge.demo.reserved_ports import reserve_port
from edge.doctor.examine import Admin, Options, examine
from wait import until

HLS, DASH = "/live/main.m3u8", "/live/main.mpd"
SITE = "https://www.example.com"  # only named in headers
MULTIVARIANT = """#EXTM3U
#EXT-X-MEDIA:TYPE=AUDIO,GROUP-ID="a",NAME="en",URI="a/index.m3u8"
#EXT-X-STREAM-INF:BANDWIDTH=400000,AUDIO="a"
v/index.m3u8
"""
MPD = """<?xml version="1.0"?>
<MPD xmlns="urn:mpeg:dash:schema:mpd:2011" {root} maxSegmentDuration="PT1S">
<Period start="PT0S"><AdaptationSet>
<SegmentTemplate timescale="10" initialization="$RepresentationID$/init.mp4" {template}</SegmentTemplate>
<Representation id="v" bandwidth="400000"/><Representation id="a" bandwidth="64000"/>
</AdaptationSet></Period></MPD>
"""


class Streams:
    """HLS and DASH with segments of a second, named by their time. Tests change the attributes."""

    def __init__(self, origin):
        self.is_live = True
        self.has_timeline = True
        self.has_parts = False
        self.stopped_at = None
        self.ahead_s = 0  # of the encoder's clock
        self.query = lambda: ""  # of the segments in an HLS playlist
        self.media = b"media"
        self.media_headers = {"Cache-Control": "max-age=60"}
        self.playlist_headers = {}
        origin.otherwise = self._answer

    @property
    def _end(self):
        """The number of the first segment that does not exist."""
        return int(self.stopped_at or time.time()) + self.ahead_s if self.is_live else 6

    async def _answer(self, request):
        name = request.path.rpartition("/")[2]
        playlists = {
            "main.m3u8": lambda: MULTIVARIANT,
            "index.m3u8": self._media_playlist,
            "main.mpd": self._mpd,
        }
        if name in playlists:
            return web.Response(body=playlists[name]().encode(), headers=self.playlist_headers)
        if name == "init.mp4" or (name.endswith(".m4s") and int(name[:-4]) < self._end):
            return web.Response(body=self.media, headers=self.media_headers)
        return web.Response(status=404)

    def _media_playlist(self):
        first, query = max(0, self._end - 12), self.query()
        lines = [
            "#EXTM3U",
            "#EXT-X-TARGETDURATION:1",
            f"#EXT-X-MEDIA-SEQUENCE:{first}",
            '#EXT-X-MAP:URI="init.mp4"',
        ]
        lines.append(f"#EXT-X-PROGRAM-DATE-TIME:{datetime.fromtimestamp(first, UTC).isoformat()}")
        lines += [f"#EXTINF:1,\n{number}.m4s{query}" for number in range(first, self._end)]
        if self.has_parts:
            lines.insert(2, "#EXT-X-PART-INF:PART-TARGET=0.5")
            lines.append(f'#EXT-X-PART:DURATION=0.5,URI="{self._end}.0.m4s"')
        return "\n".join([*lines, "" if self.is_live else "#EXT-X-ENDLIST\n"])

    def _mpd(self):
        live = 'type="dynamic" availabilityStartTime="1970-01-01T00:00:00Z" minimumUpdatePeriod="PT1S"'
        first, media = max(0, self._end - 12), 'media="$RepresentationID$/$Number$.m4s"'
        template = f'{media} startNumber="0" duration="10">'
        if self.has_timeline:
            entry = f'<S t="{10 * first}" d="10" r="{self._end - first - 1}"/>'
            template = f'{media} startNumber="{first}"><SegmentTimeline>{entry}</SegmentTimeline>'
        return MPD.format(root=live if self.is_live else 'type="static"', template=template)


def closed_url():
    return f"http://127.0.0.1:{reserve_port()}"


def service(folder, *lines):
    """The settings of a node with one service that has these lines."""
    file = folder / "services.toml"
    file.write_text("\n".join(["[[services]]", 'name = "match"', 'paths = ["/live/"]', *lines, ""]))
    return {"cache__services_file": str(file)}


def all_at_another_cdn(folder):
    """The settings of a node that sends all new sessions to a CDN, which does not answer."""
    return service(
        folder, "[[cdns]]", 'name = "present"', f'url = "{closed_url()}"', 'role = "share"', "percent = 100"
    )


async def ready(*nodes):
    """Wait until each node knows the load of all, and has used it for routing and steering."""
    await until(
        lambda: all(sum(bool(one.load) for one in node.gossip.view().alive) == len(nodes) for node in nodes)
    )
    await asyncio.sleep(2)


async def findings(url, admin=None, *, is_given=True, ca=None, **options):
    """All findings, one line each. Without `admin`, the admin port is closed and counts as the default one."""
    async with aiohttp.ClientSession() as http:
        port = Admin(http=http, url=admin or closed_url(), is_given=bool(admin) and is_given)
        report = await examine(Options(url=url, tls=ssl.create_default_context(cafile=ca), **options), port)
    return [f"{one.level} {one.topic}: {one.text} {one.remedy}" for one in report.findings]


def faults(lines):
    return [line for line in lines if line.startswith(("warning", "problem"))]


async def only_fault(url, admin=None, **options):
    """The one warning or problem."""
    found = faults(await findings(url, admin, **options))
    assert len(found) == 1, found
    return found[0]


def has(line, *parts):
    return all(part in line for part in parts)
