"""One session of a viewer: finds a node, fetches segments at a bitrate that fits, and meets errors by its `Rules`."""

import asyncio
import itertools
import random
import time
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import closing, suppress
from dataclasses import dataclass
from urllib.parse import quote, urlsplit

from edge.net.tasks import cancel_and_wait
from edge.player.abr import Adaptation
from edge.player.access import Ticket
from edge.player.client import Client, Response
from edge.player.cmcd import PlayerState
from edge.player.counts import Counts
from edge.player.dash import DashStream
from edge.player.hls import open_hls
from edge.player.hls_js import HlsJs
from edge.player.load_policy import MANIFEST, LoadPolicy
from edge.player.media3 import Media3
from edge.player.playback import Playback
from edge.player.requester import (
    CappedError,
    RateLimit,
    Request,
    Requester,
    RequestError,
    on_tick,
    sleep_until,
    without_cmcd,
)
from edge.player.rules import Action, Failure, Rules, Step
from edge.player.stream import (
    InvalidStreamError,
    PlaybackError,
    Rendition,
    Resource,
    Segment,
    Stream,
    TrackPosition,
    resolve_url,
)
from edge.playlists.parse import HLS, Format, format_of

PLAYERS: dict[str, type[Rules]] = {"hls.js": HlsJs, "Media3": Media3}
START_MAX_S = 10.0  # a start has failed if there is no picture by then
# For a process with many viewers. With the defaults, collections stop them several times a minute.
GC_THRESHOLDS = (20_000, 20, 100)
_BUFFER_MAX_S = 30.0
_PART_MIN_S = 0.05
_NEEDS_KEPT = 32  # initialization sections and keys
_FOUND = 302
_NOT_FOUND = 404


@dataclass(frozen=True, slots=True)
class ViewerProfile:
    """What stays the same in all sessions at one place of the audience."""

    urls: tuple[str, ...]  # of the stream, in order of preference
    ticket: Ticket
    route: bool = False  # whether to request /v1/route first
    screen: tuple[int, int] = (0, 1)  # rank of the screen size, and number of ranks
    language: int = 0
    # The delay of a body at the viewer's own connection, by its size, the seconds that it took, and the time.
    last_mile: Callable[[int, float, float], float] | None = None
    is_patient: bool = True  # False: any error is fatal
    stays: bool = False  # whether the redirect of a playlist holds for all later requests, unlike in hls.js
    route_policy: LoadPolicy = MANIFEST
    manifest_policy: LoadPolicy = MANIFEST
    client: Client | None = None  # None: a new one for each session
    player: str = "hls.js"  # one of `PLAYERS`

    @property
    def rules(self) -> type[Rules]:
        """Those of the player."""
        return PLAYERS[self.player]


@dataclass(frozen=True, slots=True)
class _Source:
    """The stream at one URL, and what the viewer has learned there."""

    stream: Stream
    rules: Rules
    switched: asyncio.Event  # to another pathway


