"""Reads HLS playlists (RFC 8216bis), with byte ranges, keys, variables and the parts of low-latency HLS."""

import functools
import math
import re
from bisect import bisect_left
from collections.abc import Iterator, Mapping
from operator import attrgetter
from typing import Any, NamedTuple

import m3u8
from yarl import URL

from edge.demo.player import START_BEHIND, TARGET_MAX_S, TARGET_MIN_S, resolve_url
from loadtest.load.player.stream import (
    DEFAULT_PATHWAY,
    InvalidStreamError,
    Pathway,
    Presentation,
    Rendition,
    Resource,
)

PART = 1 / 1024  # the position of a part is the number of its segment, plus its index times this
_AUDIO_CODECS = ("mp4a", "ac-3", "ec-3", "ac-4", "opus", "flac", "alac")
_SAME_IN_COPIES = "bandwidth", "resolution", "frame_rate", "codecs", "video_range", "hdcp_level"
_DEFINE = re.compile(rb"^#EXT-X-DEFINE:(.*)$", re.MULTILINE)
_ATTRIBUTE = re.compile(r'([A-Z]+)="([^"]*)"')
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


class Entry(NamedTuple):
    """A segment or a part; URLs are as the playlist has them."""

    position: float
    seconds: float
    resource: Resource | None  # None: a gap
    needs: tuple[Resource, ...]  # initialization section and key
    is_part: bool = False
    is_independent: bool = True  # playback can begin with it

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
        found = [
            entries[index]
            for entries in (self.segments, self.parts)
            if (index := bisect_left(entries, position, key=attrgetter("position"))) < len(entries)
        ]
        return min(found, key=attrgetter("position"), default=None)

    def start(self) -> float:
        """The position at which playback begins."""
        if self.has_ended:
            return self.first
        whole = [one for one in self.segments if not self.parts or one.position < self.parts[0].position]
        behind_s = 0.0
        for one in reversed([*whole, *self.parts]):
            behind_s += one.seconds
            if behind_s > self.hold_back_s - 0.01 and one.is_independent:
                return one.position
        return self.first


def read_variables(body: bytes, url: str, imported: Mapping[str, str]) -> dict[str, str]:
    """The variables that a playlist defines; `imported` are those of its multivariant playlist."""
    variables = {}
    for line in _DEFINE.findall(body):
        given = dict(_ATTRIBUTE.findall(line.decode(errors="replace")))
        if "NAME" in given:
            variables[given["NAME"]] = given.get("VALUE", "")
        elif (name := given.get("IMPORT", "")) in imported:
            variables[name] = imported[name]
        elif (name := given.get("QUERYPARAM", "")) in (query := URL(url, encoded=True).query):
            variables[name] = query[name]
    return variables


def resolve_uri(base: str, uri: str, variables: Mapping[str, str]) -> str:
    """The URL of a URI in the playlist at `base`, with the values of its variables."""
    try:
        return resolve_url(base, _VARIABLE.sub(lambda match: variables[match[1]], uri))
    except KeyError as error:
        raise InvalidStreamError(f"the playlist uses the variable {error}, which has no value") from None


def parse_multivariant(body: bytes, url: str, variables: Mapping[str, str]) -> Presentation:
    """The renditions of a multivariant playlist. Variants without a picture are left out if there are others.

    Redundant variants, which differ only in their URL, become pathways.
    """
    playlist = _parse(body)
    listed = [one for one in playlist["playlists"] if one.get("uri")]
    variants: dict[str, list[Rendition]] = {}
    copies: dict[tuple[Any, ...], list[str]] = {}  # the URLs of each variant
    for one in [one for one in listed if _has_picture(one["stream_info"])] or listed:
        info = one["stream_info"]
        kbps, address = max(0, info.get("bandwidth", 0)) / 1000, resolve_uri(url, one["uri"], variables)
        variant = Rendition(kbps, address, info.get("audio", ""))
        urls = copies.setdefault(tuple(info.get(name) for name in _SAME_IN_COPIES), [])
        if address not in urls:
            urls.append(address)
        redundant = DEFAULT_PATHWAY * (urls.index(address) + 1)  # hls.js names them ".", ".." and so on
        variants.setdefault(info.get("pathway_id", redundant), []).append(variant)
    if not variants:
        raise InvalidStreamError("the multivariant playlist has no variants")
    audios: dict[str, tuple[Rendition, ...]] = {}
    for one in playlist["media"]:
        if one.get("type") == "AUDIO" and one.get("uri") and (group := one.get("group_id")):
            audios[group] = (*audios.get(group, ()), Rendition(0.0, resolve_uri(url, one["uri"], variables)))
    pathways = {name: Pathway(tuple(sorted(every)), audios) for name, every in variants.items()}
    steering = playlist.get("content_steering", {})
    first = steering["pathway_id"] if steering.get("pathway_id") in pathways else next(iter(pathways))
    server = steering.get("server_uri") or ""
    if server and not server.startswith("data:"):
        server = resolve_uri(url, server, variables)
    return Presentation(pathways, first, server)


