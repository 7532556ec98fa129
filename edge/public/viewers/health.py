"""Measures the health of the viewers that one process counts: the main process, or with nginx each worker.

It follows the sessions of the sample (`edge.state.viewers.counts`): it models each player's buffer from its requests,
and reads what the player reports with CMCD. All other sessions cost only their hash. A survey scales the sample up to
all viewers. A track is one rendition, and goodput is the rate at which a session receives media.
"""

from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from functools import lru_cache
from typing import NamedTuple

from edge.cache.durations import ENDED, duration_of
from edge.cache.segment_names import folder_of, split_number
from edge.decide.viewers.path_quality import NetworkPath, PathStats, sum_paths
from edge.decide.viewers.restrictions import REASONS as PLACE_REASONS
from edge.decide.viewers.restrictions import UNKNOWN
from edge.http.cmcd import NOTHING, parse
from edge.http.keys import Kind
from edge.http.request import Request, client_name
from edge.http.response import DEGRADED, FULL
from edge.public.viewers.finished import Finished
from edge.public.viewers.geo import Locator
from edge.state.bounded import BoundedDict
from edge.state.networks import client_network, wider_network
from edge.state.places import ZoneIsp
from edge.state.viewers.active import VIEWER_TTL_S, Viewers
from edge.state.viewers.counts import HASHES, SAMPLE_SIZE, Sampling, Selection, ViewerCounts, limit_for
from edge.state.viewers.place_sums import PlaceSums, PlayerReport, sum_places
from edge.state.viewers.refused import Refusal, RefusedViewers
from edge.state.viewers.session_health import BUFFER_SEGMENTS, Goodput, Segment, SessionHealth, State
from edge.state.viewers.slowdown import SessionSpeed, Slowdown, slowdowns, sum_slowdowns

SURVEY_EVERY_S = 1.0
SESSIONS_MAX = 4 * SAMPLE_SIZE  # with those that are silent, or have come since the last survey
_READ_EVERY_S = 1.0  # parsing CMCD takes longer than all the rest
_VIDEO = frozenset(("v", "av", "m", "i", ""))  # CMCD's types of objects; "": not given
_TRACKS_MAX = 4096
_BEHIND_MAX = 32  # segments; after a lower number, the encoder may have started again
_SILENCE_MAX_S = 45.0  # on a thin path, one segment can take so long
_STICKY_SHARE = 0.8  # of a viewer's requests that come to this node; with less, its goodput varies by chance
_FAILED_FROM = 400
_SERVER_ERROR = 500
_WRONG_RANGE = 416


class Survey(NamedTuple):
    """The viewers of one process at one moment."""

    places: Mapping[ZoneIsp, PlaceSums] = {}  # zone and provider are empty if unknown
    refused: Mapping[str, int] = {}  # by reason
    overflowed: int = 0  # see `RefusedViewers`
    paths: Mapping[NetworkPath, PathStats] = {}  # of the viewers whose zone is known
    slowdowns: Mapping[str, Slowdown] = {}  # by provider
    reports_read: int = 0  # of CMCD, since the start


@dataclass(slots=True, eq=False)
class _Session:
    """All that is known of a session in the sample."""

    hashed: int
    place: ZoneIsp
    goodput: Goodput
    speed: SessionSpeed
    health: SessionHealth = field(default_factory=SessionHealth)
    report: PlayerReport | None = None


@dataclass(slots=True)
class _Numbers:
    """What all sessions have requested of a track."""

    newest: int
    step: int  # see `Segment`; 0: unknown
    advanced_at: float


