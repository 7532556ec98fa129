"""Viewers of the models in `content`. They judge nothing, but record all that they get. None uses edge's parsers."""

import asyncio
import json
import math
import re
from contextlib import suppress
from dataclasses import dataclass
from urllib.parse import parse_qsl, urlencode, urljoin
from xml.etree import ElementTree

import aiohttp
from yarl import URL

from healthy.content import LADDER_KBPS, Channel, File
from healthy.exchanges import Exchange, target_at_origin
from healthy.viewers import with_query

BUFFERED = 3  # segments
_RANGE_BYTES = 500_000


@dataclass(frozen=True)
class Person:
    """What a seed chooses of a viewer."""

    content: object
    joins_at: float = 0.0
    stays_s: float = 24.0
    node: int = 0
    kbps: int = LADDER_KBPS[-1]
    cmcd: str = ""  # what the player reports
    resumes_at: int = 0  # the first segment of a film
    seeks: bool = False  # reads ranges from the middle of a file
    pause_s: float = 0.0  # in which they read nothing of a file


class Visitor:
    """Requests the content of a person at `site`. `clock` gives the seconds since the test began."""

    def __init__(self, person, number, http, site, clock):
        self.person, self.content, self.name = person, person.content, f"viewer{number}"
        self._http, self._site, self._clock = http, site, clock
        self._headers = {
            "X-Forwarded-For": f"198.51.100.{number + 1}",
            "User-Agent": self.name,
            "Origin": "https://page.example",
        }
        self.log = []
        self.left_at = math.inf

    async def visit(self, token):
        await asyncio.sleep(self.person.joins_at - self._clock())
        with suppress(TimeoutError):
            async with asyncio.timeout(self.person.stays_s + self.person.pause_s):
                await self._watch(self._site + with_query(self.content.entry(self.name), token))
        self.left_at = self._clock()

    async def _watch(self, url):
        if not self.person.seeks:
            await self._get(url)
            return
        for first in range(File.SIZE_BYTES // 2, File.SIZE_BYTES * 9 // 10, _RANGE_BYTES):
            await self._get(url, range(first, first + _RANGE_BYTES))
            await asyncio.sleep(0.5)

    async def _get(self, url, span=None):
        """Returns the exchange, and the URL after redirects."""
        url, pieces, pause_s = URL(url, encoded=True), [], self.person.pause_s
        assert url.host == "127.0.0.1", url
        exchange = Exchange(self.name, target_at_origin(url), self._clock(), span=span)
        self.log.append(exchange)
        headers = self._headers | ({"Range": f"bytes={span[0]}-{span[-1]}"} if span else {})
        try:
            with suppress(aiohttp.ClientError):
                async with self._http.get(url, headers=headers) as response:
                    url, exchange.headers = response.url, response.headers
                    async for piece in response.content.iter_any():
                        pieces.append(piece)
                        if pause_s:
                            await asyncio.sleep(pause_s)
                            pause_s = 0
                    exchange.status = response.status
            exchange.ended_at = self._clock()  # stays infinite if the viewer leaves first
        finally:
            exchange.body = b"".join(pieces)
            exchange.size_bytes = len(exchange.body)
        return exchange, str(url)


class Player(Visitor):
    """Plays one bitrate of a channel. After a failure it tries its next fallback."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.offered = {}  # by bitrate, the URLs that it can use: of media playlists, or templates of segments
        self.arrivals = []  # when it got each segment
        self._failures = 0
        self._next = None  # the number of a segment

    @property
    def stalled_s(self):
        """For how long it had no picture, from when it came."""
        times = [*self.arrivals, self.left_at]
        return max(
            at - self.person.joins_at - index * self.content.target_s for index, at in enumerate(times)
        )

    async def _watch(self, url):
        listed = {}
        while True:
            if self.content.is_live or not listed or self._failures:
                listed = await (self._read_mpd(url) if self.content.is_dash else self._read_playlist(url))
            await self._load(listed)
            await asyncio.sleep(0.45 * self.content.target_s)

    async def _load(self, listed):
        if not listed:
            return
        if self._next is None or self._next < min(listed):
            self._next = max(listed) + 1 - BUFFERED if self.content.is_live else self.person.resumes_at
        while self._next in listed and (self.content.is_live or self._has_room()):
            exchange, _ = await self._get(self._with_report(listed[self._next]))
            if not exchange.is_good:
                self._failures += 1
                return
            self.arrivals.append(exchange.ended_at)
            self._next += 1

    def _has_room(self):
        return (len(self.arrivals) - BUFFERED) * self.content.target_s < self._clock() - self.person.joins_at

    def _with_report(self, url):
        """Adds CMCD as a browser does, which encodes the whole query anew."""
        if not self.person.cmcd:
            return url
        path, _, query = url.partition("?")
        report = f'{self.person.cmcd},br={self.person.kbps},ot=v,sid="{self.name}"'
        fields = [*parse_qsl(query), ("CMCD", ",".join(sorted(report.split(","))))]
        return f"{path}?{urlencode(fields, safe='*').replace('~', '%7E')}"

    def _choice(self):
        urls = self.offered.get(self.person.kbps) or self.offered[min(self.offered)]
        return urls[self._failures % len(urls)]

    async def _read_playlist(self, entry):
        """The URLs of the segments, by number."""
        if not self.offered:
            exchange, url = await self._get(entry)
            if not exchange.is_good:
                return {}
            self.offered = await self._variants(exchange.body.decode(), url)
        exchange, url = await self._get(self._choice())
        if not exchange.is_good:
            self._failures += 1
            return {}
        text = exchange.body.decode()
        uris = re.findall(r"^[^#\n].*", text, re.MULTILINE)
        first = int(re.search(r"MEDIA-SEQUENCE:(\d+)", text)[1])
        return {number: urljoin(url, uri) for number, uri in enumerate(uris, first)}

    async def _variants(self, text, url):
        """As hls.js: a repeated variant without a pathway gets one of its own. Steering names those that count."""
        pathways = {}
        for attributes, uri in re.findall(r"#EXT-X-STREAM-INF:(.*)\n(.*)", text):
            kbps = int(re.search(r"BANDWIDTH=(\d+)", attributes)[1]) // 1000
            named = re.search(r'PATHWAY-ID="(.*?)"', attributes)
            pathway = named[1] if named else "."
            while not named and kbps in pathways.get(pathway, ()):
                pathway += "."
            pathways.setdefault(pathway, {}).setdefault(kbps, urljoin(url, uri))
        order = list(pathways)
        if server := re.search(r'SERVER-URI="(.*?)"', text):
            exchange, _ = await self._get(urljoin(url, server[1]))
            order = json.loads(exchange.body)["PATHWAY-PRIORITY"] if exchange.is_good else order
        offered = {}
        for pathway in order:
            for kbps, variant in pathways.get(pathway, {}).items():
                offered.setdefault(kbps, []).append(variant)
        return offered

    async def _read_mpd(self, entry):
        """The URLs of the segments, by number."""
        exchange, url = await self._get(entry)
        if not exchange.is_good:
            return {}
        root = ElementTree.fromstring(exchange.body)
        bases, template = [url], root.find(".//{*}SegmentTemplate")
        for level in (root, root.find("{*}Period")):
            inner = [one.text for one in level.iterfind("{*}BaseURL")] or [""]
            bases = [urljoin(base, one) for base in bases for one in inner]
        self.offered = {
            int(kbps): [
                urljoin(base, template.get("media").replace("$RepresentationID$", kbps)) for base in bases
            ]
            for kbps in (one.get("id") for one in root.iterfind(".//{*}Representation"))
        }
        first, count = int(template.get("startNumber")), int(template.find(".//{*}S").get("r")) + 1
        return {
            number: self._choice().replace("$Number$", str(number)) for number in range(first, first + count)
        }


def viewer_for(person, *arguments):
    return (Player if isinstance(person.content, Channel) else Visitor)(person, *arguments)
