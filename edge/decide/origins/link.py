"""What to do if live segments arrive too slowly, because the link to the origin is thin.

1. A second request tries the way through another zone. If that wins, further media take this detour, and a request
   that no viewer waits for tests the link now and then.
2. If segments are late all the same, recordings and prefetching yield to the live edge.
3. Once the delays have used up the buffers of players, the highest renditions that are late are withdrawn, until the
   others arrive in time. What is on its way for them is aborted. This comes last, because some players never return.

The second request of step 1 is called a race, and the test of the link a probe. A withdrawn rendition is no longer
offered to players. If a node has several processes, one of them decides on withdrawals, and the others report to it.

Nodes need not agree on this, or know the bandwidth of the link: all nodes behind it see the same segments arrive late.
Times are monotonic seconds.
"""

import math
from collections import defaultdict, deque
from collections.abc import Callable
from dataclasses import dataclass
from typing import NamedTuple

# The time in which a segment arrives, as a share of its duration:
FAST = 0.25  # the link has room; nothing is judged sooner, because TCP starts slowly
SLOW = 0.4  # the other way is tried, and a rendition of twice the bitrate would hardly fit
LATE = 1.0  # players lose buffer

# In segment durations. Players begin three segments behind the live edge, and need half of that to learn of a
# segment and to fetch it. So they stall once the delays of recent segments add up to the other half.
_STALLING_DELAY = 1.5
_RECENT = 6

RACES_MAX = 8  # at a time, once the other way has proved to be faster
WITHDRAWN_MAX = 1024  # playlists
_LATE_FOR_S = 30.0  # after the last late segment
_CONGESTED_S = 10.0  # after the last slow one
_RELAPSE_S = 30.0  # trouble so soon after an attempt means that it came too early
_DIRECT_S = 30.0  # after the origin has sent a segment faster than another zone
_IDLE_S = 60.0  # without live segments, nothing is known about the link
_SIMILAR = 0.7  # renditions of different streams whose bitrates have this ratio change together
_BACKOFF_MAX = 16
_INITIAL_WINDOW_BYTES = 14_000  # of TCP (RFC 6928)
RTT_MAX_S = 0.3  # a longer wait for a header is not due to distance


def is_slow_start(received_bytes: int, elapsed_s: float, header_delay_s: float) -> bool:
    """Whether distance alone explains the speed of a body: TCP doubles its window with each round trip.

    It sends 14 kB, then 28 kB, then 56 kB. So 112 kB need four round trips, which is 0.4 s at 100 ms each.
    """
    round_trips = math.log2(max(1.0, 2 * received_bytes / _INITIAL_WINDOW_BYTES))
    return elapsed_s < int(round_trips) * min(header_delay_s, RTT_MAX_S)


@dataclass(slots=True)
class _Backoff:
    """The time between attempts, which doubles while they fail."""

    first_s: float
    factor: int = 1
    tried_at: float = -math.inf

    @property
    def pause_s(self) -> float:
        return self.first_s * self.factor

    def double(self) -> None:
        self.factor = min(_BACKOFF_MAX, 2 * self.factor)

    def on_trouble(self, now: float) -> None:
        """Double the pause if an attempt has just been made."""
        if now - self.tried_at < _RELAPSE_S:
            self.double()
            self.tried_at = -math.inf


class ArrivingSegment(NamedTuple):
    """A live segment that arrives."""

    playlist: str  # target of the media playlist that lists it; empty if this node does not know it
    size_bytes: int
    duration_s: float
    started_at: float
    delay: float = 0.0  # by how many durations it exceeds `LATE`; an estimate while it arrives

    @property
    def kbps(self) -> float:
        """Its bitrate."""
        return 8 * self.size_bytes / 1000 / self.duration_s


class LinkReport(NamedTuple):
    """What one process has seen of a link."""

    late: list[ArrivingSegment]  # since its last report
    slow_at: float
    used_at: float
    prefers_detour: bool


class LinkVerdict(NamedTuple):
    """What follows from the reports of all processes of a node. Each finds the faster way by itself."""

    withdrawn: dict[str, float]
    late_at: float
    slow_at: float


