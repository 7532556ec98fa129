"""Playlists of any kind, parsed once when they are stored. Lifetimes, live windows and prefetching read the result."""

import re
from enum import Enum

from msgspec.structs import replace

from edge.playlists.dash import Mpd, parse_mpd
from edge.playlists.dates import end_of_segments
from edge.playlists.hls import (
    MediaPlaylist,
    MultivariantPlaylist,
    extend_media,
    has_variants,
    parse_media,
    parse_multivariant,
)
from edge.playlists.mpd_timeline import with_timeline

_HEAD_MAX_BYTES = 8192
_COMPARED_BYTES = 256
_START = re.compile(rb"(?:\xef\xbb\xbf)?\s{0,64}(#EXTM3U|WEBVTT|[<{])")
_XML_ROOT = re.compile(rb"<(?:[\w.-]{1,32}:)?(MPD|Patch)[\s/>]")
_JSON_KEY = re.compile(rb'"(?:ASSETS|PATHWAY-PRIORITY)"')
# The end of a cue's times, and its text if that is only the URI of a picture.
PICTURE_CUE = re.compile(
    rb"(-->[^\r\n]{1,200}+(?:\r\n?|\n)[ \t]*+)"
    rb"([^\s?#<]++(?:(?<=\.(?i:jpg|png|gif))|(?<=\.(?i:jpeg|webp|avif))|(?=\S*#xywh=))\S*+)(?=[ \t]*+(?:[\r\n]|\Z))"
)
PLAYLIST_MAX_BYTES = 1024 * 1024  # a longer one is not parsed: it would block the event loop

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


def parse_playlist(body: bytes, before_body: bytes = b"", before: Playlist | None = None) -> Playlist | None:
    """The playlist in `body`; None if it is not a playlist or longer than `PLAYLIST_MAX_BYTES`.

    Args:
        body: of the response.
        before_body: body of the previous version. If `body` only adds lines to it, or also removes the first segments,
            only these are parsed.
        before: the previous version.
    """
    if len(body) > PLAYLIST_MAX_BYTES:
        return None
    if format_of(body) not in HLS:
        mpd = parse_mpd(body)
        return with_timeline(mpd, body) if mpd and mpd.live and not mpd.is_patch else mpd
    if has_variants(body):
        return parse_multivariant(body.decode("utf-8-sig", "replace"))
    return replace(_parse_media(body, before_body, before), ends_at=end_of_segments(body))


def init_uris(playlist: Playlist | None) -> tuple[str, ...]:
    """The URIs of the initialization segments that a new viewer of a live playlist needs."""
    if isinstance(playlist, MediaPlaylist) and not playlist.ended:
        return tuple(one.uri for one in playlist.init_sections[-1:] if not one.byte_range)
    return playlist.inits if isinstance(playlist, Mpd) else ()


def _parse_media(body: bytes, before_body: bytes, before: Playlist | None) -> MediaPlaylist:
    if isinstance(before, MediaPlaylist) and _ends_with_segment(before_body):
        if body.startswith(before_body):
            return extend_media(before, body[len(before_body) :].decode("utf-8-sig", "replace"))
        if moved := _move_window(body, before_body, before):
            return moved
    return parse_media(body.decode("utf-8-sig", "replace"))


def _move_window(body: bytes, before_body: bytes, before: MediaPlaylist) -> MediaPlaylist | None:
    """The playlist if its first segments were removed and others added. Only these and the header are parsed.

    Returns:
        None if more has changed.
    """
    first_end = _end_of_first_segment(body)
    kept_at = before_body.find(body[first_end : first_end + _COMPARED_BYTES])
    kept = before_body[kept_at:]
    if first_end < 0 or kept_at < 0 or not body.startswith(kept, first_end):
        return None
    removed = before_body[:kept_at]
    if not _ends_with_segment(removed):
        return None
    old_start = parse_media(removed.decode("utf-8-sig", "replace"))
    new_start = parse_media(body[:first_end].decode("utf-8-sig", "replace"))
    lists = {
        name: getattr(new_start, name) + getattr(before, name)[len(getattr(old_start, name)) :]
        for name in ("segments", "init_sections", "keys", "preload_hints")
    }
    return extend_media(
        replace(new_start, **lists), body[first_end + len(kept) :].decode("utf-8-sig", "replace")
    )


def _end_of_first_segment(body: bytes) -> int:
    """The offset after the first line that is a URI; -1 if there is none near the beginning."""
    offset = 0
    for line in body[:_HEAD_MAX_BYTES].splitlines(keepends=True):
        offset += len(line)
        if line.strip() and not line.lstrip().startswith(b"#"):
            return offset if line.endswith(b"\n") else -1
    return -1


def _ends_with_segment(body: bytes) -> bool:
    """Whether the last line is a whole URI, so that no tag before the end concerns lines after it."""
    last_line = body[body.rfind(b"\n", 0, -1) + 1 :]
    return body.endswith(b"\n") and bool(last_line.strip()) and not last_line.lstrip().startswith(b"#")
