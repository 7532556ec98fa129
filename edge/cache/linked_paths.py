"""The objects that a player requests after a playlist."""

from edge.http.keys import BadTargetError, linked_target, normal_target
from edge.playlists.hls import RENDITION, VARIANT, MediaPlaylist, MultivariantPlaylist
from edge.playlists.parse import Playlist, parse_playlist

LINKED_MAX = 32  # paths of one playlist
_FIRST_SEGMENTS = 3  # a player starts this many segments before the live edge (RFC 8216 §6.3.3)


def linked_paths(key: str, playlist: Playlist | bytes | None) -> list[str]:
    """Cache keys of the objects on the same server that a player requests first, at most `LINKED_MAX`.

    For a multivariant playlist these are the playlists of its variants and renditions. For a media playlist they are
    the initialization sections, and the last segments if it is live, or the first if it has ended. An MPD has none.

    Args:
        key: cache key of the playlist.
        playlist: parsed, or as the body of a response.
    """
    if isinstance(playlist, bytes):
        playlist = parse_playlist(playlist)
    if isinstance(playlist, MultivariantPlaylist):
        variants = [stream.uri for stream in playlist.streams if stream.tag == VARIANT]
        uris = variants + [stream.uri for stream in playlist.streams if stream.tag == RENDITION]
    elif isinstance(playlist, MediaPlaylist):
        segments = playlist.segments
        first = segments[:_FIRST_SEGMENTS] if playlist.ended else segments[-_FIRST_SEGMENTS:]
        uris = [section.uri for section in playlist.init_sections] + [segment.uri for segment in first]
    else:
        return []
    paths = dict.fromkeys(_linked_key(key, uri) for uri in dict.fromkeys(uris) if uri)
    return [path for path in paths if path][:LINKED_MAX]


def _linked_key(key: str, uri: str) -> str:
    """The cache key that a URI in a playlist leads to; empty if it is invalid or on another server."""
    try:
        return normal_target(linked_target(key, uri))
    except BadTargetError:
        return ""
