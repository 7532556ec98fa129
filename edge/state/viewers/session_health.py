"""Whether one session plays, judged from its requests: a model of the player's buffer, and the goodput.

Each segment adds its duration to the buffer of its track, and time drains it. A segment that finds it empty has caused
a stall. A viewer who has left looks like one who waits for a slow segment, so a stall counts only once a further
request proves it. The session is then late for as long as it has stalled. So the share of late sessions is that of
stalled time, a few seconds later. Times are monotonic seconds.

A track is one rendition of a stream. The goodput is the rate at which a session receives media.
"""

import math
from collections import deque
from dataclasses import dataclass, field
from enum import Enum
from typing import NamedTuple

BUFFER_SEGMENTS = 3  # players begin so far behind the live edge (RFC 8216 §6.3.3)
# Durations are means, so their errors would add up. A buffer below its usual size therefore gets a little more than a
# segment, and a larger one less.
_CREDIT_BELOW = 1.05
_CREDIT_ABOVE = 0.8
_CREDIT_REPORTED = 1.15  # on top of a buffer that the player reports, which is rounded
_BUFFER_MAX_S = 60.0
_START_SEGMENTS = 1.5  # the first one may take so long, since it may be paced or still be encoded
_SKIPPED_MAX = 32  # segments that a session may have got from other nodes; after more, its track begins anew
_PAUSE_S = 30.0  # a segment that is later than this ends a pause, not a stall
_STALL_MAX_S = 120.0  # a player that still only reloads its playlist is a forgotten tab
_REMEMBERED_S = 10.0  # a failure counts for this long, and so does a recovery from a stall
_TRACKS_MAX = 4
_VARIANTS = "variants"  # the name of their buffer
_SLOW_SHARE = 0.4  # of the usual rate; one step down a usual ladder stays above it
_USUAL_TAU_S = 600.0
_RESPONSES_MAX = 128  # enough for the parts of a low-latency stream
_RECENT_MAX = 4  # segments, of video, audio and subtitles
_KBIT_PER_BYTE = 0.008


class State(Enum):
    """How a session is."""

    WELL = "well"
    RECOVERED = "recovered"  # it plays, but was late a moment ago
    ENDED = "ended"  # its stream has ended, so it will leave
    LATE = "late"
    STUCK = "stuck"
    FAILED = "failed"


TROUBLE = (State.LATE, State.STUCK, State.FAILED)  # the viewer is likely to see no picture


class Segment(NamedTuple):
    """A segment of a live stream."""

    track: str  # the same for all segments of a rendition
    duration_s: float
    number: int | None = None  # None: it may be only a part of a segment
    step: int = 1  # from its number to the next one, which is large if numbers are times
    is_variant: bool = False  # see `Track`

    @property
    def buffer(self) -> str:
        """The buffer that it fills. Variants share one, and so do all tracks without numbers."""
        return "" if self.number is None else _VARIANTS if self.is_variant else self.track


@dataclass(slots=True)
class _Track:
    number: int | None
    empty_at: float