class OriginLink:
    """The way from one node to the origins of one service. It keeps each remedy for at least `dwell_s`."""

    def __init__(self, dwell_s: float) -> None:
        self.prefers_detour = False  # whether media are fetched through another zone
        self.withdrawn: dict[str, float] = {}  # playlist of a withdrawn rendition → its measured kbit/s
        self._races = _Backoff(dwell_s)  # the pause after a race that the second request has lost
        self._race_at = -math.inf  # the earliest time for the next race
        self._racing = 0  # races in progress
        self._probes = _Backoff(dwell_s)  # the pause between probes during a detour
        self._probe_at = math.inf  # the earliest time for the next probe
        # The time without slow segments before a rendition is restored
        self._restores = _Backoff(2 * dwell_s)
        self._direct_until = -math.inf  # until then, media bypass the shield zone
        self._largest_bytes = 0  # of the largest segment since the last probe
        self._late: dict[tuple[str, float], ArrivingSegment] = {}  # recent late ones, by playlist and start
        self._withdrew_at = -math.inf  # when renditions were last withdrawn
        self._late_at = -math.inf  # when segments were last late repeatedly
        self._slow_at = -math.inf  # when a segment was last slow
        self._used_at = -math.inf  # when a live segment last began to arrive
        self._unreported = deque[ArrivingSegment](maxlen=WITHDRAWN_MAX)  # late ones since `take_report`
        self._detours: dict[int, bool] = {}  # process → whether it prefers the detour

    @property
    def verdict(self) -> LinkVerdict:
        """For the processes that report to this one."""
        return LinkVerdict(dict(self.withdrawn), self._late_at, self._slow_at)

    def follow(self, verdict: LinkVerdict) -> None:
        """In place of `update`, if another process decides."""
        self.withdrawn = verdict.withdrawn
        self._late_at = verdict.late_at
        self._slow_at = max(self._slow_at, verdict.slow_at)

    def take_report(self, now: float) -> LinkReport:
        """For the process that decides."""
        self._forget_if_idle(now)
        late = list(self._unreported)
        self._unreported.clear()
        return LinkReport(late, self._slow_at, self._used_at, self.prefers_detour)

    def add_report(self, process: int, report: LinkReport, now: float) -> None:
        """Take over what another process has seen."""
        for segment in report.late:
            self.on_late(segment, now)
        self._slow_at = max(self._slow_at, report.slow_at)
        self._used_at = max(self._used_at, report.used_at)
        self._detours[process] = report.prefers_detour
        self.prefers_detour = any(self._detours.values())

    def is_short(self, now: float) -> bool:
        """Whether no way has room for all live segments."""
        return bool(self.withdrawn) or now - self._late_at < _LATE_FOR_S

    def is_congested(self, now: float) -> bool:
        """Whether second requests for slow objects would only add to the delay."""
        return self.is_short(now) or (not self.prefers_detour and now - self._slow_at < _CONGESTED_S)

    def prefers_origin(self, now: float) -> bool:
        """Whether media come faster from the origin than through the shield zone."""
        return now < self._direct_until

    def on_segment(self, size_bytes: int, now: float) -> None:
        """A live segment begins to arrive."""
        self._used_at = now
        self._largest_bytes = max(self._largest_bytes, size_bytes)

    def on_slow(self, now: float) -> None:
        """A segment takes longer than `SLOW`."""
        self._slow_at = now

    def on_late(self, segment: ArrivingSegment, now: float) -> None:
        """Note or correct the delay of a segment, and forget those that have begun `_RECENT` durations before it.

        A segment that has begun before the last withdrawal does not count, because the link has more room now.
        """
        if segment.started_at < self._withdrew_at:
            return
        self._unreported.append(segment)
        since = segment.started_at - _RECENT * segment.duration_s
        self._late = {key: late for key, late in self._late.items() if late.started_at > since}
        key = (segment.playlist, segment.started_at)
        if key in self._late or len(self._late) < WITHDRAWN_MAX:
            self._late[key] = segment
        # One hiccup delays the segments of all renditions at once. The link is short only if a later one is late too.
        first = next(iter(self._late.values()))
        if segment.started_at - first.started_at >= segment.duration_s / 2:
            self._late_at = now

    def begin_race(self, now: float, *, from_origin: bool) -> bool:
        """Whether a slow segment may be requested the other way, too. If so, `end_race` has to follow."""
        is_proven = from_origin and self.prefers_detour
        if now < self._race_at or self._racing >= (RACES_MAX if is_proven else 1):
            return False
        self._racing += 1
        return True

    def end_race(self, now: float, *, from_origin: bool, won: bool) -> None:
        """Record a race. `from_origin`: the slow request went to the origin. `won`: the second one was faster."""
        self._racing -= 1
        if not won:  # both may have used the same thin link, so the next race waits, each time twice as long
            self._race_at = now + self._races.pause_s
            self._races.double()
            return
        self._races.factor = 1
        if from_origin and not self.prefers_detour:  # a detour begins, and probes will tell when it can end
            self._probes.on_trouble(now)
            self._probe_at = now + self._probes.pause_s
        self.prefers_detour = from_origin
        self._direct_until = -math.inf if from_origin else now + _DIRECT_S

    def begin_probe(self, size_bytes: int, now: float) -> bool:
        """Whether to test the link with a segment that has taken the detour. A small one would prove nothing."""
        if not self.prefers_detour or now < self._probe_at or 2 * size_bytes < self._largest_bytes:
            return False
        self._probe_at = now + self._probes.pause_s
        self._largest_bytes = size_bytes
        return True

    def on_fast_probe(self, now: float) -> None:
        """The origin has sent a segment within `FAST`."""
        self.prefers_detour = False
        self._probes.tried_at = now

    def update(self, has_lower: Callable[[str], bool], now: float) -> None:
        """Withdraw or restore renditions.

        `has_lower` says whether the players of a playlist have a lower rendition to change to. Only then is it
        withdrawn.
        """
        self._forget_if_idle(now)
        if self._do_players_stall():
            self._withdraw([segment for segment in self._late.values() if has_lower(segment.playlist)], now)
        elif self.withdrawn and now - max(self._slow_at, self._withdrew_at) >= self._restores.pause_s:
            self._restore(now)  # no segment has been slow for a while

    def _do_players_stall(self) -> bool:
        """Whether the recent delays of any rendition add up to `_STALLING_DELAY`.

        A segment adds at most one duration, because a single one says nothing about the link.
        """
        delays = defaultdict[str, float](float)
        for segment in self._late.values():
            delays[segment.playlist] += min(1.0, max(0.0, segment.delay))
        return any(delay >= _STALLING_DELAY for delay in delays.values())

    def _forget_if_idle(self, now: float) -> None:
        if now - self._used_at > _IDLE_S:
            self.prefers_detour = False
            self._probes.factor = 1
            self._restores.factor = 1

    def _restore(self, now: float) -> None:
        """Restore the lowest withdrawn rendition, and those with a similar bitrate: with 700 kbit/s, up to 1,000."""
        lowest = min(self.withdrawn.values())
        restored = {name for name, kbps in self.withdrawn.items() if lowest >= _SIMILAR * kbps}
        self.withdrawn = {name: kbps for name, kbps in self.withdrawn.items() if name not in restored}
        self._slow_at = now  # as if a segment were slow, so that the next rendition waits for a whole pause
        self._restores.tried_at = now

    def _withdraw(self, late: list[ArrivingSegment], now: float) -> None:
        """Withdraw the highest of the late renditions, and those with a similar bitrate."""
        self._late = {}  # the next withdrawal needs new late segments
        if not late or len(self.withdrawn) >= WITHDRAWN_MAX:
            return
        highest = max(late, key=lambda segment: segment.kbps)
        self.withdrawn |= {
            segment.playlist: segment.kbps for segment in late if segment.kbps >= _SIMILAR * highest.kbps
        }
        self._withdrew_at = now
        self._restores.on_trouble(now)
