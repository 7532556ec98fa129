"""What a node has seen of one playlist: at an origin, and in what its viewers get. Times are of a monotonic clock.

A `Timeline` describes the end of one version of the playlist. "Numbers" are its media sequence numbers, or the times
of DASH. Viewers can go on with a version only if its numbers and names continue those that they have.
"""

import math
from dataclasses import dataclass
from typing import NamedTuple

from edge.decide.origins.moves import StreamFault
from edge.decide.origins.timelines import (
    DEAD_TARGETS,
    Timeline,
    Version,
    compare,
    continues,
    extends,
    has_advanced,
)

_DUE = 0.75  # segments, and not a whole one, because another node may have seen the last one earlier
_STUCK_TARGETS = 2.5  # by then an aligned origin would have helped


class Stuck(NamedTuple):
    """A playlist that does not advance for viewers."""

    origin: str
    reason: StreamFault
    since: float


class NewestSegment(NamedTuple):
    """The newest segment that an origin has of an MPD without a timeline."""

    uri: str
    is_on_time: bool  # it is the one that is due by the clock


NO_SEGMENT = NewestSegment("", is_on_time=False)  # the origin has none of those that players request


@dataclass(slots=True)
class SegmentProgress:
    """Whether the encoder of an MPD that lists no segments still writes them. It may lag, as long as it goes on."""

    newest: NewestSegment
    seen_at: float  # when the node last requested segments to find out
    since: float  # when `newest` was first seen
    has_advanced: bool = False  # a newer segment has appeared since the first request

    def on_newest(self, newest: NewestSegment | None, now: float) -> None:
        """Record the newest segment that a request has found. None: no clear result, so that time does not count."""
        if newest is None:
            self.since += now - self.seen_at
        else:
            if newest != NO_SEGMENT and newest.uri != self.newest.uri:
                self.since = now
                self.has_advanced = True
            self.newest = newest
        self.seen_at = now

    def has_stopped(self, segment_s: float, *, must_have_advanced: bool) -> bool:
        """Whether the encoder is behind the clock, and has written nothing for `DEAD_TARGETS` segment durations.

        With `must_have_advanced`, one that is behind also counts as stopped until it has been seen to write a segment.
        """
        if self.newest.is_on_time:
            return False
        if must_have_advanced and not self.has_advanced:
            return True
        return self.seen_at - self.since >= DEAD_TARGETS * segment_s


@dataclass(slots=True)
class Served:
    """The playlist that viewers get."""

    timeline: Timeline | None = None
    origin: str = ""
    advanced_at: float = 0.0
    seen_at: float = 0.0  # of the latest fill
    problem: StreamFault = StreamFault.FROZEN  # why the latest fill had no playlist; `FROZEN` if it had one

    def on_fill(self, problem: StreamFault, at: float) -> None:
        """A fill has ended, with or without a playlist."""
        self.seen_at = max(at, self.seen_at)
        self.problem = problem

    def on_version(self, origin: str, timeline: Timeline, at: float) -> Version:
        """Make a version the one that viewers get, unless it is outdated. Return how it relates to the former one."""
        old = self.timeline
        version = Version.NEWER
        if old:
            version = compare(timeline, old, at - self.advanced_at, is_other_origin=origin != self.origin)
        if version is not Version.OUTDATED:
            if old is None or _has_new_media(timeline, old):
                self.advanced_at = at
            self.timeline = timeline
            self.origin = origin
        return version

    def can_continue(self, origin: str, timeline: Timeline, at: float) -> bool:
        """Whether viewers can go on with a version of an origin. They can if they have none yet."""
        old = self.timeline
        stalled_s = at - self.advanced_at
        if old is None or (origin == self.origin and extends(timeline, old, stalled_s)):
            return True
        return continues(timeline, old, stalled_s)

    @property
    def trouble(self) -> StreamFault | None:
        """What was wrong at the latest fill of a live playlist, if anything."""
        live = self.timeline
        if not (live and live.is_live):
            return None
        if self.problem is not StreamFault.FROZEN:
            return self.problem
        is_late = self.seen_at - self.advanced_at >= live.lead_s + DEAD_TARGETS * live.target_s
        return StreamFault.FROZEN if is_late else None

    @property
    def late_at(self) -> float:
        """From when its next segment or part is late."""
        return self.advanced_at + self.timeline.late_s if self.timeline else math.inf

    def is_due(self, now: float) -> bool:
        """Whether it is live, and should have a new segment by now."""
        live = self.timeline
        if not (live and live.is_live):
            return False
        return now - self.advanced_at >= live.lead_s + _DUE * live.segment_s

    def stuck(self) -> Stuck | None:
        """Why viewers have got nothing new for too long; None if they have, or the playlist is not live."""
        live = self.timeline
        stalled_s = self.seen_at - self.advanced_at
        if not (live and live.is_live) or stalled_s < live.lead_s + _STUCK_TARGETS * live.target_s:
            return None
        return Stuck(self.origin, self.problem, self.advanced_at)


