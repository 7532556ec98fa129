"""Fills: one request to the origin for all viewers who wait, and none directly after a failure.

Each fill is a task with a time limit for the response to begin. If a viewer disconnects, it continues for the others.
"""

import asyncio
import logging
from collections import OrderedDict
from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from typing import NamedTuple

from msgspec.structs import replace

from edge.cache.counters import CacheCounters
from edge.cache.fills.bodies_in_flight import BodiesInFlight
from edge.cache.fills.body_completer import BodyCompleter
from edge.cache.fills.large_body import LargeBody
from edge.cache.fills.single_flight import (
    FillFailure,
    FillOutcome,
    FillResult,
    InFlightFill,
    SingleFlight,
    keys_hit,
)
from edge.cache.fills.slice_keys import is_slice
from edge.cache.fills.slices import LargeObjects, has_ranges
from edge.cache.fills.streaming_body import StreamingBody
from edge.cache.fills.upstream import NO_LOOP, CdnLoop, Fetcher, fill_timeout_s, is_blocking_reload
from edge.cache.fills.upstream_response import (
    CIRCULAR,
    NOT_CACHED,
    UpstreamError,
    UpstreamResponse,
    is_server_fault,
)
from edge.cache.keys import BadTargetError, normal_target
from edge.cache.objects import StoredResponse
from edge.cache.playlists.live_windows import LiveWindows
from edge.cache.playlists.upcoming_segments import UpcomingSegmentWaiter
from edge.cache.playlists.versions import Version, compare
from edge.cache.playlists.watched_folders import WatchedFolders
from edge.cache.purge import Purge, path_of
from edge.cache.settings import CacheSettings
from edge.cache.stored_response import NewResponse, ResponseBuilder, conditions, upstream_cache_status
from edge.cache.tiers import TieredStore
from edge.cache.variants import fits_request, variant_key

log = logging.getLogger(__name__)

_FAILURES_MAX = 4096
_MISSING = frozenset({404, 410})
_NO_MEMORY = "no_memory"  # for a body, until the time was over


class _RecentFailure(NamedTuple):
    until: float  # it is not repeated before
    failure: FillFailure
    loop: CdnLoop  # of the request that caused it