class Viewer:
    """One session; it was `due` to begin at a time, monotonic seconds. Use `watch` or `try_out` once, or `play`."""

    def __init__(
        self,
        profile: ViewerProfile,
        counters: Counts,
        limit: RateLimit | None,
        rng: random.Random,
        due: float,
    ) -> None:
        self._profile = profile
        self._counters = counters
        self._due = due
        client = profile.client or profile.ticket.create_client(profile.urls)
        self._requester = Requester(
            client, counters, limit, self._state_of, profile.ticket.access.cmcd, profile.rules.policy
        )
        self._rng = rng
        self._session_id = f"{profile.ticket.access.run}{rng.getrandbits(64):016x}"
        self._adaptation = Adaptation(profile.screen)
        self._needs: deque[Resource] = deque(maxlen=_NEEDS_KEPT)
        self._stalls_reported = 0
        self._was_refused = False
        self._has_media = asyncio.Event()
        self.segments = 0
        self.stream: Stream | None = None
        self.tracks: list[TrackPosition] = []
        self.playback: Playback | None = None

    @property
    def host(self) -> str:
        """Host and port from which the last playlist or segment came; empty before the first."""
        return self._requester.host

    def states(self, now: float) -> Iterator[str]:
        """The names of the series in which the viewer counts now."""
        if self.playback is None or self.playback.began is None:
            yield "starting"
            if now - self._due > START_MAX_S:
                yield "not_started"
            return
        yield "viewers"
        if self.playback.is_stalled(now):
            yield "stalled"
        if self._adaptation.is_lowered:
            yield "lowered"

    async def watch(self, until: float) -> None:
        """Watch until a time, monotonic seconds. After the last fatal error, the rest of that time is a stall."""
        self._counters.counts["sessions"] += 1
        try:
            with closing(self._requester.client):
                async with asyncio.timeout(until - time.monotonic()):
                    await self._watch(until)
            await sleep_until(until)
        except TimeoutError:
            pass  # the session is over
        finally:
            self._count_playback(time.monotonic())

    async def try_out(self) -> None:
        """Watch at the first URL until this is cancelled; errors are as for `play`."""
        with closing(self._requester.client):
            await self.play(self._profile.urls[0], None)

    async def _watch(self, until: float) -> None:
        """After a fatal error, go on at the next URL, until all have failed without a segment in between."""
        urls = self._profile.urls
        due = self._due
        failed = 0
        for url in itertools.cycle(urls):
            before = self.segments
            with suppress(PlaybackError):  # it is counted
                await self.play(url, due)
            failed = 1 if self.segments > before else failed + 1
            due = time.monotonic()
            if due >= until:  # a failure at the very end has swallowed the timeout
                return
            if failed == len(urls):
                self._counters.counts["gave_up"] += 1
                return
            self._counters.counts["rerouted"] += 1

    def _count_playback(self, now: float) -> None:
        playback = self.playback
        counts = self._counters.counts
        began = playback.began if playback else None
        waited_s = (began or now) - self._due
        counts["waited_s"] += waited_s
        counts["refused_sessions"] += self._was_refused if self.segments else self._requester.was_refused
        counts["failed_starts"] += waited_s > START_MAX_S or (began is None and self._requester.has_failed)
        if playback and began is not None:
            counts["stalled_s"] += playback.stalled_s(now)
            counts["stalls"] += playback.stalls
            counts["watched_s"] += now - began
            counts["skipped"] += sum(track.skipped for track in self.tracks)

    async def play(self, template: str, due: float | None) -> None:
        """Play from a URL until an error is fatal; raises PlaybackError or a group of them. The buffer is kept."""
        self._requester.stays = False
        self._requester.moved = None
        try:
            stream = self.stream = await self._open(self._profile.ticket.url(template), due)
        except PlaybackError as error:
            self._requester.count_failure(error)
            raise
        rules = self._profile.rules(stream, self._adaptation, self._rng)
        source = _Source(stream, rules, asyncio.Event())
        self._requester.lowest_kbps = rules.pathway.variants[0].kbps
        if not self.tracks:
            has_audio = rules.pathway.audio(0, self._profile.language)
            self.tracks = [TrackPosition("v"), TrackPosition("a")] if has_audio else [TrackPosition("av")]
            self.playback = Playback(tuple(track.kind for track in self.tracks))
        for track in self.tracks:
            track.is_strict = False  # until its next segment, for which it may have to wait or jump
        async with asyncio.TaskGroup() as group:
            if rules.steering.server_url:
                group.create_task(
                    rules.steering.follow(self._requester, self._adaptation.throughput, source.switched.set)
                )
            while True:
                await self._play_pathway(source)

    async def _play_pathway(self, source: _Source) -> None:
        """Play until the pathway changes. Requests that still wait at the old one are given up."""
        source.switched.clear()
        self._requester.stays = self._profile.stays
        self._requester.moved = None
        self._adaptation.forget_errors()
        async with asyncio.TaskGroup() as group:
            tasks = []
            for track in self.tracks:
                source.stream.forget(track)
                track.waits_since = None
                tasks.append(group.create_task(self._follow(source, track)))
                if self._profile.is_patient:
                    tasks.append(group.create_task(self._refresh(source, track)))
            await source.switched.wait()
            for task in tasks:
                task.cancel()

    async def _open(self, url: str, due: float | None) -> Stream:
        requester = self._requester
        profile = self._profile
        requester.query = url.partition("?")[2] if profile.ticket.access.keep_query else ""
        if profile.route:
            url = await self._route(url, due)
            due = None
        response = await self._send_first(
            Request(Resource(url), "playlist", due=due, policy=profile.manifest_policy)
        )
        form = format_of(response.body)
        if form in HLS:
            return open_hls(requester, response)
        if form is Format.MPD:
            return DashStream(requester, response, profile.language)
        kind = response.headers.get("Content-Type", "no Content-Type")
        raise InvalidStreamError(f"the response is neither an HLS playlist nor an MPD ({kind})")

    async def _route(self, url: str, due: float | None) -> str:
        """The URL of the stream at the node to which `/v1/route` redirects."""
        parts = urlsplit(url)
        city = self._profile.ticket.city
        target = f"{parts.path}?{parts.query}" if parts.query else parts.path
        route = f"{parts.scheme}://{parts.netloc}/v1/route?path={quote(target, safe='/')}"
        route += f"&zone={quote(city, safe='')}" if city else ""
        response = await self._send_first(
            Request(Resource(route), "route", due=due, expected=(_FOUND,), policy=self._profile.route_policy)
        )
        if response.status != _FOUND or "Location" not in response.headers:
            raise PlaybackError("route without a redirect")
        return without_cmcd(resolve_url(url, response.headers["Location"]))

    async def _send_first(self, request: Request) -> Response:
        send = self._requester.send_with_retries if self._profile.is_patient else self._requester.send
        return await send(request)

    async def _follow(self, source: _Source, track: TrackPosition) -> None:
        """Fetch the segments of a track one after another."""
        assert self.playback
        other = next((candidate for candidate in self.tracks if candidate is not track), None)
        while True:
            if (excess_s := self.playback.ahead_s(track.kind, time.monotonic()) - _BUFFER_MAX_S) > 0:
                await asyncio.sleep(excess_s)
            try:
                segment = await source.stream.next_segment(track, lambda: self._choose(source, track), other)
            except PlaybackError as error:
                track.waits_since = None
                source.stream.forget(track)
                await self._on_playlist_error(source, track, error)
                continue
            is_live_hls = source.stream.protocol == "HLS" and source.stream.is_live
            if track.kind == "a" and is_live_hls and source.rules.loads_video_first:
                await self._has_media.wait()
            track.waits_since = track.waits_since or time.monotonic()
            try:
                has_come = await self._fetch_in_time(track, segment)
            except RequestError as error:
                await self._on_segment_error(source, track, segment, error)
                continue
            track.waits_since = None
            if has_come:
                self._on_segment(track, segment, time.monotonic())
                source.rules.on_segment(track, segment)
                self._adapt(source, track, segment)

    async def _refresh(self, source: _Source, track: TrackPosition) -> None:
        """Go on reloading the playlist while a segment takes long. Its errors reveal a lost server sooner."""
        while True:
            await sleep_until(on_tick(time.monotonic() + track.target_s))
            while track.waits_since and time.monotonic() - track.waits_since >= track.target_s:
                try:
                    await source.stream.refresh(track)
                    break
                except PlaybackError as error:
                    await self._on_playlist_error(source, track, error)

    async def _on_playlist_error(self, source: _Source, track: TrackPosition, error: PlaybackError) -> None:
        if isinstance(error, CappedError):
            self._counters.counts["capped"] += 1
            self._adaptation.on_capped(error.kbps, time.monotonic())
            source.stream.forget(track)
            return
        self._requester.count_failure(error)
        if source.switched.is_set():  # the other track has failed first; this error is not the new pathway's
            return
        step = source.rules.on_playlist_error(self._failure(track, error))
        await self._take_step(source, track, step, error)

    async def _on_segment_error(
        self, source: _Source, track: TrackPosition, segment: Segment, error: RequestError
    ) -> None:
        if source.switched.is_set():
            return
        step = source.rules.on_segment_error(self._failure(track, error), segment)
        await self._take_step(source, track, step, error)
        if step.action is Action.SKIP:
            track.position = segment.next_position
            track.skipped = track.skipped + 1

    def _failure(self, track: TrackPosition, error: PlaybackError) -> Failure:
        assert self.playback
        problem = error.problem if isinstance(error, RequestError) else ""
        return Failure(problem, track, self.playback.ahead_s(track.kind, time.monotonic()))

    async def _take_step(
        self, source: _Source, track: TrackPosition, step: Step, error: PlaybackError
    ) -> None:
        if step.action is Action.FATAL or not self._profile.is_patient:
            raise error
        if step.action is Action.OTHER_BITRATE:
            source.stream.forget(track)
        elif step.action is Action.OTHER_PATHWAY:
            self._counters.counts["rerouted"] += 1
            source.switched.set()
        await asyncio.sleep(step.delay_s)

    def _adapt(self, source: _Source, track: TrackPosition, segment: Segment) -> None:
        """Choose the bitrate again, after a segment."""
        assert self.playback
        if track.kind == "a":
            return
        # Low latency leaves no room for a buffer of several segments, so its parts count in their place.
        unit_s = max(segment.seconds, _PART_MIN_S) if segment.is_part else track.target_s
        pathway = source.rules.pathway
        now = time.monotonic()
        if source.rules.follows_cmsd and self._adaptation.follow_cap(self._requester.cap_kbps, pathway, now):
            self._counters.counts["capped"] += 1
        self._adaptation.update(pathway, self.playback.ahead_s(track.kind, now) / unit_s, now)

    def _choose(self, source: _Source, track: TrackPosition) -> Rendition:
        pathway = source.rules.pathway
        index = self._adaptation.variant(pathway, time.monotonic())
        if track.kind == "a" and (audio := pathway.audio(index, self._profile.language)):
            return audio
        return pathway.variants[index]

    async def _fetch_in_time(self, track: TrackPosition, segment: Segment) -> bool:
        """Whether a segment was fetched. A higher bitrate is given up for the lowest before the buffer runs out."""
        assert self.playback
        limit_s = None
        has_lower = segment.kbps > self._requester.lowest_kbps and not segment.is_part
        if has_lower and self._profile.rules.abandons_slow_segments:
            limit_s = max(track.target_s, self.playback.buffer_s(time.monotonic()) - track.target_s)
        try:
            async with asyncio.timeout(limit_s):
                return await self._fetch(track, segment)
        except TimeoutError:
            assert limit_s
            self._adaptation.on_too_slow(segment.kbps * track.target_s, limit_s)
            return False

    async def _fetch(self, track: TrackPosition, segment: Segment) -> bool:
        if segment.resource is None:
            await asyncio.sleep(0)  # a stream of gaps must not keep other viewers waiting
            return True
        expected = (_NOT_FOUND,) if segment.may_be_late else ()
        request = Request(segment.resource, "segment", track.kind, segment.kbps, expected=expected)
        response = await self._send_with_needs(request, segment)
        if response.status == _NOT_FOUND:
            await asyncio.sleep(segment.seconds / 4)
            return False
        seconds = response.seconds
        counts = self._counters.counts
        if self._profile.last_mile:
            delay_s = self._profile.last_mile(response.size, seconds, time.monotonic())
            await asyncio.sleep(delay_s)
            seconds += delay_s
        counts["parts" if segment.is_part else "segments"] += 1
        counts["media_bytes"] += response.size
        if track.kind != "a":
            self._adaptation.throughput.add(response.size, seconds)
            self._counters.rungs[str(round(segment.kbps))] += 1
            self._counters.on_video(response.url, segment.kbps)
            counts["media_s"] += segment.seconds
        return True

    async def _send_with_needs(self, request: Request, segment: Segment) -> Response:
        """Request a segment, and its initialization section and key unless the viewer has them."""
        assert self.stream
        missing = [resource for resource in segment.needs if resource not in self._needs]
        is_whole_hls = self.stream.protocol == "HLS" and not segment.is_part
        early = None
        if missing and is_whole_hls and self._profile.rules.loads_init_with_segment:
            early = asyncio.create_task(self._requester.send(request))
        try:
            for resource in missing:
                await self._requester.send(Request(resource, "init", "i", segment.kbps))
                self._needs.append(resource)
            return await (early or self._requester.send(request))
        finally:
            if early:
                await cancel_and_wait(early)

    def _on_segment(self, track: TrackPosition, segment: Segment, now: float) -> None:
        assert self.playback
        had_begun = self.playback.began is not None
        track.position = segment.next_position
        track.is_strict = self._profile.rules.is_strict
        self.playback.add(track.kind, segment.seconds, now)
        if not self.segments:
            self._was_refused = self._requester.was_refused
        self.segments += 1
        self._has_media.set()
        if not had_begun and self.playback.began is not None:
            self._counters.on_startup(now - self._due)

    def _state_of(self, request: Request) -> PlayerState:
        playback = self.playback
        now = time.monotonic()
        starved = False
        startup = True
        buffer_s = None
        if playback is not None:
            startup = playback.began is None or playback.is_stalled(now)
            if request.kind in ("segment", "init"):
                starved = playback.stalls > self._stalls_reported
                self._stalls_reported = playback.stalls
                buffer_s = playback.buffer_s(now) if request.kind == "segment" else None
        kbps = request.kbps or None if request.kind != "playlist" else None
        is_dash, is_live = (
            (self.stream.protocol == "DASH", self.stream.is_live) if self.stream else (False, True)
        )
        throughput_kbps = self._adaptation.throughput.kbps
        reported = starved, startup, kbps, buffer_s, throughput_kbps, is_dash, is_live
        return PlayerState(self._session_id, request.object_type, *reported)
