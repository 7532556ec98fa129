"""Reads HLS playlists (RFC 8216bis), with byte ranges, keys, variables and the parts of low-latency HLS."""

import functools
import math
import re
from bisect import bisect_left
from collections.abc import Iterable, Iterator, Mapping
from typing import Any, NamedTuple

import m3u8
from yarl import URL

from edge.player.stream import (
    DEFAULT_PATHWAY,
    START_BEHIND,
    TARGET_MAX_S,
    TARGET_MIN_S,
    URI_MAX,
    InvalidStreamError,
    NoSegmentsError,
    Pathway,
    Presentation,
    Rendition,
    Resource,
    resolve_url,
)
from edge.playlists import hls
from edge.playlists.parse import HLS, format_of

PART = 1 / 1024  # the position of a part is the number of its segment, plus its index times this
_AUDIO_CODECS = ("mp4a", "ac-3", "ec-3", "ac-4", "opus", "flac", "alac")
_SAME_IN_COPIES = "BANDWIDTH", "RESOLUTION", "FRAME-RATE", "CODECS", "VIDEO-RANGE", "HDCP-LEVEL"
_DEFINE = re.compile(rb"^#EXT-X-DEFINE:(.*)$", re.MULTILINE)
_STEERING = re.compile(r"^#EXT-X-CONTENT-STEERING:(.*)", re.MULTILINE)
_VARIABLE = re.compile(r"\{\$([\w-]+)\}")
_SEGMENT = b"#EXTINF:"
_TAIL_SEGMENTS = 150
# The last: a range without offset.
_NEEDS_ALL = re.compile(rb"#EXT-X-(?:ENDLIST|PLAYLIST-TYPE:VOD|BYTERANGE:\d+\s)")
_URI_LINE = re.compile(rb"^[^#\s].*\n", re.MULTILINE)
_HEADER_LINE = re.compile(
    rb"#EXT(?:M3U|-X-(?:TARGETDURATION|MEDIA-SEQUENCE|SERVER-CONTROL|PART-INF|SKIP)).*\n"
)
_LASTING_TAGS = b"#EXT-X-MAP:", b"#EXT-X-KEY:"
_CACHED = 64  # playlists
_STREAMS_MAX = 1024  # variants and renditions, of all pathways


class Entry(NamedTuple):
    """A segment or a part; URLs are as the playlist has them."""

    position: float
    seconds: float
    resource: Resource | None  # None: a gap
    needs: tuple[Resource, ...]  # initialization section and key
    is_part: bool = False
    is_independent: bool = True  # playback can begin with it
    init: Resource | None = None  # of a segment; it is the first of `needs`

    @property
    def next_position(self) -> float:
        """The lowest position of what follows."""
        return self.position + (PART if self.is_part else 1)


class MediaPlaylist(NamedTuple):
    """A media playlist."""

    segments: tuple[Entry, ...]
    parts: tuple[Entry, ...]
    first: int  # number of the oldest segment that can be played, also if a delta update leaves it out
    end: float  # position after the last segment or part
    target_s: float
    part_s: float  # 0: no parts
    hold_back_s: float  # how far from the end playback begins
    can_block: bool
    skip_s: float  # 0: no delta updates
    has_ended: bool

    def find(self, position: float) -> Entry | None:
        """The first segment or part at or after a position; a whole segment goes before its parts."""
        found = None
        for entries in (self.parts, self.segments):
            index = bisect_left(entries, (position,))
            if index < len(entries) and (found is None or entries[index].position <= found.position):
                found = entries[index]
        return found

    def start(self) -> float:
        """The position at which playback begins."""
        if self.has_ended:
            return self.first
        whole = [
            segment
            for segment in self.segments
            if not self.parts or segment.position < self.parts[0].position
        ]
        behind_s = 0.0
        for entry in reversed([*whole, *self.parts]):
            behind_s += entry.seconds
            if behind_s > self.hold_back_s - 0.01 and entry.is_independent:
                return entry.position
        return self.first


def read_variables(body: bytes, url: str, imported: Mapping[str, str]) -> dict[str, str]:
    """The variables that a playlist defines; `imported` are those of its multivariant playlist."""
    variables = {}
    for line in _DEFINE.findall(body) if b"#EXT-X-DEFINE:" in body else ():
        given = hls.parse_attributes(line.decode(errors="replace"))
        if "NAME" in given:
            variables[given.text("NAME")] = given.text("VALUE")
        elif (name := given.text("IMPORT")) in imported:
            variables[name] = imported[name]
        elif (name := given.text("QUERYPARAM")) in (query := URL(url, encoded=True).query):
            variables[name] = query[name]
    return variables


