"""How long a live segment is to take while a bitrate cap applies, so that players choose a lower rendition themselves.

A segment always takes less time than it plays. So a player that stays at a high rendition keeps up with the stream,
but has up to one segment less in its buffer. A rendition that the origin lists a segment late has taken that reserve
already, and is not paced.
"""

import math
from typing import NamedTuple

from edge.cache.segment_names import templates_of
from edge.http.body import Body
from edge.http.fields import parse_http_date
from edge.http.keys import linked_target
from edge.http.response import Pace, StoredResponse
from edge.playlists.dash import Mpd
from edge.playlists.hls import MediaPlaylist
from edge.playlists.representations import LiveMpd, read_live_mpd
from edge.public.overload.ladders import VariantIndex
from edge.state.bounded import BoundedDict

ABOVE_CAP = 1.15  # players stay at a rendition only if the throughput is a little higher
# Shares of the lowest bitrate above the cap
BELOW_NEXT = 0.8  # players leave that rendition at this throughput
# Players of HLS do not rise to it at this one. The higher their estimate stays, the sooner they return after the cap.
_UP_TO_NEXT = 1.0
# The share of its duration that a segment takes at most; players need the rest to buffer it and request the next.
# hls.js stalls at 0.96. dash.js stays at a rendition at 0.9, because an MPD often gives the mean bitrate.
HLS_SHARE = 0.9
DASH_SHARE = 0.95
_PAUSE_S = 0.1  # so that browsers report the head of a segment by itself
# hls.js lowers its estimate of the throughput slowly. But it gives up a rendition at once if little of a segment has
# come after half of its duration. Only some segments have such a pause, so that a slow link can make up for it.
_LONG_PAUSE_SHARE = 0.65
_LONG_PAUSE_EVERY = 6
# Of its duration, from the making of a segment to its listing. Dates have whole seconds, so 1.99 s may look like 1 s.
_LATE_SHARE = 0.5
_SMALL_BYTES = 32 * 1024  # a segment up to this size is not worth a timer
_LATEST = 8  # segments of an HLS playlist
_PLAYLISTS_MAX = 4096
_RELOADED_S = 30.0
_BYTES_PER_KBIT = 125


class _Segment(NamedTuple):
    duration_s: float
    share: float  # the share of its duration that sending it may take at most
    choices_kbps: tuple[int, ...]  # the bitrate of its rendition, then all that its players can change to
    may_pause: bool = False  # whether it gets the long pause if it is above the cap
    # While it is within the cap, it is sent at this share of the lowest bitrate above the cap, or faster.
    next_share: float = BELOW_NEXT
    listed_at: float = math.nan  # `_modified_at` of the first HLS playlist in which it was seen


def paced_kbps(cap_kbps: int, choices_kbps: tuple[int, ...], next_share: float = BELOW_NEXT) -> float | None:
    """The highest throughput at which players stay within a cap; None if they have no choice that exceeds it."""
    allowed_kbps = max(cap_kbps, min(choices_kbps))
    above = [kbps for kbps in choices_kbps if kbps > allowed_kbps]
    return max(ABOVE_CAP * allowed_kbps, next_share * min(above)) if above else None


def _modified_at(stored: StoredResponse) -> float:
    """Its Last-Modified in Unix seconds. Without one NaN, with which no segment counts as late."""
    return date.timestamp() if (date := parse_http_date(stored.last_modified)) else math.nan