@functools.lru_cache(maxsize=_CACHED)
def parse_media(body: bytes) -> MediaPlaylist:
    """A media playlist, parsed once for all viewers who received the same."""
    tail, cut = _tail(body)
    playlist = _parse(tail)
    first, control = (playlist["media_sequence"] or 0) + cut, playlist.get("server_control", {})
    try:
        entries = list(_entries(playlist["segments"], first + playlist["skip"].get("skipped_segments", 0)))
    except (KeyError, ValueError, OverflowError) as error:
        raise InvalidStreamError(f"a segment of the playlist is invalid: {error!r}") from None
    if not entries:
        raise InvalidStreamError("the playlist has no segments")
    target_s = min(max(playlist.get("targetduration") or 2.0, TARGET_MIN_S), TARGET_MAX_S)
    part_s = playlist["part_inf"].get("part_target", 0.0)
    parts = tuple(one for one in entries if one.is_part) if part_s > 0 else ()
    hold_back_s = control.get("part_hold_back", START_BEHIND * part_s) if parts else control.get("hold_back")
    return MediaPlaylist(
        segments=tuple(one for one in entries if not one.is_part),
        parts=parts,
        first=first,
        end=max(one.next_position for one in entries),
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
    segment_end = part_end = 0  # a byte range without an offset follows the one before
    needs: tuple[Resource, ...] = ()
    for number, one in enumerate(segments, first):
        if "uri" in one:
            needs = _needs(one)
        for index, part in enumerate(one.get("parts", ())):
            resource, part_end = _resource(part, part_end)
            is_independent = not index or part.get("independent") == "YES"
            media = None if part.get("gap") == "YES" else resource
            yield Entry(number + index * PART, _seconds(part), media, needs, True, is_independent)
        if "uri" in one:
            resource, segment_end = _resource(one, segment_end)
            yield Entry(number, _seconds(one), None if one.get("gap_tag") else resource, needs)


def _seconds(entry: Mapping[str, Any]) -> float:
    if not 0 <= (seconds := float(entry["duration"])) < math.inf:
        raise ValueError(f"its duration is {seconds}")
    return seconds


def _needs(segment: Mapping[str, Any]) -> tuple[Resource, ...]:
    """The initialization section, and the key unless it comes from a DRM system."""
    init, key = segment.get("init_section") or {}, segment.get("key") or {}
    has_key = key.get("keyformat", "identity") == "identity" and not key.get("uri", "").startswith("data:")
    return tuple(_resource(one, 0)[0] for one in (init, key if has_key else {}) if one.get("uri"))


def _resource(entry: Mapping[str, Any], offset: int) -> tuple[Resource, int]:
    """URI and byte range, and the offset after that."""
    if not entry.get("byterange"):
        return Resource(entry["uri"]), 0
    length, _, given = entry["byterange"].strip('"').partition("@")
    begin = int(given or offset)
    return Resource(entry["uri"], f"{begin}-{begin + int(length) - 1}"), begin + int(length)


def _has_picture(info: Mapping[str, Any]) -> bool:
    return not all(one.strip().lower().startswith(_AUDIO_CODECS) for one in info.get("codecs", "").split(","))


def _parse(body: bytes) -> dict[str, Any]:
    if not body.startswith(b"#EXTM3U"):
        raise InvalidStreamError("the playlist does not begin with #EXTM3U")
    try:
        return m3u8.parse(body.decode())
    except Exception as error:  # m3u8 raises ValueError, IndexError, KeyError and others on invalid input
        raise InvalidStreamError(f"the playlist is invalid: {error!r}") from None