@dataclass(slots=True)
class Sighting:
    """What one origin has shown of the playlist."""

    origin: str
    seen_at: float  # of its latest answer or failure
    good_at: float  # when it last advanced in a way that viewers can follow
    advanced_at: float  # when it last advanced in any way
    timeline: Timeline | None = None  # the newest
    latest: Timeline | None = None  # of the latest answer that had one, which may be outdated
    problem: StreamFault | None = None  # of the latest answer, other than standing still
    proven_at: float = math.inf  # when it was first seen to advance, since it last failed or stood still
    caught_up_checks: int = 0  # answers in a row that did not lag behind what viewers have

    @property
    def is_standing(self) -> bool:
        """Whether its next segment or part was late or blank at its latest answer."""
        timeline = self.timeline or Timeline()
        return timeline.is_blank or self.seen_at - self.advanced_at >= timeline.late_s

    @property
    def is_live(self) -> bool:
        """Whether it may advance, with whatever numbers."""
        if self.timeline is None or self.problem not in (None, StreamFault.RESTARTED):
            return False
        return self.timeline.is_live and not self.is_standing

    @property
    def is_unproven(self) -> bool:
        """Whether it may advance, but has not been seen to."""
        return self.is_live and self.proven_at == math.inf

    @property
    def has_nothing(self) -> bool:
        """Whether its latest answer had no playlist."""
        return self.problem in (StreamFault.GONE, StreamFault.FAILING)

    @property
    def trouble(self) -> StreamFault | None:
        """What is wrong with it, if anything."""
        return self.problem or (StreamFault.FROZEN if self.is_standing else None)

    def on_answer(self, timeline: Timeline, served: Served, unmodified_s: float, *, is_current: bool) -> None:
        """Record the version that the origin had at `seen_at`, and set `problem` by comparing it with `served`.

        `unmodified_s` is its age by its Last-Modified header. `is_current` says that this is the origin in use.
        """
        advanced_before = self.advanced_at
        failure_before = self.problem if self.has_nothing else None
        was_live = any(version and version.is_live for version in (self.timeline, served.timeline))
        is_progress = self._advance(timeline, unmodified_s)
        self.latest = timeline
        if self.is_standing:
            self.proven_at = math.inf
        if not timeline.is_live and (was_live or self.problem is StreamFault.ENDED):
            self.problem = StreamFault.ENDED
        elif served.can_continue(self.origin, timeline, self.seen_at):
            self.problem = None
        else:
            self.problem = StreamFault.RESTARTED
        is_behind = served.timeline is not None and served.timeline.is_after(timeline)
        if is_current and is_behind and not self.problem:
            # Viewers have got newer segments from a backup. The origin has not recovered until it has caught up.
            self.advanced_at = advanced_before
            self.problem = failure_before
        elif is_progress and not self.problem:
            self.good_at = self.advanced_at
        self.caught_up_checks = 0 if is_behind else self.caught_up_checks + 1

    def accept(self) -> None:
        """Accept the origin's numbers although they may be new, because viewers get them from now on."""
        self.good_at = self.advanced_at
        self.problem = None

    def _advance(self, timeline: Timeline, unmodified_s: float) -> bool:
        """Store a version, unless it is outdated. Return whether it is the first one, or counts as progress.

        A playlist that is not live is not expected to grow. So each answer with one counts as progress, or the origin
        would seem frozen.
        """
        old = self.timeline
        now = self.seen_at
        if old and compare(timeline, old, now - self.advanced_at) is Version.OUTDATED:
            return False
        self.timeline = timeline
        if old is None:
            # There is nothing to compare, so only its age tells when it last advanced. That holds only for a live
            # playlist that lists its segments: any other stays unmodified although all is well.
            changes_with_each_segment = timeline.is_live and timeline.end is not None
            self.advanced_at = now - (unmodified_s if changes_with_each_segment else 0.0)
        elif _has_new_media(timeline, old) or not timeline.is_live:
            self.advanced_at = now
            self.proven_at = min(now, self.proven_at)
        else:
            return False
        return True


def _has_new_media(new: Timeline, old: Timeline) -> bool:
    return not new.is_blank and (old.is_blank or has_advanced(new, old))