@dataclass(slots=True, eq=False)
class SessionHealth:
    """The buffers of one session."""

    playlist: str = ""  # the path of the last one that it has requested
    track: str = ""  # of the last live segment that it has got
    _tracks: dict[str, _Track] = field(default_factory=dict)  # by `Segment.buffer`
    _latest: _Track | None = None  # that has got the last segment
    _failed_track: _Track | None = None
    _failed_at: float = -math.inf
    _late_until: float = -math.inf
    _stalled_until: float = -math.inf  # the end of the stalls that have been counted
    _is_starved: bool = False  # its last segment was late, or has failed

    @property
    def _video(self) -> _Track | None:
        return self._tracks.get(_VARIANTS, self._latest)

    def is_empty(self, segment: Segment | None, now: float) -> bool:
        """Whether the buffer for a segment has run out; without one, that for video."""
        track = self._tracks.get(segment.buffer) if segment else self._video
        return track is not None and now > track.empty_at

    def on_segment(
        self,
        segment: Segment | None,
        now: float,
        *,
        took_s: float = 0.0,
        buffer_s: float = 0.0,
        has_stalled: bool = False,
    ) -> None:
        """Record that a segment was sent, and whether it came late. `segment` is None if it is not live.

        `took_s` is how long the request has waited at this node. `buffer_s` and `has_stalled` are what the player
        itself reports with CMCD.
        """
        if self._failed_track is None:  # a failure before the first live segment ends with any segment
            self._failed_at = -math.inf
        late_s = self._add(segment, now, took_s, buffer_s) if segment else 0.0
        if has_stalled:
            # The player does not say how long it has stalled, so assume half a segment, or 1 s.
            late_s = max(late_s, segment.duration_s / 2 if segment else 1.0)
        self._is_starved = late_s > 0
        self._count_stall(late_s, now)

    def on_playlist(self, now: float, *, has_stalled: bool = False) -> None:
        """A playlist was requested. Players go on with that while they stall, but also while their viewer pauses.

        So it proves a stall only after a late segment, or if the player says so with CMCD.
        """
        track = self._video
        if track and (has_stalled or self._is_starved) and now < track.empty_at + _STALL_MAX_S:
            self._count_stall(now - track.empty_at, now)

    def on_failure(self, segment: Segment | None, now: float) -> None:
        """A request has failed: for a live segment, or for something else."""
        self._failed_at = now
        self._is_starved = True
        self._failed_track = self._tracks.get(segment.buffer, self._video) if segment else self._video

    def state(self, now: float, *, is_stream_stuck: bool) -> State:
        """How it is. A session that only requests no segments is well: its viewer may have paused."""
        if is_stream_stuck and _is_empty(self._latest, now):
            return State.STUCK
        if now < self._failed_at + _REMEMBERED_S and _is_empty(self._failed_track, now):
            return State.FAILED
        if now < self._late_until:
            return State.LATE
        return State.RECOVERED if now < self._late_until + _REMEMBERED_S else State.WELL

    def _count_stall(self, stalled_s: float, now: float) -> None:
        """Count a stall that lasts until now, as far as other requests have not proved it already."""
        if (new_s := min(stalled_s, now - self._stalled_until)) > 0:
            self._late_until = min(max(self._late_until, now) + new_s, now + _PAUSE_S)
            self._stalled_until = now

    def _add(self, segment: Segment, now: float, took_s: float, buffer_s: float) -> float:
        """Add a segment to the buffer of its track. Return by how many seconds it was late; at most 0 if it was not."""
        track = self._tracks.get(segment.buffer)
        duration_s = segment.duration_s
        self.track = segment.track
        usual_s = BUFFER_SEGMENTS * duration_s
        advance = 1  # segments since the last one
        if track and track.number is not None and segment.number is not None:
            advance = round((segment.number - track.number) / segment.step)
        if track and not advance:  # the same segment again
            return 0.0
        # Skipped segments have come from other nodes, and have filled the buffer too.
        late_s = now - track.empty_at - (advance - 1) * duration_s if track else 0.0
        if track is None or not 0 < advance <= _SKIPPED_MAX or late_s > _PAUSE_S:  # a start, seek or pause
            has_no_picture = not buffer_s and _is_empty(track if segment.is_variant else self._latest, now)
            self._begin(segment.buffer, _Track(segment.number, now + usual_s))
            return took_s - _START_SEGMENTS * duration_s if has_no_picture else 0.0
        # A player that reports a good buffer is believed.
        if buffer_s >= (BUFFER_SEGMENTS - 1) * duration_s:
            late_s = min(late_s, -buffer_s + duration_s)  # the download has taken some of it
        # The buffer now has what was left of it, and about one more segment (see `_CREDIT_BELOW`).
        left_s = max(0.0, -late_s)
        left_s += duration_s * (_CREDIT_BELOW if left_s + duration_s < usual_s else _CREDIT_ABOVE)
        # A small reported buffer is believed too. With low latency, a segment plays while it arrives, so a request
        # drains the buffer only as far as it takes longer than its segment.
        if buffer_s:
            drained_s = max(0.0, took_s - duration_s)
            left_s = min(left_s, max(0.0, buffer_s - drained_s) + _CREDIT_REPORTED * duration_s)
        track.empty_at = now + min(left_s, usual_s if segment.number is None else _BUFFER_MAX_S)
        track.number = segment.number
        self._latest = track
        return late_s

    def _begin(self, name: str, track: _Track) -> None:
        """Follow a track from now on, in place of the one that ran empty first if there are too many."""
        if name not in self._tracks and len(self._tracks) == _TRACKS_MAX:
            del self._tracks[min(self._tracks, key=lambda track_name: self._tracks[track_name].empty_at)]
        self._tracks[name] = self._latest = track
        self._failed_at = -math.inf  # the player has changed to another bitrate


