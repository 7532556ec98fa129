"""The `Timeline` of a playlist of any kind."""

from itertools import takewhile

from edge.decide.timelines import BREAK_MAX_S, Timeline
from edge.playlists.dash import Mpd
from edge.playlists.dates import unix_time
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
    longest_s = max((schedule.segment_s for schedule in playlist.schedules), default=playlist.longest_s)
    segment_s = max(_SEGMENT_MIN_S, longest_s or playlist.segment_s or _SEGMENT_DEFAULT_S)
    return Timeline(
        end=playlist.end_s,
        step=segment_s,
        target_s=segment_s if playlist.schedules else max(segment_s, playlist.segment_s or 0.0),
        segment_s=segment_s,
        epoch=playlist.available_from,
        published=playlist.published,
        period_s=playlist.period_s,
        lead_s=_lead_s(playlist),
        is_live=playlist.live,
    )


def _lead_s(mpd: Mpd) -> float:
    """How far an MPD lists segments beyond its own date. In its first period, that is rather an error of a clock."""
    if mpd.end_s is None or not mpd.period_s:
        return 0.0
    lead_s = unix_time(mpd.available_from) + mpd.end_s - mpd.published
    return lead_s if 0 < lead_s <= BREAK_MAX_S else 0.0


def _of_media_playlist(playlist: MediaPlaylist) -> Timeline:
    last = playlist.segments[-_LAST:]
    number, parts = playlist.end
    longest_s = max((segment.duration_s for segment in last), default=0.0) or playlist.target_duration_s
    segment_s = max(_SEGMENT_MIN_S, longest_s or _SEGMENT_DEFAULT_S)
    last_parts = (*(last[-1].parts if last else ()), *playlist.parts)
    return Timeline(
        end=number + parts / (parts + 1),
        target_s=max(segment_s, playlist.target_duration_s),
        segment_s=segment_s,
        part_s=max((max(_PART_MIN_S, part.duration_s) for part in last_parts), default=0.0),
        segments=number - playlist.media_sequence,
        names=tuple(
            "" if segment.is_gap else segment.uri.partition("?")[0].rpartition("/")[2] for segment in last
        ),
        gaps=_last_gaps(playlist),
        ends_at=playlist.ends_at,
        is_live=not playlist.ended,
        is_empty=not (last or parts or playlist.skipped_segments or playlist.ended),
    )


def _last_gaps(playlist: MediaPlaylist) -> int:
    if playlist.ended or not all(part.is_gap for part in playlist.parts):
        return 0
    return sum(1 for _ in takewhile(lambda segment: segment.is_gap, reversed(playlist.segments)))
