"""Measures how fast live segments arrive, and does what `edge.decide.origins.link` says about a thin link."""

import asyncio
import time
from collections.abc import Awaitable, Callable, Collection, Coroutine
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from typing import Any, NamedTuple, Protocol

from edge.cache.upstream.fetch import Failure, Fetch, UpstreamError, UpstreamResponse
from edge.decide.origins.link import FAST, LATE, SLOW, ArrivingSegment, OriginLink, is_slow_start
from edge.http.body import ArrivingBody

_CHECKS = 8  # of a slow segment, within its duration
_FAR_BEHIND = 0.75  # of its size; with more, its origin may be as slow for all zones


class Playlists(Protocol):
    """See `edge.cache.live.LiveStreams`."""

    def listed_by(self, target: str) -> str:
        """The live playlist that has a segment at its end."""

    def is_recording(self, target: str) -> bool:
        """Whether an object is DVR or VOD."""


class OtherWay(NamedTuple):
    """Another zone for a response from the origin, or the origin for one from another zone."""

    is_origin: bool
    fetch: Callable[[Fetch], Awaitable[UpstreamResponse]]


class _Link(NamedTuple):
    state: OriginLink
    recordings: asyncio.Lock  # has the fill of a recording while the link is short
    arriving: dict[ArrivingBody, None]  # live segments


