"""Watches one playlist at all origins, and says which of them to ask.

Terms:

- "Numbers" are media sequence numbers, or the times of DASH. Two origins are aligned if they give each segment the same
  number and name, so that players can change between them.
- A `Timeline` describes the end of one version of the playlist. It is blank if it goes on without media.
- A `Sighting` is what one origin has answered lately, and `Served` is what viewers have got.
- The usual origin is the first in rank. A `Move` tells all nodes to use another one for the stream. A stand-in is an
  origin that only this node asks, for the moment, in place of the current one.
- `..._TARGETS` are times in target durations of the playlist.

The playlist comes from one origin, the current one. If that is in trouble, the node checks the others, in three steps:

1. A segment is late, or the playlist is blank, is missing, has ended or has other numbers. An aligned origin that has
   more stands in at once. Viewers notice nothing, and other nodes are not told.
2. The trouble has lasted for `DEAD_TARGETS`. The stream moves to an origin at which the playlist was seen to advance.
   So a stream that pauses or ends everywhere stays where it is. A move to an origin that is not aligned ends the
   playback of those who are watching, so it waits for `GIVE_UP_TARGETS`.
3. The node that has moved it lets it return once the usual origin has been sound and aligned for `RETURN_S`.

Only video and audio take these steps, and only for a trouble that is the stream's. If a viewer has chosen the query or
the header fields of the requests, a request of the node's own has to show the same trouble (`on_own_request`).
Other tracks may pause. They take only the first step, and only if they disappear.

A watch follows the moves of others, except to an origin that it has lately found in trouble itself. So two renditions
or zones that disagree do not send the stream back and forth. Times are seconds of the caller's monotonic clock.
"""

import math
from collections.abc import Sequence
from enum import Enum

from msgspec.structs import replace

from edge.decide.origins.moves import Move, StreamFault
from edge.decide.origins.sightings import NewestSegment, SegmentProgress, Served, Sighting, Stuck
from edge.decide.origins.timelines import (
    BREAK_MAX_S,
    DEAD_TARGETS,
    Timeline,
    Version,
    continues,
    has_advanced,
    may_have_own_numbers,
)

GIVE_UP_TARGETS = 5.0  # by then players have used up their buffer of three, and have stalled for two
RETURN_S = 30.0
CHECK_MAX_S = 5.0  # between two checks of an origin that is needed
_OTHERS_MAX = 3  # origins in one check
_JUST_SEEN_S = 0.1  # answers that are so close count as simultaneous
_OLD_S = 1.0  # if the last fill is so much later than the origin's last answer, it came from another node
_FORGET_S = 3 * CHECK_MAX_S  # what an origin did before says nothing about its encoder now
_CAUGHT_UP_CHECKS = 2  # in a row, before a return: viewers would wait for an origin that lags
_SHORTER = 0.9  # than usual, as a share of the duration of segments
_UNKNOWN = Timeline()


class Role(Enum):
    """What a playlist is for its stream."""

    MAIN = "video or audio"
    AUXILIARY = "another track, such as subtitles"
    UNKNOWN = "only its multivariant playlist could tell, and this node has not seen that"


