"""Plays a stream: its playlists, a segment of each rendition, each pathway, and the next segment of a live stream."""

import asyncio
import time
from dataclasses import dataclass, replace

from edge.doctor import caching, clocks, refusals, sessions, steering
from edge.doctor.dash import FetchedMpd
from edge.doctor.hls import Playlist
from edge.doctor.nodes import Nodes
from edge.doctor.report import duration
from edge.doctor.stream import TRACKS_MAX, Media, SteeringTag, TrackPlaylist
from edge.doctor.transport import BODY_MAX_BYTES, Reply
from edge.doctor.urls import file_of, shown
from edge.doctor.viewer import Viewer
from edge.player.stream import PlaybackError
from edge.playlists.parse import PLAYLISTS, Format, format_of

STALL_SEGMENTS = 3  # a live playlist that stays the same for this long has stopped
WAIT_MAX_S = 30.0
_SEGMENT_MIN_S = 1.0


@dataclass(slots=True)
class _Opened:
    """A stream whose playlists were loaded."""

    tracks: list[TrackPlaylist]
    playlist: Reply  # of the first track
    steering: SteeringTag | None = None
    parent: Playlist | None = None


class PlaybackCheck:
    """Plays the stream at `viewer.entry`."""

    def __init__(self, viewer: Viewer, nodes: Nodes) -> None:
        self._viewer = viewer
        self._nodes = nodes
        self._report = viewer.report
        self._ahead_s = 0.0  # of the node's clock, which players of DASH would learn from UTCTiming
        self._session: sessions.Session | None = None

    async def play(self, other: Viewer) -> None:
        """Play it, and check that `other` gets the same segment from the cache."""
        if (entry := await self._get(Media(self._viewer.entry))) is None:
            return
        if node := await self._nodes.behind(entry.url):
            self._ahead_s = node.ahead_s
        self._session = await sessions.find_session(other, entry)
        self._report.hide(self._session.ids if self._session else ())
        if (opened := await self._open(entry, TRACKS_MAX)) is None:
            if self._session:
                await sessions.check_session(other, self._session, None, None)
            return
        track = opened.tracks[0]
        segments = []
        for listed_track in opened.tracks:
            if listed_track.init:
                await self._get(listed_track.init)
            segments.append(await self._get_segment(listed_track))
        played = track.first_played
        is_cached = await self._check_cache(opened.playlist, segments[0], played.byte_range)
        if opened.steering:
            objects = await steering.steered_objects(self._viewer, opened.steering)
            await asyncio.gather(*(self._get(media, steering.SOURCE) for media in objects))
        has_played = all(segments) and (not track.is_live or await self._follow(track, opened.parent))
        if segments[0] and is_cached:
            again = await PlaybackCheck(other, self._nodes).find_again(played, self._ahead_s)
            await caching.check_other_viewer(other, segments[0], played, again or played)
        if has_played:
            form = "DASH" if format_of(entry.body) is Format.MPD else "HLS"
            kind = f"{'live' if track.is_live else 'recorded'} {form}"
            count = len(opened.tracks)
            steered = ", with content steering" if opened.steering else ""
            self._report.add(
                "ok", "playback", f"Played {count} rendition{'s' * (count > 1)} of {kind}{steered}."
            )

    async def find_again(self, segment: Media, ahead_s: float) -> Media | None:
        """Open the stream, and find the segment with the same name in its first track."""
        self._ahead_s = ahead_s
        entry = await self._get(Media(self._viewer.entry))
        opened = entry and await self._open(entry, 1)
        listed = opened.tracks[0].segments if opened else []
        same = [
            media
            for media in listed
            if (file_of(media.url), media.byte_range) == (file_of(segment.url), segment.byte_range)
        ]
        return same[0] if len(same) == 1 else None  # of several, the query is what names the segment

    async def _check_cache(self, playlist: Reply, segment: Reply | None, byte_range: str) -> bool:
        """Return whether the segment is cached. If sessions prevent that, advice about headers would mislead."""
        if self._session and await sessions.check_session(self._viewer, self._session, playlist, segment):
            return False
        await caching.check_repeats(self._viewer, playlist, is_playlist=True)
        return segment is not None and await caching.check_repeats(
            self._viewer, segment, byte_range, is_playlist=False
        )

    async def _get(self, media: Media, source: str = "a playlist") -> Reply | None:
        """A successful response; else the report says why there is none."""
        if (reply := await self._viewer.get(media.url, media.byte_range, source)) is None:
            return None
        if reply.status not in (200, 206):
            node = await self._nodes.behind(reply.url)
            refusals.explain(self._report, reply, self._viewer.headers, node, has_session=bool(self._session))
            return None
        refusals.check_stale(self._report, reply)
        return reply

    async def _get_segment(self, track: TrackPlaylist) -> Reply | None:
        reply = await self._get(track.first_played)
        if reply is None and track.is_by_clock:
            text = "Players compute the segments of this MPD from the time, so a wrong clock of the encoder gives 404."
            self._report.add("note", "clocks", text)
        return reply

    async def _open(self, entry: Reply, tracks_max: int) -> _Opened | None:
        """Load the playlists below the first one."""
        try:
            if format_of(entry.body) is not Format.MULTIVARIANT:
                tracks = self._tracks(entry, None)
                is_dash = format_of(entry.body) is Format.MPD
                return (
                    _Opened(tracks, entry, self._mpd(entry).steering() if is_dash else None)
                    if tracks
                    else None
                )
            parent = Playlist(entry.url, entry.body)
            urls = parent.renditions()[:tracks_max]
            steered = parent.steering()
        except PlaybackError, ValueError:
            self._unreadable(entry, "is malformed")
            return None
        replies = await asyncio.gather(*(self._get(Media(url)) for url in urls))
        loaded = [(reply, track) for reply in replies if reply for track in self._tracks(reply, parent)[:1]]
        return _Opened([track for _, track in loaded], loaded[0][0], steered, parent) if loaded else None

    def _mpd(self, reply: Reply) -> FetchedMpd:
        return FetchedMpd(reply.url, reply.body, time.time() + self._ahead_s)

    def _tracks(self, reply: Reply, parent: Playlist | None) -> list[TrackPlaylist]:
        """The tracks with segments in a media playlist or an MPD; if there are none, the report says why."""
        form = format_of(reply.body)
        if form not in PLAYLISTS or form is Format.MULTIVARIANT:
            return self._unreadable(reply, "is not an HLS playlist with segments, nor an MPD")
        if len(reply.body) >= BODY_MAX_BYTES:
            return self._unreadable(reply, f"is too long to be checked (over {BODY_MAX_BYTES >> 20} MiB)")
        try:
            tracks = (
                self._mpd(reply).tracks()
                if form is Format.MPD
                else [Playlist(reply.url, reply.body, parent).track()]
            )
        except PlaybackError, ValueError:
            return self._unreadable(reply, "is malformed")
        return [track for track in tracks if track.segments] or self._unreadable(reply, "has no segment yet")

    def _unreadable(self, reply: Reply, fault: str) -> list[TrackPlaylist]:
        remedy = "Give the URL that players get, and check what the origin sends for it."
        self._report.add("problem", "playback", f"{shown(reply.url)} {fault}.", remedy, cause=fault)
        return []

    async def _follow(self, track: TrackPlaylist, parent: Playlist | None) -> bool:
        """Reload a live playlist until it has a new segment; return whether that was played."""
        segment_s = max(_SEGMENT_MIN_S, track.segment_s)
        stall_s = STALL_SEGMENTS * segment_s + 2
        started = time.monotonic()
        while time.monotonic() - started < min(stall_s, WAIT_MAX_S):
            await asyncio.sleep(min(segment_s / 2, 2))
            reply = await self._get(Media(track.url))
            if not (tracks := self._tracks(reply, parent) if reply else []):
                return False
            if tracks[0].position != track.position or not tracks[0].is_live:
                if tracks[0].is_live:
                    clocks.check_dates(self._report, tracks[0], time.time() + self._ahead_s)
                return await self._get_segment(replace(tracks[0], is_live=True)) is not None
        if stall_s > WAIT_MAX_S:
            self._report.add("note", "playback", "The segments are too long to wait for the next one.")
            return True
        self._report.add(
            "problem",
            "playback",
            f"The live playlist {shown(track.url)} has got no new segment in {duration(stall_s)}.",
            "Check that the encoder runs, and that no other cache on the way keeps playlists.",
        )
        return False