@dataclass(eq=False, repr=False)
class OriginLinks:
    """The link to the origins of each service."""

    live: Playlists  # what playlists say of segments
    dwell_s: float  # see `OriginLink`

    def __post_init__(self) -> None:
        self._links: dict[str, _Link] = {}  # by name of the service
        self._tasks: dict[asyncio.Task[None], None] = {}
        self.is_enabled = False
        self.detours = 0  # slow segments that another zone has completed

    @property
    def states(self) -> dict[str, OriginLink]:
        """By name of the service, for those that have had live segments."""
        return {name: link.state for name, link in self._links.items()}

    def state_of(self, service: str) -> OriginLink:
        """That of a service, which is created if it has none."""
        if service not in self._links:
            self._links[service] = _Link(OriginLink(self.dwell_s), asyncio.Lock(), {})
        return self._links[service].state

    def set_enabled(self, *, enabled: bool) -> None:
        """While it is not enabled, nothing is measured or done."""
        self.is_enabled = enabled
        if not enabled:
            self._links.clear()

    def keep_only(self, services: Collection[str]) -> None:
        """Forget the links of all other services."""
        self._links = {name: link for name, link in self._links.items() if name in services}

    def prefers_detour(self, service: str) -> bool:
        """Whether media come faster by way of another zone."""
        return service in self._links and self._links[service].state.prefers_detour

    def prefers_origin(self, service: str) -> bool:
        """Whether media come faster from the origin than through the shield zone."""
        return service in self._links and self._links[service].state.prefers_origin(time.monotonic())

    def is_congested(self, service: str) -> bool:
        """Whether second requests for slow objects would only add to the delay."""
        return service in self._links and self._links[service].state.is_congested(time.monotonic())

    async def wait_for_turn(self, fetch: Fetch) -> ExitStack | None:
        """On a short link, recordings take turns, which begin between live segments. The caller closes its turn.

        Raises:
            UpstreamError: the turn does not come in time, or it is a prefetch or a segment of a withdrawn rendition.
        """
        service = fetch.key.service.name
        target = fetch.key.target
        if not self.is_congested(service):
            return None
        if fetch.is_prefetch:  # copies in other zones are behind the link, too
            raise UpstreamError(Failure.THIN_LINK)
        link = self._links[service]
        # Another node that is refused would fetch it through the same link.
        if self.live.listed_by(target) in link.state.withdrawn and not fetch.cdn_loop.from_peer:
            raise UpstreamError(Failure.THIN_LINK)
        if not (link.state.is_short(time.monotonic()) and self.live.is_recording(target)):
            return None
        try:
            async with asyncio.timeout(fetch.left_s / 2):
                with ExitStack() as turn:
                    await link.recordings.acquire()
                    turn.callback(link.recordings.release)
                    while arriving := [body.reading for body in link.arriving if not body.reading.done()]:
                        await asyncio.wait(arriving)
                    return turn.pop_all()
        except TimeoutError:
            raise UpstreamError(Failure.THIN_LINK) from None

    def watch(
        self, fetch: Fetch, response: UpstreamResponse, other_way: Callable[[], OtherWay | None]
    ) -> None:
        """Measure a response if it is a live segment. One without a size may be sent as slowly as it is encoded."""
        body = response.body
        if not (self.is_enabled and fetch.expected and response.status == 200):
            return
        if not (size := body.size if isinstance(body, ArrivingBody) else len(body)):
            return
        name = fetch.key.service.name
        now = time.monotonic()
        self.state_of(name).on_segment(size, now)
        link = self._links[name]
        segment = ArrivingSegment(self.live.listed_by(fetch.key.target), size, fetch.expected.segment_s, now)
        if isinstance(body, ArrivingBody):
            link.arriving[body] = None
            body.reading.add_done_callback(lambda _: link.arriving.pop(body))
            self._start(self._follow(link.state, fetch, response, segment, other_way))
        if not link.state.prefers_detour:
            return
        if response.age_s is None:  # the origin has sent it, because no other zone has
            if link.state.begin_probe(size, now):
                self._start(self._judge(link.state, response, segment))
        elif (way := other_way()) and link.state.begin_probe(size, now):
            self._start(self._probe(link.state, fetch, way, segment))

    async def close(self) -> None:
        """End all measurements and second requests."""
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)

    async def _follow(
        self,
        state: OriginLink,
        fetch: Fetch,
        response: UpstreamResponse,
        segment: ArrivingSegment,
        other_way: Callable[[], OtherWay | None],
    ) -> None:
        """Estimate again and again when a segment will be complete, until it is."""
        body = response.body
        duration_s = segment.duration_s
        assert isinstance(body, ArrivingBody)
        await _wait_while_fast(response, body, duration_s)
        race = None
        is_late = False
        received = body.received_bytes
        while not body.reading.done() and body.is_kept and not body.was_paused:
            now = time.monotonic()
            elapsed = (now - segment.started_at) / duration_s
            share = elapsed * segment.size_bytes / max(1, body.received_bytes)
            way = other_way() if share > SLOW and not race else None
            if way and state.begin_race(now, from_origin=not way.is_origin):
                race = self._start(self._race(state, fetch.within(duration_s), response, way))
            is_moving = body.received_bytes > received  # else its server is dead, and the link not to blame
            if is_moving and share > SLOW:
                state.on_slow(now)
            if is_moving and share > LATE and elapsed >= LATE / 2:
                state.on_late(segment._replace(delay=share - LATE), now)
                is_late = True
            is_unwanted = share > LATE and elapsed > LATE and not body.is_read
            if segment.playlist in state.withdrawn or (is_unwanted and state.is_short(now)):
                body.abort(UpstreamError(Failure.THIN_LINK))
            received = body.received_bytes
            await asyncio.wait((body.reading,), timeout=duration_s / _CHECKS)
        if is_late and body.received_bytes == segment.size_bytes:  # it may have caught up
            now = time.monotonic()
            state.on_late(segment._replace(delay=(now - segment.started_at) / duration_s - LATE), now)

    async def _race(self, state: OriginLink, fetch: Fetch, first: UpstreamResponse, way: OtherWay) -> None:
        """Complete a body with its copy, if that arrives sooner."""
        body = first.body
        won = False
        assert isinstance(body, ArrivingBody)
        copy = asyncio.create_task(_receive(way, fetch, first.headers.get("ETag", "")))
        try:
            await asyncio.wait((copy, body.reading), return_when=asyncio.FIRST_COMPLETED)
            is_far_behind = body.received_bytes < _FAR_BEHIND * len(body)
            is_completed = copy.done() and body.complete_with(copy.result())
            self.detours += is_completed and not way.is_origin
            won = is_completed and is_far_behind
        finally:
            copy.cancel()
            state.end_race(time.monotonic(), from_origin=not way.is_origin, won=won)

    async def _probe(self, state: OriginLink, fetch: Fetch, way: OtherWay, segment: ArrivingSegment) -> None:
        """Fetch a segment from the origin as well, and give up as soon as that is not fast."""
        with suppress(UpstreamError):
            response = await way.fetch(fetch.within(segment.duration_s))
            try:
                await self._judge(state, response, segment)
            finally:
                response.discard()

    async def _judge(self, state: OriginLink, response: UpstreamResponse, segment: ArrivingSegment) -> None:
        """End the detour if a response of the origin is fast."""
        if isinstance(body := response.body, ArrivingBody):
            await _wait_while_fast(response, body, segment.duration_s)
            if not body.reading.done() or body.reading.cancelled() or body.reading.exception():
                return
        if response.status == 200:
            state.on_fast_probe(time.monotonic())

    def _start(self, work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        task = asyncio.create_task(work)
        self._tasks[task] = None
        task.add_done_callback(self._tasks.pop)
        return task


async def _wait_while_fast(response: UpstreamResponse, body: ArrivingBody, duration_s: float) -> None:
    """Wait for a segment for `FAST`, and up to `LATE` while it comes as fast as it can from so far away."""
    started_at = time.monotonic()
    delay_s = response.delay_s + (response.age_s or 0.0)  # another node may still be receiving it
    await asyncio.wait((body.reading,), timeout=FAST * duration_s)
    while not body.reading.done():
        elapsed_s = time.monotonic() - started_at
        if elapsed_s >= LATE * duration_s or not is_slow_start(body.received_bytes, elapsed_s, delay_s):
            return
        await asyncio.wait((body.reading,), timeout=duration_s / _CHECKS)


async def _receive(way: OtherWay, fetch: Fetch, etag: str) -> bytes:
    """The whole body of the version with this ETag, within the deadline; empty if there is none."""
    with suppress(UpstreamError, TimeoutError):
        response = await way.fetch(fetch)
        try:
            body = response.body
            if response.status != 200 or response.headers.get("ETag", etag) != etag != "":
                return b""
            if isinstance(body, ArrivingBody):
                await asyncio.wait_for(body.reading, fetch.left_s)
                return body.finish()
            return body if isinstance(body, bytes) else b""
        finally:
            response.discard()
    return b""