class Pacer:
    """Knows the latest segments of live streams with several bitrates. It reads playlists only during a cap."""

    def __init__(self, ladders: VariantIndex) -> None:
        self._ladders = ladders
        # By playlist: when the version was stored that has been read, and whether players reload it.
        self._read = BoundedDict[str, tuple[float, bool]](_PLAYLISTS_MAX)
        self._segments = BoundedDict[str, _Segment](_LATEST * _PLAYLISTS_MAX)  # by target or template

    def learn(self, target: str, stored: StoredResponse) -> bool:
        """Note the segments of a playlist, once for each version; return whether players fetch it again soon."""
        playlist = stored.playlist
        if isinstance(playlist, MediaPlaylist) and (playlist.parts or playlist.preload_hints):
            return not playlist.ended  # low latency leaves no time for pacing
        version_read, is_reloaded = self._read.get(target, (None, False))
        if version_read == stored.stored_at:
            return is_reloaded
        is_reloaded = False
        if isinstance(playlist, MediaPlaylist) and not playlist.ended:
            self._learn_hls(target, playlist, _modified_at(stored))
            is_reloaded = True
        elif isinstance(playlist, Mpd) and playlist.live and isinstance(stored.body, bytes):
            mpd = read_live_mpd(stored.body)
            self._learn_dash(target, mpd)
            is_reloaded = mpd.update_s is not None and mpd.update_s <= _RELOADED_S
        self._read.put(target, (stored.stored_at, is_reloaded))
        return is_reloaded

    def pace(self, target: str, stored: StoredResponse, cap_kbps: int) -> Pace | None:
        """How slowly to send a segment, so that its player measures a throughput that fits the cap.

        None means as fast as possible: the object is no known live segment, was listed late, is small, or its players
        have no rendition above the cap.
        """
        segment = self._segments.get(target) or self._by_template(target)
        if segment is None:
            return None
        listed_after_s = segment.listed_at - _modified_at(stored)
        if listed_after_s >= _LATE_SHARE * segment.duration_s:  # its players have no reserve left
            return None
        own_kbps = segment.choices_kbps[0]
        is_above_cap = own_kbps > max(cap_kbps, min(segment.choices_kbps))  # the lowest is always allowed
        kbps = paced_kbps(cap_kbps, segment.choices_kbps, BELOW_NEXT if is_above_cap else segment.next_share)
        if kbps is None:
            return None
        size_bytes = len(stored.body)
        if isinstance(stored.body, Body) and stored.body.size is None:  # it still arrives, in chunks
            size_bytes = round(own_kbps * _BYTES_PER_KBIT * segment.duration_s)
        if size_bytes <= _SMALL_BYTES:
            return None
        # At that throughput, but never so slowly that the player falls behind the stream.
        duration_s = min(size_bytes / _BYTES_PER_KBIT / kbps, segment.share * segment.duration_s)
        pause_s = _LONG_PAUSE_SHARE * segment.duration_s if is_above_cap and segment.may_pause else _PAUSE_S
        return Pace(size_bytes, duration_s, min(pause_s, duration_s))

    def _learn_hls(self, target: str, playlist: MediaPlaylist, modified_at: float) -> None:
        """Note the latest segments of a media playlist, so that `pace` knows their durations and bitrates.

        Those that come in parts or as byte ranges are left out, and so are not paced.
        """
        if not (choices_kbps := self._ladders.choices_kbps(target)):
            return
        latest = playlist.segments[-_LATEST:]
        next_number, _ = playlist.end
        for number, listed in enumerate(latest, next_number - len(latest)):
            if listed.duration_s and not (listed.byte_range or listed.parts):
                segment_target = linked_target(target, listed.uri)
                known = self._segments.get(segment_target)
                listed_at = known.listed_at if known else modified_at  # the first listing counts
                may_pause = number % _LONG_PAUSE_EVERY == 0
                segment = _Segment(
                    listed.duration_s, HLS_SHARE, choices_kbps, may_pause, _UP_TO_NEXT, listed_at
                )
                self._segments.put(segment_target, segment)

    def _learn_dash(self, target: str, mpd: LiveMpd) -> None:
        """Note the segments of an MPD by their templates. If two periods share one, the shorter duration counts."""
        longest_first = sorted(mpd.representations, key=lambda representation: -representation.segment_s)
        for representation in longest_first:
            share = 0.0 if representation.is_late else DASH_SHARE  # a late one is not slowed down
            segment = _Segment(representation.segment_s, share, representation.choices_kbps)
            self._segments.put(linked_target(target, representation.template), segment)

    def _by_template(self, target: str) -> _Segment | None:
        return next(filter(None, map(self._segments.get, templates_of(target))), None)