def resolve_uri(base: str, uri: str, variables: Mapping[str, str]) -> str:
    """The URL of a URI in the playlist at `base`, with the values of its variables."""
    if "{$" not in uri and len(uri) <= URI_MAX:
        return resolve_url(base, uri)
    try:
        if len(uri) + sum(len(variables[name]) for name in _VARIABLE.findall(uri)) > URI_MAX:
            raise InvalidStreamError("a URI of the playlist is too long")
        return resolve_url(base, _VARIABLE.sub(lambda match: variables[match[1]], uri))
    except KeyError as error:
        raise InvalidStreamError(f"the playlist uses the variable {error}, which has no value") from None


def parse_multivariant(body: bytes, url: str, variables: Mapping[str, str]) -> Presentation:
    """The renditions of a multivariant playlist. Variants without a picture are left out if there are others.

    Redundant variants, which differ only in their URL, become pathways.
    """
    text = _text(body)
    streams = [stream for stream in hls.parse_multivariant(text).streams[:_STREAMS_MAX] if stream.uri]
    listed = [
        (stream.attributes, resolve_uri(url, stream.uri, variables))
        for stream in streams
        if stream.tag == hls.VARIANT
    ]
    media = [(stream.attributes, stream.uri) for stream in streams if stream.tag == hls.RENDITION]
    variants = _by_pathway([variant for variant in listed if _has_picture(variant[0])] or listed)
    if not variants:
        raise InvalidStreamError("the multivariant playlist has no variants")
    audios: dict[str, tuple[Rendition, ...]] = {}
    for info, uri in media:
        if info.text("TYPE") == "AUDIO" and (group := info.text("GROUP-ID")):
            audios[group] = (*audios.get(group, ()), Rendition(0.0, resolve_uri(url, uri, variables)))
    pathways = {name: Pathway(tuple(sorted(every)), audios) for name, every in variants.items()}
    steering = hls.parse_attributes(found[1] if (found := _STEERING.search(text)) else "")
    first = steering.text("PATHWAY-ID") if steering.text("PATHWAY-ID") in pathways else next(iter(pathways))
    server = steering.text("SERVER-URI")
    if server and not server.startswith("data:"):
        server = resolve_uri(url, server, variables)
    own = [variant for variant in listed if variant[0].text("PATHWAY-ID") in (first, "")]
    groups = {info.text(name) for info, _ in own for name in ("AUDIO", "VIDEO", "SUBTITLES")}
    others = [resolve_uri(url, uri, variables) for info, uri in media if info.text("GROUP-ID") in groups]
    return Presentation(
        pathways,
        first,
        server,
        (*others, *(variant_url for info, variant_url in own if not _has_picture(info))),
    )


def _by_pathway(listed: Iterable[tuple[hls.Attributes, str]]) -> dict[str, list[Rendition]]:
    """The variants of each pathway, from their attributes and URLs."""
    variants: dict[str, list[Rendition]] = {}
    copies: dict[tuple[str, ...], list[str]] = {}  # the URLs of each variant
    for info, url in listed:
        urls = copies.setdefault(tuple(map(info.text, _SAME_IN_COPIES)), [])
        if url not in urls:
            urls.append(url)
        redundant = DEFAULT_PATHWAY * (urls.index(url) + 1)  # hls.js names them ".", ".." and so on
        variant = Rendition(info.number("BANDWIDTH") / 1000, url, info.text("AUDIO"))
        variants.setdefault(info.text("PATHWAY-ID") or redundant, []).append(variant)
    return variants


