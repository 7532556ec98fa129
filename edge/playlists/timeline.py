"""The `Timeline` of a playlist of any kind."""

from edge.decide.timelines import Timeline
from edge.playlists.dash import Mpd
from edge.playlists.hls import MediaPlaylist
from edge.playlists.parse import Playlist

_LAST = 8  # segments
_SEGMENT_MIN_S = 0.5  # so that no origin is checked all the time
_SEGMENT_DEFAULT_S = 2.0
_PART_MIN_S = 0.2


def timeline_of(playlist: Playlist | None) -> Timeline:
    """How far a playlist has come. None stands for one that is not parsed."""
    if isinstance(playlist, MediaPlaylist):
        return _of_media_playlist(playlist)
    if not isinstance(playlist, Mpd):
        return Timeline()
    segment_s = max(_SEGMENT_MIN_S, playlist.longest_s or playlist.segment_s or _SEGMENT_DEFAULT_S)
    return Timeline(
        end=playlist.end_s,
        step=segment_s,
        target_s=max(segment_s, playlist.segment_s or 0.0),
        segment_s=segment_s,
        epoch=playlist.available_from,
        published=playlist.published,
        is_live=playlist.live,
    )


def _of_media_playlist(playlist: MediaPlaylist) -> Timeline:
    last, (number, parts) = playlist.segments[-_LAST:], playlist.end
    longest_s = max((one.duration_s for one in last), default=0.0) or playlist.target_duration_s
    segment_s = max(_SEGMENT_MIN_S, longest_s or _SEGMENT_DEFAULT_S)
    last_parts = (*(last[-1].parts if last else ()), *playlist.parts)
    return Timeline(
        end=number + parts / (parts + 1),
        target_s=max(segment_s, playlist.target_duration_s),
        segment_s=segment_s,
        part_s=max((max(_PART_MIN_S, one.duration_s) for one in last_parts), default=0.0),
        names=tuple(one.uri.partition("?")[0].rpartition("/")[2] for one in last),
        ends_at=playlist.ends_at,
        is_live=not playlist.ended,
        is_empty=not (last or parts or playlist.skipped_segments or playlist.ended),
    )
