"""Playlists of any kind, parsed once when they are stored. Lifetimes, live windows and prefetching read the result."""

import re
from enum import Enum

from msgspec.structs import replace

from edge.playlists.dash import PARSED_MAX_BYTES, Mpd, parse_mpd
from edge.playlists.dates import end_of_segments
from edge.playlists.hls import (
    MediaPlaylist,
    MultivariantPlaylist,
    abridge,
    has_variants,
    parse_media,
    parse_multivariant,
)
from edge.playlists.mpd_timeline import with_timeline

_HEAD_MAX_BYTES = 8192
_START = re.compile(rb"(?:\xef\xbb\xbf)?\s{0,64}(#EXTM3U|WEBVTT|[<{])")
_XML_ROOT = re.compile(rb"<(?:[\w.-]{1,32}:)?(MPD|Patch)[\s/>]")
_JSON_KEY = re.compile(rb'"(?:ASSETS|PATHWAY-PRIORITY)"')
# The end of a cue's times, and its text if that is only the URI of a picture.
PICTURE_CUE = re.compile(
    rb"(-->[^\r\n]{1,200}+(?:\r\n?|\n)[ \t]*+)"
    rb"([^\s?#<]++(?:(?<=\.(?i:jpg|png|gif))|(?<=\.(?i:jpeg|webp|avif))|(?=\S*#xywh=))\S*+)(?=[ \t]*+(?:[\r\n]|\Z))"
)
_END_BYTES = 256

Playlist = MediaPlaylist | MultivariantPlaylist | Mpd


class Format(Enum):
    """The documents in which players find URIs."""

    MULTIVARIANT = "multivariant playlist"
    MEDIA = "media playlist"
    MPD = "MPD"
    PATCH = "MPD patch"
    JSON = "asset list or steering manifest"
    THUMBNAILS = "WebVTT file that names pictures"


HLS = (Format.MULTIVARIANT, Format.MEDIA)
PLAYLISTS = (*HLS, Format.MPD)
PARSED = (*PLAYLISTS, Format.PATCH)


def format_of(body: bytes) -> Format | None:
    """The format of a body by how it begins, whatever its name and type are; None for media."""
    if (start := _START.match(body)) is None:
        return None
    if start[1] == b"#EXTM3U":
        return Format.MULTIVARIANT if has_variants(body) else Format.MEDIA
    if start[1] == b"WEBVTT":
        return Format.THUMBNAILS if PICTURE_CUE.search(body, 0, _HEAD_MAX_BYTES) else None
    if start[1] == b"{":
        return Format.JSON if _JSON_KEY.search(body, 0, _HEAD_MAX_BYTES) else None
    root = _XML_ROOT.search(body, 0, _HEAD_MAX_BYTES)
    return root and (Format.MPD if root[1] == b"MPD" else Format.PATCH)


def parse_playlist(body: bytes) -> Playlist | None:
    """The playlist in `body`; None if it is none, or if `needed_part` is longer than `PARSED_MAX_BYTES`."""
    if format_of(body) not in HLS:
        mpd = parse_mpd(body)
        return with_timeline(mpd, body) if mpd and mpd.live and not mpd.is_patch else mpd
    if len(needed := needed_part(body)) > PARSED_MAX_BYTES:
        return None
    text = needed.decode("utf-8-sig", "replace")
    if has_variants(needed):
        return parse_multivariant(text)
    return replace(parse_media(text), ends_at=end_of_segments(body))


def needed_part(body: bytes) -> bytes:
    """What is parsed of a playlist. A recording does not change, so all of it is, if that is possible."""
    is_recording = b"#EXT-X-ENDLIST" in body[-_END_BYTES:]
    return body if is_recording and len(body) <= PARSED_MAX_BYTES else abridge(body)


def init_uris(playlist: Playlist | None) -> tuple[str, ...]:
    """The URIs of the initialization segments that a new viewer of a live playlist needs."""
    if isinstance(playlist, MediaPlaylist) and not playlist.ended:
        return tuple(section.uri for section in playlist.init_sections[-1:] if not section.byte_range)
    return playlist.inits if isinstance(playlist, Mpd) else ()
