"""The objects that a player requests after a playlist, until it has its first picture."""

from edge.http.keys import BadTargetError, has_one_spelling, linked_target, normal_target
from edge.playlists.dash import Mpd
from edge.playlists.hls import RENDITION, VARIANT, MediaPlaylist, MultivariantPlaylist, Segment
from edge.playlists.mpd_timeline import START_SEGMENTS, start_uris
from edge.playlists.multivariant import family_of
from edge.playlists.parse import Playlist

LINKED_MAX = 64  # paths of one playlist
_ROUNDING = 0.1  # of a segment; players skip so short a rest


def linked_paths(
    key: str, playlist: Playlist | None, body: bytes, now: float, *, only_lowest: bool
) -> list[str]:
    """Cache keys of the objects on the same server that a player requests first, at most `LINKED_MAX`.

    For a multivariant playlist these are media playlists. For a media playlist or an MPD they are the initialization
    segments, and the last segments if it is live, or else the first.

    `only_lowest` is for a stream that nobody has announced. It gives only the lowest video and its default audio, and
    only under keys that all players use. `now` is Unix time, for a live MPD without a timeline.
    """
    match playlist:
        case MultivariantPlaylist():
            uris = _lowest_uris(playlist) if only_lowest else _all_uris(playlist)
        case MediaPlaylist():
            uris = _media_uris(playlist, only_lowest=only_lowest)
        case Mpd(is_patch=False):
            uris = start_uris(playlist, body, now, only_lowest=only_lowest)
        case _:
            return []
    if "?" in key and only_lowest and not isinstance(playlist, MediaPlaylist):
        # Players may repeat that query. A refusal of the origin would look like a stream that is gone.
        uris = [uri for uri in uris if "?" in uri]
    paths = dict.fromkeys(_linked_key(key, uri) for uri in dict.fromkeys(uris) if uri and "{$" not in uri)
    return [path for path in paths if path and (has_one_spelling(path) or not only_lowest)][:LINKED_MAX]


def _all_uris(playlist: MultivariantPlaylist) -> list[str]:
    return [stream.uri for tag in (VARIANT, RENDITION) for stream in playlist.streams if stream.tag == tag]


def _lowest_uris(playlist: MultivariantPlaylist) -> list[str]:
    variants = [stream for stream in playlist.streams if stream.tag == VARIANT]
    if not variants:
        return _all_uris(playlist)
    first = next((variant for variant in variants if family_of(variant).video), variants[0])
    alike = [variant for variant in variants if family_of(variant) == family_of(first)]
    lowest = min(alike, key=lambda variant: variant.attributes.number("BANDWIDTH"))
    audio = [
        stream
        for stream in playlist.streams
        if stream.attributes.text("TYPE") == "AUDIO"
        and stream.attributes.text("GROUP-ID") == lowest.attributes.text("AUDIO")
    ]
    audio.sort(key=lambda stream: stream.attributes.text("DEFAULT") != "YES")
    return [stream.uri for stream in (lowest, *audio[:1])]


def _media_uris(playlist: MediaPlaylist, *, only_lowest: bool) -> list[str]:
    segments = [segment for segment in _start_segments(playlist) if not segment.is_gap]
    if not only_lowest:
        return [media.uri for media in playlist.init_sections + tuple(segments)]
    # A player needs the initialization section of the place where it starts:
    # the beginning of a recording, or the end of a live playlist.
    inits = playlist.init_sections[:1] if playlist.ended else playlist.init_sections[-1:]
    if playlist.parts or playlist.preload_hints:  # players begin with parts
        segments = []
    # For a range of bytes, the whole file would be fetched.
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