def _is_empty(track: _Track | None, now: float) -> bool:
    return track is None or now > track.empty_at


@dataclass(slots=True, eq=False)
class Goodput:
    """The rate at which one session receives live media. It falls when the player stalls or takes a lower rendition.

    Unlike the kernel's figures, it is also known behind a proxy. It is measured over `BUFFER_SEGMENTS` segment
    durations that end at the latest request, so a viewer who leaves does not look slow.
    """

    network: str  # see `client_network`
    requested_at: float  # the caller sets it at each request
    # The time and the bytes of each response
    _sent: deque[tuple[float, int]] = field(default_factory=lambda: deque(maxlen=_RESPONSES_MAX))
    _recent: deque[Segment] = field(default_factory=lambda: deque(maxlen=_RECENT_MAX))
    _began_at: float = 0.0  # of the first live segment
    _returned_at: float = -math.inf  # from another node
    _usual_kbps: float = 0.0
    _usual_at: float = -math.inf

    def on_segment(self, segment: Segment | None, size_bytes: int, now: float) -> None:
        """A segment was sent; None if it is not live."""
        if not self._recent:
            self._began_at = now
        if segment:
            if self._was_elsewhere(segment):
                self._returned_at = now
            self._recent.append(segment)
        self._sent.append((now, size_bytes))

    def measure(self, now: float) -> float | None:
        """The goodput in kbit/s; None if the session is new, silent or not live.

        It also updates the usual rate, with which `is_slow` compares. Call it about once a second.
        """
        if not self._recent:
            return None
        segment = self._recent[-1]
        window_s = BUFFER_SEGMENTS * segment.duration_s
        since = self.requested_at - window_s
        is_new = since < self._began_at
        is_silent = now > self.requested_at + window_s
        if is_new or is_silent:
            return None
        kbits = [_KBIT_PER_BYTE * size_bytes for at, size_bytes in self._sent if at > since]
        kbps = sum(kbits) / window_s
        # A player that fills its buffer receives more than it plays, which must not become its usual rate.
        # Unless segments come in parts, the largest response is one whole segment, and shows what it plays.
        played_kbps = kbps
        if segment.number is not None:
            played_kbps = min(kbps, max(kbits, default=0) / segment.duration_s)
        # The usual rate is the highest so far, which fades to 37% in `_USUAL_TAU_S`.
        faded_kbps = self._usual_kbps * math.exp((self._usual_at - now) / _USUAL_TAU_S)
        self._usual_kbps = max(played_kbps, faded_kbps)
        self._usual_at = now
        return kbps

    def is_slow(self, kbps: float) -> bool:
        """Whether a result of `measure` is far below what this session has had, unless another node has served it."""
        is_whole = self.requested_at >= self._returned_at + BUFFER_SEGMENTS * self._recent[-1].duration_s
        return is_whole and kbps < _SLOW_SHARE * self._usual_kbps

    def _was_elsewhere(self, segment: Segment) -> bool:
        """Whether it has left out most segments of a window, as when a load balancer has moved it for a while."""
        last = next((known.number for known in reversed(self._recent) if known.track == segment.track), None)
        return last is not None and (segment.number or 0) - last >= BUFFER_SEGMENTS * segment.step