class Filler:
    """Fills the store with responses of the origin.

    Args:
        settings: limits and timeouts.
        upstream: sends the requests.
        store: where responses are stored.
        counters: of the cache.
        clock: seconds, monotonic.
    """

    def __init__(
        self,
        settings: CacheSettings,
        upstream: Fetcher,
        store: TieredStore,
        counters: CacheCounters,
        clock: Callable[[], float],
    ) -> None:
        self._settings = settings
        self._store = store
        self._counters = counters
        self._clock = clock
        self._fills = SingleFlight()
        in_flight_max = settings.in_flight_bytes or settings.memory_bytes
        self.bodies = BodiesInFlight(in_flight_max, store.memory, counters)
        store.memory.on_removed = self.bodies.on_removed
        self._upcoming = UpcomingSegmentWaiter(settings, counters)
        self._completer = BodyCompleter(upstream, counters, settings.retry_share)
        self.windows = LiveWindows(settings.services.kept_target)
        self._responses = ResponseBuilder(settings, self.windows, counters, clock)
        self.watched = WatchedFolders()
        self._failures = OrderedDict[str, _RecentFailure]()
        self._large = LargeObjects(
            store, upstream, lambda key, loop: self.fill(key, None, CdnLoop(loop)), settings, self.bodies
        )
        self._closed = False
        # Makes the objects of a restarted stream stale.
        self.on_restart: Callable[[Purge], object] = lambda _: None

    @property
    def in_flight_count(self) -> int:
        """Number of fills in flight."""
        return len(self._fills)

    def in_flight(self, key: str) -> bool:
        """Whether a new request for `key` can wait for a fill in flight."""
        return self._fills.joinable(key) is not None

    def start_fill(
        self,
        key: str,
        stale: StoredResponse | None,
        loop: CdnLoop = NO_LOOP,
        needed: float = 0,
        *,
        shared: bool = True,
    ) -> InFlightFill | FillFailure:
        """Join the fill of `key` that is in flight, or start one.

        Args:
            key: what to request from the origin.
            stale: the stored response; its validator makes the request conditional.
            loop: the CDN-Loop field of the viewer's request.
            needed: how many bytes of the body a range needs, counted from its begin; 0 for the whole body.
            shared: False starts another fill, which nobody can join.

        Returns:
            A failure if the last fill failed a moment ago, or no more fills are allowed.
        """
        if shared and (fill := self._fills.joinable(key)):
            return fill
        recent = self._failures.get(key)
        if recent and recent.until > self._clock() and _applies_to(recent.failure, recent.loop, loop):
            return recent.failure
        if self._closed or len(self._fills) >= self._settings.fills_max:
            reason = "closing" if self._closed else "too_many_fills"
            self._counters.fill_failed(reason)
            return FillFailure(503, reason)
        stale = stale if stale and fits_request(stale) else None  # a 304 would confirm the wrong variant
        fill = self._fills.start(key, lambda fill: self._run(fill, stale), joinable=shared)
        fill.needed, fill.loop = needed, loop  # the task begins later
        return fill

    async def fill(
        self, key: str, stale: StoredResponse | None, loop: CdnLoop = NO_LOOP, needed: float = 0
    ) -> FillOutcome:
        """Wait for the fill of `key`, at most `fill_timeout_s`. Its body may still be arriving, for much longer.

        If the response has a tag that was purged after the fill started and before this call, wait for a second fill.
        If a fill for another request has failed, start one for this request, which may ask more sources. If one has
        failed because it and another node waited for each other, repeat it: the other node has gone on. If the response
        is only for the request that had caused the fill, ask the origin again.

        Args:
            key: what to request from the origin.
            stale: the stored response.
            loop: the CDN-Loop field of the viewer's request.
            needed: how many bytes of the body a range needs; wait for them if there is no Content-Length.
        """
        purges, joins = self._fills.purge_count, self.in_flight(key)
        fill = self.start_fill(key, stale, loop, needed)
        if isinstance(fill, FillFailure):
            return fill
        outcome = await fill.outcome(needed)
        if fill.is_outdated(purges):
            # Any fill in flight started after this call. The stored response may have been purged in the meantime.
            joins, stale = self.in_flight(key), self._store.get(key)
            fill = self.start_fill(key, stale, loop, needed)
            if isinstance(fill, FillFailure):
                return fill
            outcome = await fill.outcome(needed)
        is_circular = isinstance(outcome, FillFailure) and outcome.reason == CIRCULAR
        if (is_circular and not loop.from_peer) or (joins and not _applies_to(outcome, fill.loop, loop)):
            joins = self.in_flight(key)
            fill = self.start_fill(key, stale, loop, needed)
            if isinstance(fill, FillFailure):
                return fill
            outcome = await fill.outcome(needed)
        if joins and isinstance(outcome, FillResult) and _is_for_another_viewer(outcome.response):
            own = self.start_fill(key, stale, loop, needed, shared=False)
            return own if isinstance(own, FillFailure) else await own.outcome(needed)
        return outcome

    async def fill_completely(self, key: str, stale: StoredResponse | None) -> FillOutcome:
        """As `fill`, without a viewer: wait for the complete body, outdated or not."""
        fill = self.start_fill(key, stale)
        return fill if isinstance(fill, FillFailure) else await fill.complete_outcome()

    def purge(self, purge: Purge, matched: Mapping[str, object]) -> None:
        """Make sure that new requests get neither failures nor responses from before a purge.

        Args:
            purge: what was purged.
            matched: keys of the purged stored responses. For a purge by tag, no other keys are known.
        """
        self._fills.purge(purge, matched)
        for key in keys_hit(self._failures, purge, matched):
            del self._failures[key]

    async def close(self) -> None:
        """Cancel all fills. Waiting requests get a 503."""
        self._closed = True
        tasks = self._fills.tasks
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)

    async def _run(self, fill: InFlightFill, stale: StoredResponse | None) -> FillOutcome:
        """Run one fill. There is no `await` between the response and the end, so no purge can come in between."""
        started_at = self._clock()
        try:
            outcome = await self._fetch(fill, stale)
            failed = isinstance(outcome, FillFailure)
            result = outcome.reason if isinstance(outcome, FillFailure) else outcome.origin_status
            log.debug("fill of %s: %s", fill.key.partition("?")[0], result)
            self._counters.fill_ended("failed" if failed else fill.source, self._clock() - started_at)
            service = self._settings.services.counters_of(fill.key)
            service.fills += 1
            service.fill_errors += failed
            service.origin_errors += isinstance(outcome, FillFailure) and is_server_fault(outcome.reason)
            if isinstance(outcome, FillFailure) and self._is_current(fill, ()):
                self._remember_failure(fill, outcome)
            return outcome
        finally:
            self._fills.end(fill)

    def _is_current(self, fill: InFlightFill, tags: Collection[str]) -> bool:
        """Whether no purge since the start of a fill matches its outcome."""
        current = self._fills.complete(fill, tags)
        self._counters.fills_overtaken += fill.shared and not current
        return current

    def _remember_failure(self, fill: InFlightFill, failure: FillFailure) -> None:
        if failure.reason in (NOT_CACHED, CIRCULAR):  # the next request may get the object
            return
        until = self._clock() + self._settings.failure_memory_s
        self._failures[fill.key] = _RecentFailure(until, failure, fill.loop)
        self._failures.move_to_end(fill.key)
        if len(self._failures) > _FAILURES_MAX:
            self._failures.popitem(last=False)

    async def _fetch(self, fill: InFlightFill, stale: StoredResponse | None) -> FillOutcome:
        self._counters.fills += 1
        condition = conditions(stale)
        waits_for_memory = False
        try:
            async with asyncio.timeout(fill_timeout_s(fill.key, self._settings)):
                response = await self._upcoming.wait(
                    fill.key,
                    self.windows.upcoming_s(fill.key),
                    lambda: self._request(fill, condition),
                )
                waits_for_memory = True
                response = await self._reserve_memory(fill.key, response)
            if isinstance(response.body, StreamingBody):  # it may take long, but must not pause for long
                return await self._stream(fill, response, response.body)
        except UpstreamError as error:
            return self._failure(error.reason)
        except TimeoutError:
            return self._failure(_NO_MEMORY if waits_for_memory else "timeout")
        if not isinstance(response.body, LargeBody):
            self._counters.filled_bytes += len(response.body)
        if response.status != 304:
            new = self._responses.create(fill.key, response, replaced=stale)
            return self._store_response(fill, response, self._newest(new, stale))
        if stale is None or not condition:
            return self._failure("not_asked_for")
        self._counters.revalidated += 1
        return self._store_response(fill, response, self._responses.create(fill.key, response, renewed=stale))

    def _newest(self, new: NewResponse, stale: StoredResponse | None) -> NewResponse:
        """`new`, or the stored playlist if that is newer. After a restart, old objects of the stream become stale."""
        now, key = self._clock(), new.response.key
        version = compare(new.response, stale, now)
        if version is Version.OUTDATED and stale and stale.stale_from > now:
            age_s = min(stale.age_s(now), new.response.age_s(now))
            return NewResponse(replace(stale, stored_at=now, initial_age_s=age_s), storable=True)
        if version is Version.RESTARTED:
            folder = path_of(key).rpartition("/")[0] + "/"
            log.info("the live stream in %s has started again; its cached objects are revalidated", folder)
            if folder != "/":  # other streams would be revalidated, too
                asyncio.get_running_loop().call_soon(self.on_restart, Purge("prefix", folder, soft=True))
        return new

    async def _request(self, fill: InFlightFill, condition: Mapping[str, str]) -> UpstreamResponse:
        """Send a request, and note the source of the response."""
        is_repeated = fill.source != ""
        response = await self._large.request(fill.key, condition, fill.loop.field, fill.needed)
        if is_repeated or is_blocking_reload(fill.key):
            fill.source = "waited"
        else:
            fill.source = "origin" if response.age_s is None else "peer"  # only other nodes give an exact age
        return response

    async def _reserve_memory(self, key: str, response: UpstreamResponse) -> UpstreamResponse:
        """Wait until there is memory for a body that arrives.

        A large one is read in slices instead. If the origin has no ranges, it waits, and is then passed on unstored.
        """
        body = response.body
        if not isinstance(body, StreamingBody):
            return response
        if self.bodies.has_space(key, body) or not self._large.may_split(key, response):
            await self.bodies.add(key, body)
            return response
        if not has_ranges(response.headers):
            with suppress(TimeoutError):
                async with asyncio.timeout(self._settings.fill_timeout_s / 2):
                    await self.bodies.add(key, body)
                    return response
        self._counters.fills_split += 1
        return self._large.split(key, response)

    async def _stream(
        self, fill: InFlightFill, response: UpstreamResponse, body: StreamingBody
    ) -> FillOutcome:
        """Give the response to waiting requests while its body arrives, and store it once it is complete."""
        self._counters.streamed += 1
        try:
            new = self._responses.create(fill.key, response)
            stored = self._fills.on_headers(fill, new.response.tags) and new.storable
            via = upstream_cache_status(response.headers)
            fill.headers_received.set_result(FillResult(new.response, response.status, stored, via))
            if is_slice(fill.key):
                assert body.reading
                await body.reading  # its readers request the rest if it is interrupted
            else:
                await self._completer.complete(fill.key, response, body, fill.loop.field)
            complete = replace(new.response, body=body.finish())
            return self._store_response(fill, response, NewResponse(complete, new.storable))
        finally:
            self._counters.filled_bytes += body.received_bytes
            body.cancel()
            self.bodies.end(body)

    def _failure(self, reason: str) -> FillFailure:
        self._counters.fill_failed(reason)
        status = 503 if reason == _NO_MEMORY else 504 if reason.endswith("timeout") else 502
        return FillFailure(status, reason)

    def _store_response(self, fill: InFlightFill, received: UpstreamResponse, new: NewResponse) -> FillResult:
        """Store a complete response if that is allowed. A playlist also says which segments are live and new."""
        key, response = fill.key, new.response
        via = upstream_cache_status(received.headers)
        if received.status == 200 and response.playlist:
            self.windows.learn(key, response.playlist)
            self._on_listed(self.windows.newest(key))
        if not self._is_current(fill, response.tags):  # a newer response may be stored already
            return FillResult(response, received.status, stored=False, via=via)
        stored = new.storable and not self._large.is_passed_on(response.body) and self._store.put(response)
        if not stored:
            self._counters.not_stored += 1
            self._store.drop(key)
        elif newest := self.windows.newest(key):
            self._prefetch(newest)
        return FillResult(response, received.status, stored, via)

    def _on_listed(self, key: str) -> None:
        """Drop a stored 404 for a segment that a playlist now lists, and end the wait for it."""
        if (stored := self._store.peek(key)) and stored.status == 404:
            self._store.drop(key)
        self._upcoming.on_listed(key)

    def _prefetch(self, target: str) -> None:
        """Fill the newest segment of a live playlist, if viewers of this node watch the stream."""
        try:
            key = normal_target(target)
        except BadTargetError:
            return
        is_watched = self.watched.is_watched(key, self._clock())
        if is_watched and not self._store.holds(key) and not self.in_flight(key):
            self._counters.prefetched += 1
            self.start_fill(key, None)

    async def wait_for_newest(self, key: str) -> None:
        """Wait a moment for the fill of the newest segment in the live playlist of `key`."""
        if fill := self._fills.joinable(self.windows.newest(key)):
            await asyncio.wait((fill.task,), timeout=self._settings.edge_wait_s)


def _is_for_another_viewer(response: StoredResponse) -> bool:
    """Whether a request that has joined a fill needs one of its own, rather than the shared one of its variant."""
    if response.personal:
        return True
    return not fits_request(response) and variant_key(response.key, response, {}) == response.key


def _applies_to(outcome: FillOutcome, cause: CdnLoop, other: CdnLoop) -> bool:
    """Whether the outcome of a fill is also right for another request.

    The origin may have refused because of the CDN-Loop field of the request that caused the fill. And a request that
    has passed fewer caches may ask more sources.
    """
    is_shared = cause.client in ("", other.client)
    if isinstance(outcome, FillFailure):
        return is_shared and cause.hops <= other.hops
    return is_shared or outcome.origin_status < 400 or outcome.origin_status in _MISSING
