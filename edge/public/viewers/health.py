"""Measures the health of the viewers that one process counts: the main process, or with nginx each worker.

It follows at most `SESSIONS_MAX` sessions, chosen by a hash of their names. All others cost only that hash.

To follow a session is to model its player's buffer from its requests. A survey scales the followed sessions up to all
viewers. A track is one rendition, and goodput is the rate at which a session receives media.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from functools import lru_cache
from typing import NamedTuple

from edge.cache.durations import ENDED, duration_of
from edge.cache.segment_names import folder_of, split_number
from edge.decide.viewers.path_quality import NetworkPath, PathStats, sum_paths
from edge.decide.viewers.restrictions import REASONS as PLACE_REASONS
from edge.decide.viewers.restrictions import UNKNOWN
from edge.http.cmcd import NOTHING, parse
from edge.http.keys import Kind
from edge.http.request import client_name
from edge.http.response import DEGRADED, FULL
from edge.public.viewers.finished import Finished
from edge.public.viewers.geo import Locator
from edge.state.bounded import BoundedDict
from edge.state.networks import client_network, wider_network
from edge.state.viewers.active import Viewers
from edge.state.viewers.counts import Selection, ViewerCounts
from edge.state.viewers.refused import Refusal, RefusedViewers
from edge.state.viewers.session_health import BUFFER_SEGMENTS, Goodput, Segment, SessionHealth, State
from edge.state.viewers.slowdown import SessionSpeed, Slowdown, slowdowns, sum_slowdowns

SURVEY_EVERY_S = 1.0
SESSIONS_MAX = 256
_TRACKS_MAX = 4096
_BEHIND_MAX = 32  # segments; after a lower number, the encoder may have started again
_SILENCE_MAX_S = 45.0  # on a thin path, one segment can take so long
_STICKY_SHARE = 0.8  # of a viewer's requests that come to this node; with less, its goodput varies by chance
_FAILED_FROM = 400
_SERVER_ERROR = 500
_WRONG_RANGE = 416


class Survey(NamedTuple):
    """The viewers of one process at one moment."""

    viewers: Mapping[tuple[str, str, State], float] = {}  # by zone, provider and state; empty if unknown
    refused: Mapping[str, int] = {}  # by reason
    overflowed: int = 0  # see `RefusedViewers`
    paths: Mapping[NetworkPath, PathStats] = {}  # of the viewers whose zone is known
    slowdowns: Mapping[str, Slowdown] = {}  # by provider

    def share(self, counts: Callable[[State], bool]) -> float:
        """Of the viewers whose state counts, 0 to 1."""
        counted = sum(count for (_, _, state), count in self.viewers.items() if counts(state))
        return counted / sum(self.viewers.values()) if counted else 0


@dataclass(slots=True)
class _Numbers:
    """What all sessions have requested of a track."""

    newest: int
    step: int  # see `Segment`; 0: unknown
    advanced_at: float


@dataclass(eq=False, repr=False)
class HealthMeter:
    """Follows sessions and refusals."""

    # Counts the viewers of this process. A session is followed for as long as it counts there.
    viewers: Viewers
    locator: Locator  # finds their places
    durations: Callable[[], Mapping[str, float]]  # returns `LiveStreams.durations` of the whole node

    def __post_init__(self) -> None:
        self._refused = RefusedViewers()
        self._sessions: dict[str, SessionHealth] = {}  # by viewer
        self._speeds: dict[str, SessionSpeed] = {}  # of the same viewers
        self._goodputs: dict[str, Goodput] = {}  # by viewer, if its zone is known; they outlast a silence
        self._mask = 0  # a session is followed if its hash has none of these bits: with 0b11, every fourth
        self._numbers = BoundedDict[str, _Numbers](_TRACKS_MAX)  # track → its newest segment number

    def on_request(self, viewer: str, request: Finished, now: float) -> bool:
        """Note a viewer's request for an object. A successful one also ends the viewer's count as refused.

        Returns True if a followed session has got a segment. The caller then has to call `on_segment`.
        """
        status = request.status
        if status < _FAILED_FROM:
            self._refused.remove(viewer)
        if hash(viewer) & self._mask:  # the session is not followed
            return False
        session = self._sessions.get(viewer) or self._begin(viewer, request, now)
        if session is None or request.kind is Kind.OTHER:
            return False
        if goodput := self._goodputs.get(viewer):
            goodput.requested_at = now
        if request.kind is Kind.PLAYLIST:
            session.playlist = request.path
            self._speeds[viewer].on_playlist(request.ended_s)
        else:
            self._speeds[viewer].on_media(request.began_s)
        # An error of the client counts only for a session that has played a live segment.
        if status >= _SERVER_ERROR or (status >= _FAILED_FROM and status != _WRONG_RANGE and session.track):
            session.on_failure(self._segment(request.target), now)
        return request.segment is not None

    def on_segment(self, viewer: str, request: Finished, now: float, *, is_variant: bool = False) -> None:
        """A session that is followed has got a segment."""
        session = self._sessions[viewer]
        segment = self._segment(request.target, now)
        if goodput := self._goodputs.get(viewer):
            goodput.on_segment(segment, request.size_bytes, now)
        if segment:
            self._speeds[viewer].on_segment(segment, request.size_bytes, now, is_variant=is_variant)
        cmcd = request.cmcd
        fields = request.cmcd_fields
        # Parsing CMCD takes longer than all the rest. It matters only if the model's buffer is empty, which the
        # player's buffer length (bl) may refute, or if the player may report a buffer starvation (bs).
        may_matter = session.is_empty(segment, now) or "bs" in cmcd or "bs" in "".join(fields)
        said = parse(cmcd, fields) if may_matter else NOTHING
        session.on_segment(segment, now, buffer_s=(said.bl or 0) / 1000, has_stalled=said.bs)

    def on_refused(self, viewer: str, address: str, user_agent: str, refusal: str, now: float) -> None:
        """Count a viewer as refused. `refusal` is the `Response.refusal`: overload, location, or a token's fault."""
        if refusal == UNKNOWN:
            reason = "unknown_country"
        elif refusal in (FULL, DEGRADED, *PLACE_REASONS):
            reason = refusal
        else:
            reason = f"token_{refusal}"
        refused = Refusal(address, client_name(address, user_agent), reason)
        self._refused.add(viewer, refused, now, has_played=self.viewers.has_played(viewer))

    def count(self, selection: Selection, now: float) -> ViewerCounts:
        """Count the watching and the refused viewers, for the census."""
        return ViewerCounts(self.viewers.by_stream(selection, now), self._refused.count(selection, now))

    def survey(self, is_stuck: Callable[[str], bool], now: float) -> Survey:
        """The states of all viewers, scaled up from the followed sessions, and the quality of their network paths.

        `is_stuck` says whether the playlist at a path has stopped advancing.
        """
        self._forget_silent(now)
        weights = defaultdict[tuple[str, str, State], float](float)
        playing = dict[str, State]()  # the viewers whose goodput is a sample of their network path
        for name, session in self._sessions.items():
            state = self._state(session, now, is_stream_stuck=is_stuck(session.playlist))
            if state in (State.WELL, State.RECOVERED, State.LATE) and name in self._goodputs:
                playing[name] = state
            weights[*session.place, state] += self.viewers.weight(name, now)
        scale = self.viewers.count(now) / sum(weights.values()) if weights else 0.0
        counts = {key: scale * weight for key, weight in weights.items()}
        # Each path gets its number of viewers from these counts, and its quality from the samples.
        by_place = [
            (NetworkPath((zone, isp), ""), PathStats(viewers=count))
            for (zone, isp, _), count in counts.items()
            if zone
        ]
        paths = sum_paths((*by_place, *self._samples(playing, now)))
        by_provider = slowdowns(self._speeds.values(), now)
        return Survey(counts, self._refused.by_reason(now), self._refused.overflowed, paths, by_provider)

    def _forget_silent(self, now: float) -> None:
        """Stop following sessions that have ended. If few are left, follow twice as many from now on."""
        self._sessions = {
            name: session for name, session in self._sessions.items() if self.viewers.is_active(name, now)
        }
        self._speeds = {name: self._speeds[name] for name in self._sessions}
        self._goodputs = {
            name: goodput
            for name, goodput in self._goodputs.items()
            if now < goodput.requested_at + _SILENCE_MAX_S and not hash(name) & self._mask
        }
        if len(self._sessions) < SESSIONS_MAX // 4:
            self._mask >>= 1

    def _samples(self, viewers: Mapping[str, State], now: float) -> Iterator[tuple[NetworkPath, PathStats]]:
        """One sample of the network path for each address: that of the first of its viewers with a known goodput."""
        # This node gets only this share of a viewer's requests, so the goodput is scaled up by it.
        share = self.viewers.share
        networks = set[str]()
        for viewer, state in viewers.items():
            goodput = self._goodputs[viewer]
            if (kbps := goodput.measure(now)) is None or goodput.network in networks:
                continue
            networks.add(goodput.network)
            is_slow = share >= _STICKY_SHARE and goodput.is_slow(kbps)
            sample = PathStats.of_address(kbps / share, has_stalled=state is not State.WELL, is_slow=is_slow)
            yield NetworkPath(self._sessions[viewer].place, ""), sample

    def _begin(self, viewer: str, request: Finished, now: float) -> SessionHealth | None:
        """Begin to follow a session; None if it is left out of the sample."""
        if not self.viewers.is_active(viewer, now):  # it does not count here, as when its request was refused
            return None
        place = self.locator.place_of_address(request.address)
        network = client_network(request.address)
        self._sessions[viewer] = SessionHealth((place.zone, place.isp))
        self._speeds[viewer] = SessionSpeed(place.isp, wider_network(network))
        if place.zone and viewer not in self._goodputs:  # goodput rates the path from a zone, so it needs one
            self._goodputs[viewer] = Goodput(network, now)
        if len(self._sessions) > SESSIONS_MAX:
            self._halve_sample()
        return self._sessions.get(viewer)  # halving may just have dropped it

    def _halve_sample(self) -> None:
        """Follow only half as many sessions, by one more bit in the mask for their hashes."""
        self._mask = 2 * self._mask + 1
        self._sessions = {
            name: session for name, session in self._sessions.items() if not hash(name) & self._mask
        }

    def _segment(self, target: str, sent_at: float | None = None) -> Segment | None:
        """What live playlists say of a segment; None if it is not live. With `sent_at`, its number is noted."""
        pattern, number, folder = _names_of(target)
        durations = self.durations()
        duration_s = duration_of(pattern, durations)
        if 0 < duration_s < ENDED:  # 0: no live playlist lists it; `ENDED`: its stream is over
            step = 1 if sent_at is None else self._step(pattern, number, sent_at)
            return Segment(pattern, duration_s, number, step)
        duration_s = durations.get(folder, 0)  # other media, such as parts, is known by its folder
        return Segment(folder, duration_s) if 0 < duration_s < ENDED else None

    def _step(self, track: str, number: int, now: float) -> int:
        """Note a segment number of a track, and return the step from one segment's number to the next.

        The step is the smallest difference seen so far, or 1 if there is none yet. It is large if numbers are times.
        """
        if (seen := self._numbers.get(track)) is None:
            seen = _Numbers(number, 0, now)
            self._numbers.put(track, seen)
        if distance := abs(number - seen.newest):
            seen.step = min(seen.step or distance, distance)
            # A number far below the newest means that the encoder has started again.
            if number > seen.newest or distance > _BEHIND_MAX * seen.step:
                seen.newest = number
                seen.advanced_at = now
                self._numbers.move_to_end(track)
        return seen.step or 1

    def _state(self, session: SessionHealth, now: float, *, is_stream_stuck: bool) -> State:
        """The state of a session, corrected by what is known about its stream: that it has ended, or is stuck."""
        duration_s = duration_of(session.track, self.durations())
        if duration_s == ENDED:
            return State.ENDED
        # A player that starts again fetches old segments, and so seems to have a buffer. The numbers show that no
        # session has got anything new.
        seen = self._numbers.get(session.track) if is_stream_stuck else None
        if seen and now > seen.advanced_at + BUFFER_SEGMENTS * duration_s:
            return State.STUCK
        return session.state(now, is_stream_stuck=is_stream_stuck)


def add_surveys(surveys: list[Survey]) -> Survey:
    """The sums of several processes."""
    viewers = dict[tuple[str, str, State], float]()
    refused = Counter[str]()
    for survey in surveys:
        refused.update(survey.refused)
        for key, count in survey.viewers.items():
            viewers[key] = viewers.get(key, 0.0) + count
    paths = sum_paths(item for survey in surveys for item in survey.paths.items())
    by_provider = sum_slowdowns(item for survey in surveys for item in survey.slowdowns.items())
    return Survey(viewers, refused, sum(survey.overflowed for survey in surveys), paths, by_provider)


@lru_cache(maxsize=4096)
def _names_of(target: str) -> tuple[str, int, str]:
    """Pattern, number and folder of a segment."""
    return *split_number(target), folder_of(target)
