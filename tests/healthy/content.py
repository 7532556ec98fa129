"""Models of what an origin offers: channels with several bitrates, large files, and radio without an end."""

import random
import re
from dataclasses import dataclass
from functools import cache
from itertools import product

from encoders.packager import iso

LADDER_KBPS = (100, 400, 800)
HISTORY, WINDOW, FILM_SEGMENTS = 100, 6, 60  # segments
TOKEN = "auth=exp=1900000000~acl=/live/*"  # of the origin; browsers encode it anew when they add CMCD
_PATH = re.compile(r"/live/\w+/(?:viewer\d+/)?(?:main\.\w+|(\w+)/(\d+)/(?:index\.m3u8|(\d+)\.m4s))")


@dataclass(frozen=True)
class Encoder:
    name: str
    began_at: float  # Unix time of second 0
    offset: int = 0  # of its numbers


@dataclass(frozen=True)
class Channel:
    """A live stream or a film. Each of its `copies` is a redundant variant or a `BaseURL`."""

    name: str
    is_dash: bool = False
    is_live: bool = True
    sessions: str = ""  # where the URLs name the viewer: "path" or "query"
    copies: tuple = ("a",)
    has_token: bool = False
    has_dates: bool = False
    is_chunked: bool = False  # segments have neither a length nor an ETag
    playlist_caching: str = "max-age=1"
    target_s: int = 2

    def entry(self, viewer):
        folder = f"{viewer}/" * (self.sessions == "path")
        query = f"?session={viewer}" * (self.sessions == "query")
        return f"/live/{self.name}/{folder}main.{'mpd' if self.is_dash else 'm3u8'}{query}"

    def respond(self, path, session, encoder, now):
        """The body and the header fields of a file, `now` seconds after the test began; None if it does not exist."""
        if not (found := _PATH.fullmatch(path)):
            return None
        copy, kbps, number = found.groups()
        end = HISTORY + int(now // self.target_s) + encoder.offset if self.is_live else FILM_SEGMENTS
        listed = range(end - WINDOW if self.is_live else 0, end)
        if number:
            body = self.segment(encoder.name, int(kbps), int(number))
            return (body, {"Cache-Control": "max-age=600"}) if int(number) < end else None
        query = [f"session={session}"] * bool(session)
        media_query = _query(query + [TOKEN] * self.has_token)
        if self.is_dash:
            text = self._mpd(listed, media_query, encoder)
        else:
            text = self._playlist(listed, media_query, encoder) if copy else self._multivariant(_query(query))
        return text.encode(), {"Cache-Control": self.playlist_caching}

    def segment(self, encoder_name, kbps, number):
        label = f"encoder={encoder_name} {self.name} {kbps} {number}".ljust(125).encode()
        return label * kbps * self.target_s

    def _started_at(self, encoder):
        return encoder.began_at - (HISTORY + encoder.offset) * self.target_s

    def _multivariant(self, query):
        return "#EXTM3U\n" + "".join(
            f'#EXT-X-STREAM-INF:BANDWIDTH={kbps}000,RESOLUTION={2 * kbps}x{kbps},CODECS="avc1.4d401e"\n'
            f"{copy}/{kbps}/index.m3u8{query}\n"
            for copy, kbps in product(self.copies, LADDER_KBPS)
        )

    def _playlist(self, listed, query, encoder):
        lines = ["#EXTM3U", f"# encoder={encoder.name}", f"#EXT-X-TARGETDURATION:{self.target_s}"]
        lines += [f"#EXT-X-MEDIA-SEQUENCE:{listed.start}"]
        for number in listed:
            date = iso(self._started_at(encoder) + number * self.target_s)
            lines += [f"#EXT-X-PROGRAM-DATE-TIME:{date}"] * self.has_dates
            lines += [f"#EXTINF:{self.target_s},", f"{number}.m4s{query}"]
        return "\n".join([*lines, *["#EXT-X-ENDLIST"] * (not self.is_live), ""])

    def _mpd(self, listed, query, encoder):
        started_at, step = self._started_at(encoder), self.target_s
        timing = f'type="static" mediaPresentationDuration="PT{listed.stop * step}S"'
        if self.is_live:
            timing = (
                f'type="dynamic" availabilityStartTime="{iso(started_at)}" minimumUpdatePeriod="PT{step}S"'
                f' publishTime="{iso(started_at + listed.stop * step)}"'
            )
        bases = "".join(f"<BaseURL>{copy}/</BaseURL>" for copy in self.copies)
        ladder = "".join(f'<Representation id="{kbps}" bandwidth="{kbps}000"/>' for kbps in LADDER_KBPS)
        return (
            f'<MPD xmlns="urn:mpeg:dash:schema:mpd:2011" {timing}><!-- encoder={encoder.name} -->{bases}'
            '<Period id="match" start="PT0S"><AdaptationSet contentType="video" mimeType="video/mp4">'
            f'<SegmentTemplate timescale="1" startNumber="{listed.start}"'
            f' media="$RepresentationID$/$Number$.m4s{query.replace("&", "&amp;")}">'
            f'<SegmentTimeline><S t="{listed.start * step}" d="{step}" r="{len(listed) - 1}"/></SegmentTimeline>'
            f"</SegmentTemplate>{ladder}</AdaptationSet></Period></MPD>"
        )


@dataclass(frozen=True)
class File:
    """A file that is too large to be stored whole."""

    name: str
    has_length: bool = True
    has_ranges: bool = True
    etag: str = '"1"'

    SIZE_BYTES, BYTES_S = 20_000_000, 8_000_000

    def entry(self, viewer):
        return f"/live/{self.name}/all.mp4"

    @staticmethod
    @cache
    def body():
        return random.Random(0).randbytes(File.SIZE_BYTES)


@dataclass(frozen=True)
class Radio:
    """One endless response. Each of its blocks tells when it was sent."""

    name: str
    caching: str = "no-cache, no-store"

    BLOCK_S, BLOCK_BYTES = 0.5, 8000

    def entry(self, viewer):
        return f"/live/{self.name}/programme.mp3"

    def block(self, now):
        return f"{now:.2f}".ljust(self.BLOCK_BYTES).encode()


def encoder_of(body):
    """The name of the encoder that has made a segment, a media playlist or an MPD; else empty."""
    found = re.search(rb"encoder=(\w+)", body[:2000])
    return found[1].decode() if found else ""


def _query(fields):
    return "?" * bool(fields) + "&".join(fields)