@dataclass(eq=False, repr=False)
class HealthMeter:
    """Follows sessions and refusals."""

    viewers: Viewers  # counts the viewers of this process, and has their hashes
    locator: Locator  # finds their places
    durations: Callable[[], Mapping[str, float]]  # returns `LiveStreams.durations` of the whole node

    def __post_init__(self) -> None:
        self._refused = RefusedViewers()
        self._sessions: dict[str, _Session] = {}  # by viewer
        self._below = HASHES  # sessions with a lower hash are followed
        self._states = dict[int, State]()  # by hash, as of the last survey
        self._reports_read = 0
        self._numbers = BoundedDict[str, _Numbers](_TRACKS_MAX)  # track → its newest segment number

    def on_request(
        self,
        viewer: str,
        done: Finished,
        now: float,
        request: Request | None = None,
        *,
        is_variant: bool = False,
    ) -> None:
        """Note a viewer's request for an object. A successful one also ends the viewer's count as refused."""
        status = done.status
        if status < _FAILED_FROM:
            self._refused.remove(viewer)
        session = self._sessions.get(viewer)
        if session is None and self.viewers.hash_of(viewer) < self._below:
            session = self._begin(viewer, done.address, request, now)
        if session is None or done.kind is Kind.OTHER:
            return
        health = session.health
        session.goodput.requested_at = now
        if done.kind is Kind.PLAYLIST:
            health.playlist = done.path
            said = parse(done.cmcd, done.cmcd_fields) if health.is_empty(None, now) else NOTHING
            health.on_playlist(now, has_stalled=said.bs or said.su)
            session.speed.on_playlist(done.ended_s)
        else:
            session.speed.on_media(done.began_s)
        # An error of the client counts only for a session that has played a live segment.
        if status >= _SERVER_ERROR or (status >= _FAILED_FROM and status != _WRONG_RANGE and health.track):
            health.on_failure(self._segment(done.target), now)
        elif done.segment:
            self._on_segment(session, self._segment(done.target, now, is_variant=is_variant), done, now)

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

    def count(self, selection: Selection, sampling: Sampling, now: float) -> ViewerCounts:
        """Count the watching and the refused viewers, for a comparison with other nodes."""
        self.viewers.use(sampling)
        watching = self.viewers.by_stream(selection, now, self._states)
        return ViewerCounts(watching, self._refused.count(selection, now))

    def survey(self, is_stuck: Callable[[str], bool], now: float) -> Survey:
        """The states of all viewers, what their players report, and the quality of their network paths.

        Viewers who also use other nodes count in full, except in the paths. `is_stuck` says whether the playlist at a
        path has stopped advancing.
        """
        total = self.viewers.count(now, share=1)
        self._forget(now)
        active = {
            session: self.viewers.weight(name, now)
            for name, session in self._sessions.items()
            if self.viewers.is_active(name, now)
        }
        scale = total / sum(active.values()) if active else 0.0
        states = {session: self._state(session.health, is_stuck, now) for session in active}
        # The viewers of a stuck stream may wait for an answer long before their buffers are empty.
        self._states = {
            session.hashed: State.STUCK if is_stuck(session.health.playlist) else state
            for session, state in states.items()
        }
        places = sum_places(
            (
                session.place,
                PlaceSums.of_session(
                    states[session], session.report, session.goodput.network, scale * weight
                ),
            )
            for session, weight in active.items()
        )
        # Each path gets its number of viewers from these sums, and its quality from the samples.
        by_place = [
            (NetworkPath(place, ""), PathStats(viewers=sums.count() * self.viewers.share))
            for place, sums in places.items()
            if place[0]
        ]
        return Survey(
            places,
            self._refused.by_reason(now),
            self._refused.overflowed,
            sum_paths((*by_place, *self._path_samples(states, now))),
            slowdowns((session.speed for session in active), now),
            self._reports_read,
        )

    def _on_segment(self, session: _Session, segment: Segment | None, done: Finished, now: float) -> None:
        session.goodput.on_segment(segment, done.size_bytes, now)
        if segment:
            session.speed.on_segment(segment, done.size_bytes, now)
        said = NOTHING
        fields = done.cmcd_fields
        if text := done.cmcd + "".join(fields):
            # The player may report a buffer starvation (bs), or refute an empty buffer with its length (bl).
            is_urgent = "bs" in text or session.health.is_empty(segment, now)
            if is_urgent or not session.report or now >= session.report.at + _READ_EVERY_S:
                said = parse(done.cmcd, fields)
        if said is not NOTHING and said.ot in _VIDEO:
            session.report = session.report or PlayerReport()
            session.report.add(said.br, said.mtp, now, has_stalled=said.bs)
            self._reports_read += 1
        took_s = done.ended_s - done.began_s
        session.health.on_segment(
            segment, now, took_s=took_s, buffer_s=(said.bl or 0) / 1000, has_stalled=said.bs
        )

    def _begin(self, viewer: str, address: str, request: Request | None, now: float) -> _Session | None:
        """Begin to follow a session. If there are too many, it is tried again at its next request."""
        if len(self._sessions) >= SESSIONS_MAX:
            return None
        zone, _, isp = self.locator.place(request) if request else self.locator.place_of_address(address)
        network = client_network(address)
        speed = SessionSpeed(isp, wider_network(network))
        hashed = self.viewers.hash_of(viewer)
        session = self._sessions[viewer] = _Session(hashed, (zone, isp), Goodput(network, now), speed)
        return session

    def _forget(self, now: float) -> None:
        """Adapt the limit of the sample to the audience. Forget the sessions above it, and those that have ended."""
        self._below = limit_for(len(self.viewers))
        has_room = len(self._sessions) < SESSIONS_MAX // 2
        silent_since = now - (_SILENCE_MAX_S if has_room else VIEWER_TTL_S)
        self._sessions = {
            name: session
            for name, session in self._sessions.items()
            if session.hashed < self._below and session.goodput.requested_at > silent_since
        }

    def _path_samples(
        self, states: Mapping[_Session, State], now: float
    ) -> Iterator[tuple[NetworkPath, PathStats]]:
        """One sample of the network path for each address: that of the first of its viewers with a known goodput."""
        # This node gets only this share of a viewer's requests, so the goodput is scaled up by it.
        share = self.viewers.share
        networks = set[str]()
        for session, state in states.items():
            goodput = session.goodput
            # Goodput rates the path from a zone, so it needs one.
            if not session.place[0] or state not in (State.WELL, State.RECOVERED, State.LATE):
                continue
            if (kbps := goodput.measure(now)) is None or goodput.network in networks:
                continue
            networks.add(goodput.network)
            is_slow = share >= _STICKY_SHARE and goodput.is_slow(kbps)
            sample = PathStats.of_address(kbps / share, has_stalled=state is not State.WELL, is_slow=is_slow)
            yield NetworkPath(session.place, ""), sample

    def _segment(
        self, target: str, sent_at: float | None = None, *, is_variant: bool = False
    ) -> Segment | None:
        """What live playlists say of a segment; None if it is not live. With `sent_at`, its number is noted."""
        pattern, number, folder = _names_of(target)
        durations = self.durations()
        duration_s = duration_of(pattern, durations)
        if 0 < duration_s < ENDED:  # 0: no live playlist lists it; `ENDED`: its stream is over
            step = 1 if sent_at is None else self._step(pattern, number, sent_at)
            return Segment(pattern, duration_s, number, step, is_variant)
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

    def _state(self, session: SessionHealth, is_stuck: Callable[[str], bool], now: float) -> State:
        """The state of a session, corrected by what is known about its stream: that it has ended, or is stuck."""
        duration_s = duration_of(session.track, self.durations())
        if duration_s == ENDED:
            return State.ENDED
        is_stream_stuck = is_stuck(session.playlist)
        # A player that starts again fetches old segments, and so seems to have a buffer. The numbers show that no
        # session has got anything new.
        seen = self._numbers.get(session.track) if is_stream_stuck else None
        if seen and now > seen.advanced_at + BUFFER_SEGMENTS * duration_s:
            return State.STUCK
        return session.state(now, is_stream_stuck=is_stream_stuck)


def add_surveys(surveys: list[Survey]) -> Survey:
    """The sums of several processes."""
    return Survey(
        sum_places(item for survey in surveys for item in survey.places.items()),
        sum((Counter(survey.refused) for survey in surveys), Counter[str]()),
        sum(survey.overflowed for survey in surveys),
        sum_paths(item for survey in surveys for item in survey.paths.items()),
        sum_slowdowns(item for survey in surveys for item in survey.slowdowns.items()),
        sum(survey.reports_read for survey in surveys),
    )


@lru_cache(maxsize=4096)
def _names_of(target: str) -> tuple[str, int, str]:
    """Pattern, number and folder of a segment."""
    return *split_number(target), folder_of(target)