@functools.lru_cache(maxsize=_CACHED)
def parse_media(body: bytes) -> MediaPlaylist:
    """A media playlist, parsed once for all viewers who received the same."""
    tail, cut = _tail(body)
    playlist = _parse(tail)
    first = (playlist["media_sequence"] or 0) + cut
    control = playlist.get("server_control", {})
    try:
        entries = list(_entries(playlist["segments"], first + playlist["skip"].get("skipped_segments", 0)))
    except (KeyError, ValueError, OverflowError) as error:
        raise InvalidStreamError(f"a segment of the playlist is invalid: {error!r}") from None
    if not entries:
        raise NoSegmentsError("the playlist has no segments")
    target_s = min(max(playlist.get("targetduration") or 2.0, TARGET_MIN_S), TARGET_MAX_S)
    part_s = playlist["part_inf"].get("part_target", 0.0)
    parts = tuple(entry for entry in entries if entry.is_part) if part_s > 0 else ()
    hold_back_s = control.get("part_hold_back", START_BEHIND * part_s) if parts else control.get("hold_back")
    return MediaPlaylist(
        segments=tuple(entry for entry in entries if not entry.is_part),
        parts=parts,
        first=first,
        end=max(entry.next_position for entry in entries),
        target_s=target_s,
        part_s=part_s if parts else 0.0,
        hold_back_s=hold_back_s or START_BEHIND * target_s,
        can_block=control.get("can_block_reload") == "YES",
        skip_s=control.get("can_skip_until", 0.0),
        has_ended=playlist["is_endlist"] or playlist["playlist_type"] == "vod",
    )


def _tail(body: bytes) -> tuple[bytes, int]:
    """A long live playlist without its older segments, and their number. Parsing hours of them takes too long."""
    if body.count(_SEGMENT) <= _TAIL_SEGMENTS or _NEEDS_ALL.search(body):
        return body, 0
    end = _URI_LINE.search(body, len(body.rsplit(_SEGMENT, _TAIL_SEGMENTS + 1)[0]))
    older = body[: end.end() if end else 0]
    header = _HEADER_LINE.findall(older, 0, older.find(_SEGMENT))
    in_force = [
        older[at : older.find(b"\n", at) + 1] for tag in _LASTING_TAGS if (at := older.rfind(tag)) >= 0
    ]
    return b"".join([*header, *in_force, body[len(older) :]]), older.count(_SEGMENT)


def _entries(segments: list[dict[str, Any]], first: int) -> Iterator[Entry]:
    """All segments and parts. The segment that is being produced has only parts."""
    segment_end = 0  # a byte range without an offset follows the one before
    part_end = 0
    needs: tuple[Resource, ...] = ()
    for number, segment in enumerate(segments, first):
        if "uri" in segment:
            needs = _needs(segment)
        for index, part in enumerate(segment.get("parts", ())):
            resource, part_end = _resource(part, part_end)
            is_independent = not index or part.get("independent") == "YES"
            media = None if part.get("gap") == "YES" else resource
            yield Entry(number + index * PART, _seconds(part), media, needs, True, is_independent)
        if "uri" in segment:
            resource, segment_end = _resource(segment, segment_end)
            init = needs[0] if (segment.get("init_section") or {}).get("uri") else None
            yield Entry(
                number, _seconds(segment), None if segment.get("gap_tag") else resource, needs, init=init
            )


def _seconds(entry: Mapping[str, Any]) -> float:
    if not 0 <= (seconds := float(entry.get("duration", 0))) < math.inf:
        raise ValueError(f"its duration is {seconds}")
    return seconds


def _needs(segment: Mapping[str, Any]) -> tuple[Resource, ...]:
    """The initialization section, and the key unless it comes from a DRM system."""
    init = segment.get("init_section") or {}
    key = segment.get("key") or {}
    has_key = key.get("keyformat", "identity") == "identity" and not key.get("uri", "").startswith("data:")
    return tuple(_resource(tag, 0)[0] for tag in (init, key if has_key else {}) if tag.get("uri"))


def _resource(entry: Mapping[str, Any], offset: int) -> tuple[Resource, int]:
    """URI and byte range, and the offset after that."""
    if not entry.get("byterange"):
        return Resource(entry["uri"]), 0
    length, _, given = entry["byterange"].strip('"').partition("@")
    begin = int(given or offset)
    return Resource(entry["uri"], f"{begin}-{begin + int(length) - 1}"), begin + int(length)


def _has_picture(info: hls.Attributes) -> bool:
    return not all(
        codec.strip().lower().startswith(_AUDIO_CODECS) for codec in info.text("CODECS").split(",")
    )


def _text(body: bytes) -> str:
    if format_of(body) not in HLS:
        raise InvalidStreamError("the playlist does not begin with #EXTM3U")
    return body.decode("utf-8-sig", "replace")


def _parse(body: bytes) -> dict[str, Any]:
    """By a library, because `edge.playlists.hls` leaves out what only players need, such as gaps."""
    text = _text(body)
    try:
        return m3u8.parse(text)
    except Exception as error:  # m3u8 raises ValueError, IndexError, KeyError and others on invalid input
        raise InvalidStreamError(f"the playlist is invalid: {error!r}") from None
