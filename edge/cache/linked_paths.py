"""The objects that a player requests after a playlist, until it has its first picture."""

from enum import Enum

from edge.http.keys import BadTargetError, linked_target, normal_target
from edge.playlists.dash import Mpd
from edge.playlists.hls import RENDITION, VARIANT, MediaPlaylist, MultivariantPlaylist, Segment
from edge.playlists.mpd_timeline import START_SEGMENTS, start_uris
from edge.playlists.multivariant import family_of
from edge.playlists.parse import Playlist

LINKED_MAX = 64  # paths of one playlist
_ROUNDING = 0.1  # of a segment; players skip so short a rest


class Renditions(Enum):
    """Which renditions of a stream are fetched."""

    ALL = "all"
    LOWEST = "the lowest video, and its default audio"
    FIRST = "the same, and the first variant of an HLS playlist, with which many players begin"


def linked_paths(
    key: str, playlist: Playlist | None, body: bytes, renditions: Renditions, now: float
) -> list[str]:
    """Cache keys of the objects on the same server that a player requests first, at most `LINKED_MAX`.

    For a multivariant playlist these are media playlists. For a media playlist or an MPD they are the initialization
    segments, and the last segments if it is live, or else the first.

    Args:
        key: cache key of the playlist.
        playlist: the parsed body.
        body: of the response.
        renditions: which ones.
        now: Unix time, for a live MPD without a timeline.
    """
    match playlist:
        case MultivariantPlaylist():
            uris = _playlist_uris(playlist, renditions)
        case MediaPlaylist():
            uris = _media_uris(playlist, renditions)
        case Mpd(is_patch=False):
            uris = start_uris(playlist, body, now, only_lowest=renditions is not Renditions.ALL)
        case _:
            return []
    if "?" in key and renditions is not Renditions.ALL and not isinstance(playlist, MediaPlaylist):
        # Players may repeat that query. A refusal of the origin would look like a stream that is gone.
        uris = [uri for uri in uris if "?" in uri]
    paths = dict.fromkeys(_linked_key(key, uri) for uri in dict.fromkeys(uris) if uri and "{$" not in uri)
    return [path for path in paths if path][:LINKED_MAX]


def _playlist_uris(playlist: MultivariantPlaylist, renditions: Renditions) -> list[str]:
    variants = [stream for stream in playlist.streams if stream.tag == VARIANT]
    others = [stream for stream in playlist.streams if stream.tag == RENDITION]
    if renditions is Renditions.ALL or not variants:
        return [stream.uri for stream in variants + others]
    first = next((variant for variant in variants if family_of(variant).video), variants[0])
    alike = [variant for variant in variants if family_of(variant) == family_of(first)]
    lowest = min(alike, key=lambda variant: variant.attributes.number("BANDWIDTH"))
    audio = [stream for stream in others if stream.attributes.text("TYPE") == "AUDIO"]
    audio.sort(key=lambda stream: stream.attributes.text("DEFAULT") != "YES")
    uris = []
    for variant in (lowest, first) if renditions is Renditions.FIRST else (lowest,):
        group = variant.attributes.text("AUDIO")
        uris.append(variant.uri)
        uris.append(next((stream.uri for stream in audio if stream.attributes.text("GROUP-ID") == group), ""))
    return uris


def _media_uris(playlist: MediaPlaylist, renditions: Renditions) -> list[str]:
    segments = [segment for segment in _start_segments(playlist) if not segment.is_gap]
    if renditions is Renditions.ALL:
        return [media.uri for media in playlist.init_sections + tuple(segments)]
    inits = playlist.init_sections[:1] if playlist.ended else playlist.init_sections[-1:]
    if playlist.parts or playlist.preload_hints:  # players begin with parts
        segments = []
    return [media.uri for media in inits + tuple(segments) if not media.byte_range]


def _start_segments(playlist: MediaPlaylist) -> tuple[Segment, ...]:
    """A player starts three target durations before the live edge (RFC 8216 §6.3.3)."""
    segments = playlist.segments
    if playlist.ended:
        return segments[:START_SEGMENTS]
    behind_s = (START_SEGMENTS - _ROUNDING) * playlist.target_duration_s
    count = START_SEGMENTS
    while count < 2 * START_SEGMENTS and sum(segment.duration_s for segment in segments[-count:]) < behind_s:
        count += 1
    return segments[-count:]


def _linked_key(key: str, uri: str) -> str:
    """The cache key that a URI in a playlist leads to; empty if it is invalid or on another server."""
    try:
        return normal_target(linked_target(key, uri))
    except BadTargetError:
        return ""
