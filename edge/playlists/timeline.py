"""The `Timeline` of a playlist of any kind."""

from edge.decide.origins.timelines import BREAK_MAX_S, SEGMENT_DEFAULT_S, SEGMENT_MIN_S, Timeline
from edge.playlists.dash import Mpd
from edge.playlists.dates import unix_time
from edge.playlists.hls import MediaPlaylist
from edge.playlists.parse import Playlist


def timeline_of(playlist: Playlist | None) -> Timeline:
    """How far a playlist has come. None stands for one that is not parsed."""
    if isinstance(playlist, MediaPlaylist):
        return playlist.timeline
    if not isinstance(playlist, Mpd):
        return Timeline()
    longest_s = max((schedule.segment_s for schedule in playlist.schedules), default=playlist.longest_s)
    segment_s = max(SEGMENT_MIN_S, longest_s or playlist.segment_s or SEGMENT_DEFAULT_S)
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
