"""How many players share one address and User-Agent, if they send no session id.

A player fetches each live segment once, of one variant. So there are as many players as copies of a segment. Copies
also add up over nodes, however a proxy spreads the requests. Players that are far apart in a stream count as one.

A copy is one complete download of a segment. A track is a rendition, and a variant is a track of which a player plays
exactly one at a time. A track is listed if a multivariant playlist or MPD names it.
"""

import math
from collections import defaultdict
from collections.abc import Iterable
from typing import NamedTuple

from msgspec import Struct

from edge.state.viewers.usage import OTHER

# So many segments must have the copies. One player repeats up to three after an error, a change of bitrate or a reload.
SEGMENTS_MIN = 4
_SEGMENTS_KEPT = 7  # not all players have fetched the newest ones yet
_TRACKS_MAX = 64
_COUNT_EVERY_S = 0.5
_NUMBERS = 9973  # nodes compare remainders, which are shorter; a prime, since numbers may be round times


class Track(NamedTuple):
    """A rendition, or the other objects of a stream."""

    stream: str = OTHER
    is_listed: bool = False  # by a multivariant playlist or MPD; else it may be only the audio of a stream
    is_variant: bool = False  # a player takes exactly one of these at a time
    ident: int = 0  # equal on all nodes
    segment_s: float = 0.0  # 0: it has no live segments


class StreamObject(NamedTuple):
    """Where an object belongs."""

    track: Track = Track()
    number: int = 0  # of a live segment; equal in all variants, if they are aligned
    every_s: float = 0.0  # how often a live player requests such an object; 0: unknown


UNKNOWN_OBJECT = StreamObject()
TrackCopies = tuple[Track, dict[int, int]]  # with the copies by number


class _Segment(Struct, gc=False):
    copies: int
    until: float


class SegmentCopies:
    """The live segments that one client has fetched lately."""

    __slots__ = ("_counted_at", "_may_be_shared", "_tracks", "_variant")

    def __init__(self) -> None:
        self._tracks: dict[Track, dict[int, _Segment]] = {}  # track → segment number → its copies
        self._variant: Track | None = None  # of the last segment that belonged to a variant
        self._may_be_shared = False  # there is a sign of several players, so counting is worthwhile
        self._counted_at = -math.inf

    def add(self, segment: StreamObject, now: float) -> None:
        """Count a copy of a segment. A second copy, or a change of variant, is a sign of several players.

        Segments of more than `_TRACKS_MAX` tracks are ignored.
        """
        track, number, _ = segment
        if (segments := self._tracks.get(track)) is None:
            self._expire(now)
            if len(self._tracks) >= _TRACKS_MAX:
                return
            segments = self._tracks[track] = {}
        if track.is_variant and track != self._variant:
            self._may_be_shared |= self._variant is not None
            self._variant = track
        if (known := segments.get(number)) and now < known.until:
            known.copies += 1
            self._may_be_shared = True
            return
        segments[number] = _Segment(1, now + _SEGMENTS_KEPT * track.segment_s)
        if len(segments) > _SEGMENTS_KEPT:
            # Drop an expired segment, or else the lowest number, so that rewinds do not evict the newest segments.
            oldest = next(iter(segments))
            del segments[oldest if segments[oldest].until <= now else min(segments)]

    def recount(self, now: float) -> dict[str, int] | None:
        """The result of `count_players`; None if the last count is recent, or nothing hints at several players."""
        if not self._may_be_shared or now < self._counted_at + _COUNT_EVERY_S:
            return None
        players = count_players(self.by_track(now))
        self._counted_at = now
        self._may_be_shared = bool(players)
        return players

    def by_track(self, now: float) -> list[TrackCopies]:
        """The recent copies."""
        self._expire(now)
        return [
            (track, {number % _NUMBERS: segment.copies for number, segment in segments.items()})
            for track, segments in self._tracks.items()
        ]

    def _expire(self, now: float) -> None:
        self._tracks = {
            track: recent
            for track, segments in self._tracks.items()
            if (recent := {number: segment for number, segment in segments.items() if now < segment.until})
        }


def count_players(tracks: list[TrackCopies]) -> dict[str, int]:
    """The players of one client by stream, from its copies at any nodes; empty unless there are several."""
    listed = dict[str, int]()
    unlisted = dict[str, int]()
    for track, copies in _merge_variants(tracks):
        if len(copies) >= SEGMENTS_MIN:
            # The most copies that `SEGMENTS_MIN` segments reach: 3, 2, 2, 2 and 1 copies show two players.
            count = sorted(copies.values())[-SEGMENTS_MIN]
            found = listed if track.is_listed else unlisted
            found[track.stream] = max(found.get(track.stream, 0), count)
    # Unlisted tracks may be the audio and the video of the same players, so they are not added.
    choices = (listed, *({stream: count} for stream, count in unlisted.items()))
    players = max(choices, key=lambda choice: sum(choice.values()))
    return players if sum(players.values()) > 1 else {}


def _merge_variants(tracks: list[TrackCopies]) -> Iterable[TrackCopies]:
    """Add up the copies of each track over all nodes. All variants of a stream become one track.

    A node without the multivariant playlist does not know that a track is a variant, so the best informed one counts.
    """
    by_knowledge = sorted(
        (track for track, _ in tracks), key=lambda track: track.is_listed + track.is_variant
    )
    best_known = {track.ident: track for track in by_knowledge}
    merged = defaultdict[Track, dict[int, int]](dict)
    for track, copies in tracks:
        known = best_known[track.ident]
        sums = merged[Track(known.stream, is_listed=True) if known.is_variant else known]
        for number, count in copies.items():
            sums[number] = sums.get(number, 0) + count
    return merged.items()