class PlaylistWatch:
    """One playlist at one node. `origins` are always the names of all that are not drained, the usual one first."""

    def __init__(self, path: str) -> None:
        self.path = path
        self.current = ""  # the origin in use; empty until this node asks one itself
        self.used_at = -math.inf  # when a fill last ended
        self.served = Served()  # the version that viewers get
        self.role = Role.MAIN
        self.is_alternative = False  # it may have gaps in a sound stream, as a commentary has in a break
        self.is_of_viewer = False  # viewers choose the query or header fields of its requests
        # By origin, while it is in trouble: whether the node's own request has confirmed or refuted that
        self._confirmed: dict[str, bool] = {}
        self._sightings: dict[str, Sighting] = {}  # origin → its latest answers
        # Only for an MPD that lists no segments: origin → whether its encoder still writes them
        self._progress: dict[str, SegmentProgress] = {}
        self._bad_at: dict[str, float] = {}  # origin → when it was last found in trouble
        self._checked_at = -math.inf  # when `begin_check` last began a check
        # By origin: the latest version with segments of the usual duration, and when it was seen
        self._usual_durations: dict[str, tuple[Timeline, float]] = {}

    def choose(self, origins: Sequence[str], move: Move | None, now: float) -> str:
        """The origin to ask: the current one or its stand-in. The watch first follows `move`, if it may."""
        wanted = _wanted(origins, move)
        if self.current not in origins or (self.current != wanted and self._may_follow(wanted, move, now)):
            self._adopt(wanted, origins)
        return self._stand_in(origins, now) or self.current

    def on_answer(self, origin: str, timeline: Timeline, now: float, unmodified_s: float = 0.0) -> None:
        """Record the playlist that an origin has sent. `unmodified_s` is its age by its Last-Modified header."""
        seen = self._sighting(origin, now)
        timeline = self._with_usual_durations(origin, timeline, now)
        timeline = self._with_missing_segments(origin, timeline, now)
        seen.on_answer(timeline, self.served, unmodified_s, is_current=origin == self.current)
        if not seen.trouble:
            self._confirmed.pop(origin, None)
        # Remember the trouble, so that the stream does not move or return to this origin too soon.
        if seen.problem or (seen.is_standing and origin != self.current):
            self._bad_at[origin] = now

    def on_newest_segment(self, origin: str, newest: NewestSegment | None, now: float) -> None:
        """The node has asked an origin for the segments of an MPD without a timeline. None: no clear result."""
        if progress := self._recent_progress(origin, now):
            progress.on_newest(newest, now)
        elif newest:
            self._progress[origin] = SegmentProgress(newest, now, now)

    def on_problem(self, origin: str, problem: StreamFault, now: float) -> None:
        """Record that an origin lacks the playlist, or fails. It must then be seen to advance again."""
        before = self._sightings.get(origin)
        was_in_trouble = before and before.trouble and self._is_recent(before, now)
        seen = self._sighting(origin, now)
        # Nobody may have asked for a while. That pause must not count as trouble, or one failure would move the stream.
        if not was_in_trouble:
            seen.good_at = max(seen.good_at, now - self._timeline.target_s)
        seen.problem = problem
        seen.proven_at = math.inf
        self._bad_at[origin] = now

    def on_served(self, origin: str, timeline: Timeline, at: float, *, from_peer: bool) -> None:
        """Record the version that a fill has brought for viewers, which `origin` had at the time `at`.

        `from_peer` says that it came through another node. A version of a substitute origin is ignored unless viewers
        can go on with it.
        """
        served = self.served
        timeline = self._with_usual_durations(origin, timeline, at)
        timeline = self._with_missing_segments(origin, timeline, at)
        served.on_fill(StreamFault.FROZEN, at)  # `FROZEN` only says that the fill had a playlist
        is_substitute = not from_peer and origin != self.current  # it was only asked because a request failed
        if is_substitute and not (served.timeline and served.can_continue(origin, timeline, at)):
            return
        if served.on_version(origin, timeline, at) is Version.RESTARTED and origin in self._sightings:
            # Viewers now have the new numbers, so these are no longer a fault of the origin.
            self._sightings[origin].accept()
        if from_peer and not served.trouble:
            self._confirmed.pop(origin, None)

    def needs_own_request(self, origin: str) -> bool:
        """Whether the playlist is in trouble at an origin, and only an own request can show that its stream is too.

        An own request is one that the node sends itself, without the query and header fields of a viewer.
        """
        if self.role is Role.AUXILIARY or not self._latest(origin).trouble:
            return False
        return self.is_of_viewer or (self.role is Role.UNKNOWN and not self._confirmed.get(origin))

    def has_verdict(self, origin: str) -> bool:
        """Whether an own request has confirmed or refuted its present trouble at an origin."""
        return origin in self._confirmed

    def on_own_request(self, origin: str, found: Timeline | StreamFault | None) -> None:
        """Confirm or refute the trouble at an origin, by the answer to this node's own request for the playlist.

        That request has no viewer's session, so `found` is what a new viewer would get: a playlist, a fault, or None
        if the origin refuses such requests.
        """
        fault = self._latest(origin).trouble
        suspect = self._latest(origin).timeline  # the playlist as it was when the fault was noticed
        if not fault:
            return
        if found is None:
            # Nothing can be compared. So the fault is believed if viewers have had this playlist before. But a missing
            # playlist is not believed, because a session that expires looks the same.
            is_confirmed = self.served.timeline is not None and fault is not StreamFault.GONE
        elif isinstance(found, StreamFault) or not found.is_live or found.is_blank:
            is_confirmed = True  # a new viewer gets nothing to play either
        elif suspect and suspect.lacks_segments:
            is_confirmed = True  # the missing segments were found by requests of this node, not of a viewer
        elif fault is StreamFault.RESTARTED:  # a new viewer must get the same new sequence numbers, right now
            after_restart = self._sightings[origin].latest or _UNKNOWN
            is_confirmed = continues(found, after_restart, stalled_s=0.0)
        elif suspect and fault is StreamFault.FROZEN:
            is_confirmed = _ends_at_same_segment(found, suspect)
        else:  # it was missing, failing or ended for one viewer, but a new one gets a live playlist
            is_confirmed = False
        self._confirmed[origin] = is_confirmed

    def is_evidence(self, origin: str) -> bool:
        """Whether trouble of this playlist at an origin shows that the whole stream is in trouble there."""
        if self.role is Role.AUXILIARY:
            return False
        is_in_doubt = self.is_of_viewer or self.role is Role.UNKNOWN
        return not is_in_doubt or self._confirmed.get(origin, False)

    def stuck(self) -> Stuck | None:
        """Why the viewers of the stream get nothing new; None unless this playlist shows that they do not."""
        stuck = self.served.stuck()
        return stuck if stuck and not self._is_blank_alternative and self.is_evidence(stuck.origin) else None

    def is_sound(self, origin: str) -> bool:
        """Whether the playlist was live and on time at the latest answer of an origin."""
        return origin in self._sightings and self._sightings[origin].is_live

    def has_more(self, origin: str) -> bool:
        """Whether the latest answer of an origin was aligned, and had a segment that viewers lack."""
        seen = self._sightings.get(origin)
        if seen is None or seen.trouble:
            return False
        return (seen.timeline or _UNKNOWN).is_after(self.served.timeline or _UNKNOWN)

    def distrusts(self, origin: str, now: float) -> bool:
        """Whether an origin has lately been in trouble, or lagged at a recent check."""
        seen = self._sightings.get(origin)
        lags = seen is not None and self._is_recent(seen, now) and not seen.caught_up_checks
        return lags or now - self._bad_at.get(origin, -math.inf) < RETURN_S

    def is_near_end(self, number: int | None) -> bool:
        """Whether a player that has the newest version may wait for the segment with this number."""
        end = (self.served.timeline or _UNKNOWN).end
        return number is not None and end is not None and int(end) <= number <= end + 1

    def would_confuse(self, origin: str) -> bool:
        """Whether viewers must not get the latest answer of an origin to which the stream has not moved."""
        seen = self._sightings.get(origin)
        if origin == self.current or seen is None:
            return False
        # Only one viewer is in trouble. With this playlist, all viewers would get their segments from that origin.
        if (seen.timeline or _UNKNOWN).is_live and self._is_refuted(self.current):
            return True
        return (seen.has_nothing and self._is_served_live) or self.has_other_numbers(origin)

    def has_other_numbers(self, origin: str) -> bool:
        """Whether viewers could not go on with the latest answer of an origin to which the stream has not moved."""
        seen = self._sightings.get(origin)
        if origin == self.current or not (seen and seen.timeline and self._is_served_live):
            return False
        return not self.served.can_continue(origin, seen.timeline, seen.seen_at)

    def is_premature(self, origin: str, timeline: Timeline, now: float) -> bool:
        """Whether a playlist from another node has a backup's own numbers, although `GIVE_UP_TARGETS` are not over."""
        served = self.served
        if not self._is_served_live or "" in (origin, served.origin) or origin == served.origin:
            return False
        is_given_up = now - served.advanced_at >= GIVE_UP_TARGETS * self._timeline.target_s
        return not (is_given_up or served.can_continue(origin, timeline, now))

    def check_in_s(self, now: float) -> float:
        """Seconds until the other origins are to be checked, if the current one shows nothing new meanwhile.

        The first check is due when a segment is late. The pause between checks is a quarter of the time without
        progress: 1 s after 4 s, and `CHECK_MAX_S` from 20 s on.
        """
        seen = self._sightings.get(self.current) or self._sighting(self.current, now)
        pause_s = min(CHECK_MAX_S, max(self._timeline.late_s, now - seen.good_at) / 4)
        live = [
            other for name, other in self._sightings.items() if name != self.served.origin and other.is_live
        ]
        give_up_in_s = seen.good_at + self._after_targets_s(GIVE_UP_TARGETS) - self._checked_at
        # If no live backup is aligned, a move has to wait for `GIVE_UP_TARGETS`.
        if live and give_up_in_s > 0 and not any(self._is_aligned(other, seen) for other in live):
            pause_s = min(CHECK_MAX_S, give_up_in_s)  # the stream cannot move sooner
        elif any(other.is_unproven for other in live):
            # The stream moves as soon as that backup is seen to advance, and viewers wait for it.
            pause_s = min(pause_s, self._timeline.segment_s / 8)
        due_at = now if seen.problem else seen.good_at + self._timeline.late_s
        return max(0.0, due_at - now, self._checked_at + pause_s - now)

    @property
    def has_checked(self) -> bool:
        """Whether the others were checked since the current origin was due."""
        seen = self._sightings.get(self.current)
        return seen is not None and self._checked_at >= seen.good_at + self._timeline.late_s

    def is_overdue(self, now: float) -> bool:
        """Whether the current origin is in trouble, or should have a new segment by now."""
        seen = self._sightings.get(self.current)
        if seen is None or self._only_follows:
            return False
        return bool(seen.trouble) or now - seen.good_at >= self._timeline.lead_s + self._timeline.segment_s

    def begin_check(self, origins: Sequence[str], move: Move | None, now: float) -> list[str]:
        """The origins whose playlists to request now; empty if no check is due. Notes the time of the check.

        Of many backups, the `_OTHERS_MAX` that were seen longest ago are checked.
        """
        if self._only_follows:
            return []
        if self.check_in_s(now) <= 0:  # the current origin is in trouble: look for a backup
            others = sorted((origin for origin in origins if origin != self.current), key=self._seen_at)
            needed = [self.current, *others[:_OTHERS_MAX]]
        elif now - self._checked_at >= min(CHECK_MAX_S, 2.5 * self._timeline.segment_s):
            # It is well. If the stream belongs elsewhere, see whether that origin has recovered.
            preferred = dict.fromkeys((origins[0], _wanted(origins, move)))
            needed = [origin for origin in preferred if origin != self.current]
        else:
            return []
        if needed:
            self._checked_at = now
        return [origin for origin in needed if not self._is_just_seen(origin, now)]

    def is_undecided(self, origins: Sequence[str], now: float) -> bool:
        """Whether the current origin is in trouble, and further checks will soon tell if the stream can move."""
        seen = self._sightings.get(self.current)
        return bool(seen and seen.trouble) and any(other.is_live for other in self._backups(origins, now))

    def decide(
        self, origins: Sequence[str], move: Move | None, now: float, wall: float, *, is_own: bool
    ) -> Move | None:
        """The new move to announce after a check, if any. `move` is in force; `is_own` if this node has made it.

        `wall` is `now` as Unix time, which moves carry because other nodes read them.
        """
        seen = self._sightings.get(self.current)
        if seen and (reason := seen.trouble):
            return self._leave(reason, origins, move, now, wall)
        usual = origins[0]
        at_usual = self._sightings.get(usual)
        if not (seen and seen.is_live and at_usual) or self.current == usual:
            return None
        # The stream plays well at a backup. If its move has expired although it is still needed, make it again.
        if reason := at_usual.trouble:
            if move or now - at_usual.seen_at >= CHECK_MAX_S or not self.is_evidence(usual):
                return None
            since = _unix_time(at_usual.good_at, now, wall)
            return Move(self.current, usual, reason, self.path, since, reason is not StreamFault.RESTARTED)
        # The usual origin is well again. Only the watch that has moved the stream lets it return.
        if not (move and is_own and move.playlist == self.path):
            return None
        # Another process of the node may have seen the trouble, and this watch not yet.
        sound_s = min(at_usual.seen_at - self._bad_at.get(usual, -math.inf), wall - move.since)
        if sound_s >= RETURN_S and at_usual.caught_up_checks >= _CAUGHT_UP_CHECKS:
            return replace(move, to="", left=move.to, aligned=True)
        # It is too early to return. But the usual origin now continues what viewers have, so the move is aligned.
        return None if move.aligned else replace(move, aligned=True)

    def _may_follow(self, wanted: str, move: Move | None, now: float) -> bool:
        """Whether to change to the origin that the cluster wants. Not if this watch has lately seen trouble there."""
        seen = self._sightings.get(self.current)
        other = self._sightings.get(wanted)
        # Always follow if this track only follows, if the trouble was one viewer's, or if an operator has chosen.
        if self.role is Role.AUXILIARY or self._is_refuted(wanted) or (move and move.is_chosen):
            return True
        if move and not move.aligned and seen and seen.trouble and other and other.is_live:
            return True  # its only fault was other numbers, which the move has accepted
        return now - self._bad_at.get(wanted, -math.inf) >= RETURN_S / 2

    def _is_refuted(self, origin: str) -> bool:
        """Whether an own request has shown that the trouble at an origin is only that of one viewer.

        That cannot be so if the playlist has turned out to be video or audio that all viewers share.
        """
        return self._confirmed.get(origin) is False and not self.is_evidence(origin)

    def _leave(
        self, reason: StreamFault, origins: Sequence[str], move: Move | None, now: float, wall: float
    ) -> Move | None:
        """Change to a backup and return that move, if the current origin has been in trouble for long enough.

        Returns None if it is too early, or if no backup was seen to advance.
        """
        if (backup := self._best_backup(origins, move, now)) is None:
            return None
        left = self.current
        seen = self._sightings[left]
        other = self._sightings[backup]
        aligned = self._is_aligned(other, seen)
        has_moved = move is not None and move.to == backup
        ends_playback = not (aligned or has_moved) and self._timeline.is_live
        if not self._is_dead(seen, GIVE_UP_TARGETS if ends_playback else DEAD_TARGETS):
            return None
        # If the encoder itself has failed, a backup that is behind but advances cannot be a late copy of its stream.
        is_encoder_at_fault = reason is not StreamFault.FAILING
        if is_encoder_at_fault and may_have_own_numbers(other.timeline or _UNKNOWN, self._timeline):
            aligned = False
        self._bad_at[left] = now
        self._adopt(backup, origins)
        return Move(backup, left, reason, self.path, _unix_time(seen.good_at, now, wall), aligned)

    def _best_backup(self, origins: Sequence[str], move: Move | None, now: float) -> str | None:
        """Of the backups that disturb viewers least, the first that was seen to advance; None if none was.

        Best are aligned backups that do not lag, then aligned ones, then any that are live.
        """
        seen = self._sightings[self.current]
        live = [other for other in self._backups(origins, now) if other.is_live]
        aligned = [other for other in live if self._is_aligned(other, seen)]
        up_to_date = [other for other in aligned if other.caught_up_checks]
        best = up_to_date or aligned or live
        for other in best:
            # The current origin must have been asked again since the backup was seen to advance. Otherwise both may
            # have recovered from one outage, and the backup was merely asked first.
            if other.proven_at <= seen.seen_at + _JUST_SEEN_S:
                return other.origin
        if move and move.playlist == self.path and any(other.origin == move.to for other in best):
            return move.to  # the node that has moved the stream has seen it advance there
        return None

    def _is_aligned(self, other: Sighting, current: Sighting) -> bool:
        """Whether an origin continues what viewers have. If they have nothing yet, the current origin counts."""
        if self.served.timeline:
            return other.problem is None
        if not (other.timeline and current.timeline):
            return False
        return continues(other.timeline, current.timeline, other.seen_at - current.advanced_at)

    @property
    def _timeline(self) -> Timeline:
        """The best known version, for its durations: that of viewers, of the current origin, or of any other."""
        known = (self.served, self._sightings.get(self.current), *self._sightings.values())
        return next((seen.timeline for seen in known if seen and seen.timeline), _UNKNOWN)

    @property
    def _is_served_live(self) -> bool:
        return (self.served.timeline or _UNKNOWN).is_live

    @property
    def _is_lost_track(self) -> bool:
        """Whether it is an auxiliary track that has been live, and is now missing for all its viewers."""
        if self.role is not Role.AUXILIARY or self.is_of_viewer:
            return False
        seen = self._sightings.get(self.current)
        return self._is_served_live and seen is not None and seen.has_nothing

    @property
    def _is_blank_alternative(self) -> bool:
        return self.is_alternative and self._timeline.is_blank

    @property
    def _only_follows(self) -> bool:
        """Whether it checks no origin itself, and goes wherever video and audio go."""
        return self.role is Role.AUXILIARY and not self._is_lost_track

    def _with_usual_durations(self, origin: str, timeline: Timeline, now: float) -> Timeline:
        """A timeline with the segment durations from before an ad break, if its own are shorter.

        Else the first segment of the programme, say of 6 s after ads with segments of 2 s, would seem late.
        """
        longest, at = self._usual_durations.get(origin, (timeline, now))
        is_short = (
            timeline.segment_s < _SHORTER * longest.segment_s
            or 0 < timeline.part_s < _SHORTER * longest.part_s
        )
        if not is_short or now - at > BREAK_MAX_S or longest.end is None:
            self._usual_durations[origin] = timeline, now
            return timeline
        return timeline._replace(
            target_s=max(timeline.target_s, longest.segment_s),
            segment_s=max(timeline.segment_s, longest.segment_s),
            part_s=timeline.part_s and max(timeline.part_s, longest.part_s),
        )

    def _recent_progress(self, origin: str, now: float) -> SegmentProgress | None:
        progress = self._progress.get(origin)
        return progress if progress and now - progress.seen_at <= _FORGET_S else None

    def _with_missing_segments(self, origin: str, timeline: Timeline, now: float) -> Timeline:
        """Mark an MPD that lists no segments as `lacks_segments` if the origin's encoder has stopped writing them.

        Such an MPD stays the same when its encoder stops, so only the node's own requests for segments can tell. Any
        other playlist is returned unchanged.
        """
        lists_no_segments = timeline.end is None
        if not (timeline.is_live and lists_no_segments and (progress := self._recent_progress(origin, now))):
            return timeline
        # A segment that is behind the clock may be from an encoder that lags, or from a dead one. The origin in use
        # gets time to show which. A backup counts as stopped until a newer segment appears, so that the stream does
        # not move to a dead encoder.
        is_used = origin in (self.current, self.served.origin)
        return timeline._replace(
            lacks_segments=progress.has_stopped(timeline.segment_s, must_have_advanced=not is_used)
        )

    def _latest(self, origin: str) -> Sighting | Served:
        """The newest knowledge of an origin: its own answer, or else what viewers have got through other nodes."""
        seen = self._sightings.get(origin)
        if seen is None or (origin == self.served.origin and seen.seen_at < self.served.seen_at - _OLD_S):
            return self.served
        return seen

    def _seen_at(self, origin: str) -> float:
        return self._sightings[origin].seen_at if origin in self._sightings else -math.inf

    def _is_just_seen(self, origin: str, now: float) -> bool:
        """Whether a check would tell nothing new. The current origin may have become late since its answer."""
        if origin == self.current and not self._sightings[origin].trouble:
            return False
        return now - self._seen_at(origin) <= _JUST_SEEN_S

    def _is_recent(self, seen: Sighting, now: float) -> bool:
        return now - seen.seen_at <= max(_FORGET_S, 3 * self._timeline.target_s)

    def _is_dead(self, seen: Sighting, targets: float = DEAD_TARGETS) -> bool:
        return seen.seen_at - seen.good_at >= self._after_targets_s(targets)

    def _after_targets_s(self, targets: float) -> float:
        return self._timeline.lead_s + targets * self._timeline.target_s

    def _sighting(self, origin: str, now: float) -> Sighting:
        """Note that an origin answers now, and return its record. A new one begins with what viewers have from it."""
        seen = self._sightings.get(origin)
        if seen is None or not self._is_recent(seen, now):
            seen = self._sightings[origin] = Sighting(origin, now, now, now)
            served = self.served
            if served.timeline and origin == served.origin and now - served.seen_at <= _FORGET_S:
                seen.timeline = served.timeline
                seen.good_at = seen.advanced_at = served.advanced_at
        seen.seen_at = now
        return seen

    def _backups(self, origins: Sequence[str], now: float, *, to_stand_in: bool = False) -> list[Sighting]:
        """The other origins that have answered lately and might take over, in the order of `origins`."""
        known = [
            self._sightings[name] for name in origins if name != self.current and name in self._sightings
        ]
        backups = [seen for seen in known if self._is_recent(seen, now)]
        # A live playlist decides where all viewers get their segments. So it may come from a backup only if the
        # trouble is that of the stream. Any other playlist affects only the viewer who has requested it.
        may_be_live = self.is_evidence(self.current) or (to_stand_in and self._is_lost_track)
        if not may_be_live:
            backups = [seen for seen in backups if not (seen.timeline or _UNKNOWN).is_live]
        # A restarted origin has other segment numbers, which interrupts players.
        # An alternative track that is merely blank does not justify that.
        if self._is_blank_alternative:
            backups = [seen for seen in backups if seen.problem is not StreamFault.RESTARTED]
        return backups

    def _adopt(self, origin: str, origins: Sequence[str]) -> None:
        """Make an origin the current one, and accept its numbers. Forget the origins that are not in `origins`."""
        self.current = origin
        self._sightings = {name: sighting for name, sighting in self._sightings.items() if name in origins}
        self._bad_at = {name: at for name, at in self._bad_at.items() if name in origins}
        self._progress = {name: progress for name, progress in self._progress.items() if name in origins}
        self._usual_durations = {
            name: longest for name, longest in self._usual_durations.items() if name in origins
        }
        if origin != self.served.origin:
            self.served.timeline = None  # its versions are not compared with those of the former origin
        if seen := self._sightings.get(origin):
            seen.accept()

    def _stand_in(self, origins: Sequence[str], now: float) -> str | None:
        """If the current origin is in trouble, an aligned one that has more for viewers; None if there is none."""
        seen = self._sightings.get(self.current)
        if seen is None or not seen.trouble or not self._is_recent(seen, now):
            return None
        ranks: dict[str, int] = {}  # by origin; the lowest is the best
        for other in self._backups(origins, now, to_stand_in=True):
            if other.timeline is None:
                continue
            is_ahead = (
                seen.timeline is None or seen.timeline.is_blank or other.timeline.is_after(seen.timeline)
            )
            has_ended = other.problem is StreamFault.ENDED and seen.problem is not StreamFault.ENDED
            if other.problem is None and other.is_live and (seen.problem or is_ahead):
                ranks[other.origin] = 0 if other.caught_up_checks else 1  # it goes on, at best without a lag
            elif has_ended and self._is_dead(seen) and continues(other.timeline, self._timeline, CHECK_MAX_S):
                ranks[other.origin] = 2  # it tells players that the stream is over
            elif other.problem is None and seen.has_nothing:
                ranks[other.origin] = 3  # it has any playlist at all
        return min(ranks, key=ranks.__getitem__, default=None)


def _wanted(origins: Sequence[str], move: Move | None) -> str:
    """Where the cluster wants a stream: at the origin of its move, or else at the usual one."""
    return move.to if move and move.to in origins else origins[0]


def _unix_time(at: float, now: float, wall: float) -> float:
    """The monotonic time `at` as Unix time, given the present in both clocks."""
    return round(wall - now + at, 1)


def _ends_at_same_segment(new: Timeline, old: Timeline) -> bool:
    """By the name of the last segment. If neither playlist names its segments, by their positions."""
    if new.names or old.names:
        return new.names[-1:] == old.names[-1:]
    return not has_advanced(new, old)
