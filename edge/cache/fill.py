"""One fill: from the first request to a source until the response is stored. `edge.cache.collapse` starts it."""

import asyncio
import logging
from collections.abc import Collection
from contextlib import suppress
from dataclasses import KW_ONLY, dataclass
from enum import Enum

from msgspec import Struct, field
from msgspec.structs import replace

from edge.cache.bodies_in_flight import BodiesInFlight
from edge.cache.counters import CacheCounters
from edge.cache.large_objects import LargeObjects
from edge.cache.shared_limit import FillClaim, Priority, SharedLimit
from edge.cache.storing import NewResponse, ResponseBuilder, conditions
from edge.cache.tiers import TieredStore
from edge.cache.upstream.fetch import MISSING, Failure, Fetch, UpstreamError, UpstreamResponse
from edge.cache.upstream.peer import is_stale_copy
from edge.cache.upstream.sources import Sources
from edge.cache.versions import Versions
from edge.http.body import LARGE_BYTES, ArrivingBody, LargeBody
from edge.http.fields import joined_field
from edge.http.keys import CacheKey, Kind
from edge.http.observer import Observer
from edge.http.ranges import parse_content_range
from edge.http.response import StoredResponse

log = logging.getLogger(__name__)

_HOLD_TRIES = 4  # after the first answer that a segment is missing
_UNANSWERED_S = 8.0  # then its connection may be lost, and new requests get another fill
_SHARED_S = 5.0  # of a body that may be endless; nginx's proxy_cache_lock_timeout
_UNREAD_MAX_S = 1.0  # of a body that is passed on
_CACHE_STATUS_MAX = 512  # characters


class State(Enum):
    """What a fill does at the moment."""

    REQUESTING = "waits for the header of a response"
    HOLDING = "waits for an expected segment that the origin does not have yet"
    RESERVING = "waits for memory for the body"
    RECEIVING = "receives a body that viewers read meanwhile"
    RESUMING = "requests the rest of an interrupted body"
    PASSING = "passes on a body that may be huge or endless, as long as somebody reads it"
    DONE = "has ended with a response"
    FAILED = "has ended without one"


class FillResult(Struct, frozen=True):
    """A response for the requests that wait. The body may still be arriving."""

    response: StoredResponse
    origin_status: int
    stored: bool  # or will be, once the body is complete
    via: str = ""  # Cache-Status of the caches that it came through, to which this cache adds (RFC 9211 §2)
    is_stale_copy: bool = False  # from a node whose own fill has failed


Outcome = FillResult | Failure


class Fill(Struct, eq=False):
    """A fill in flight. A purge may mark it in any state; requests that already wait still get its response."""

    fetch: Fetch  # of the request that caused it
    stale: StoredResponse | None  # its validators make the request conditional
    claim: FillClaim  # with the highest priority of the requests that have joined
    is_shared: bool  # False: only one request waits for it
    started_at: float = field(default_factory=lambda: asyncio.get_running_loop().time())
    state: State = State.REQUESTING
    source: str = ""  # for metrics: origin or peer; `waited` if the object did not exist at first
    is_purged: bool = False  # for certain, because of its key or that of a stored response
    purged_tags: dict[str, int] = field(default_factory=dict)  # since its start, with the number of the purge
    tags: Collection[str] = ()  # of the response, once its header has arrived
    listing: Fetch | None = None  # a request for the object as a listed one, if that came while it was held
    listed: asyncio.Event = field(default_factory=asyncio.Event)  # set when a playlist lists the object
    streamed: FillResult | None = None  # from `RECEIVING` on
    answered: asyncio.Event = field(default_factory=asyncio.Event)  # set with `streamed` or `ended`
    ended: asyncio.Future[Outcome] = field(default_factory=asyncio.Future)

    @property
    def is_current(self) -> bool:
        """Whether no purge since its start matches it, as far as its tags are known."""
        return not self.is_purged and self.purged_tags.keys().isdisjoint(self.tags)

    def on_listed(self, listing: Fetch) -> None:
        """A playlist lists the object for which it waits in `HOLDING`."""
        self.listing = listing
        self.listed.set()

    def as_listed(self, fetch: Fetch) -> Fetch:
        """Its request, with what it has learned while it was held."""
        return (
            replace(fetch, expected=self.listing.expected, source=self.listing.source)
            if self.listing
            else fetch
        )

    @property
    def is_joinable(self) -> bool:
        """Whether a new request may wait for it. One that stalls keeps only the requests that it has."""
        if self.streamed and isinstance(body := self.streamed.response.body, ArrivingBody):
            is_open = body.is_shared and not body.is_stalled
        else:
            waited_s = asyncio.get_running_loop().time() - self.started_at
            is_open = waited_s < _UNANSWERED_S or self.fetch.origin_hold_s > 0
        return is_open and self.is_shared and self.is_current


@dataclass(eq=False, repr=False)
class Filler:
    """Takes fills through their states."""

    sources: Sources  # send the requests. Their settings and clock are those of the cache.
    store: TieredStore  # where responses are stored
    counters: CacheCounters
    versions: Versions  # decide what is kept of live streams
    _: KW_ONLY
    observer: Observer  # of fills

    def __post_init__(self) -> None:
        settings = self._settings = self.sources.origins.settings
        clock = self._clock = self.sources.origins.clock
        self._live = self.versions.live
        bytes_max = settings.in_flight_bytes or settings.memory_bytes
        self.bodies = BodiesInFlight(bytes_max, self.store, self.counters, self.sources.origins.services)
        self.large = LargeObjects(self.store, settings.object_max_bytes)
        self._responses = ResponseBuilder(settings, self._live, self.counters, clock)
        self._holds = SharedLimit(settings.holds_max)
        self._holding: set[Fill] = set()

    async def run(self, fill: Fill) -> Outcome:
        """Run a fill until it is `DONE` or `FAILED`."""
        settings = self._settings
        key = fill.fetch.key
        is_known = key.kind is not Kind.PLAYLIST or self._live.has_been_live(key.target)
        is_live = fill.claim.priority is Priority.LIVE and is_known
        timeout_s = settings.live_timeout_s if is_live else settings.other_timeout_s
        timeout_s = max(timeout_s, settings.blocking_timeout_s if key.is_blocking_reload else 0.0)
        fetch = fill.fetch.within(timeout_s)
        fetch = replace(fetch, fields=conditions(fill.stale), claim=fill.claim, stale=fill.stale)
        with self.observer.fill(key) as on_failure:
            try:
                response = await self._request(fill, fetch)
                if response.status in MISSING and fetch.expected:
                    hold_s = min(fetch.expected.segment_s / 2, settings.hold_max_s, timeout_s / 2)
                    # If another node has held the request already, no time is left.
                    response = await self._hold(fill, fetch, response, hold_s - (timeout_s - fetch.left_s))
                    fetch = fill.as_listed(fetch)
                if isinstance(response.body, ArrivingBody):
                    response = await self._reserve(fill, fetch, response, response.body)
                if isinstance(response.body, ArrivingBody):
                    return await self._receive(fill, fetch, response, response.body)
                if response.status == 304 and not fetch.fields:
                    raise UpstreamError(Failure.NOT_ASKED_FOR)
            except UpstreamError as error:
                log.debug("fill of %s: %s", key.path, error.failure)
                on_failure(error.failure.value)
                self.versions.streams.on_failure(key, error.failure)
                fill.state = State.FAILED
                return error.failure
            self.counters.revalidated += response.status == 304
            self._count_bytes(response, 0 if isinstance(response.body, LargeBody) else len(response.body))
            return self._finish(fill, response, self._create(fetch, response))

    async def _request(self, fill: Fill, fetch: Fetch) -> UpstreamResponse:
        """The response for the object or slice. If slices are to be requested instead, it has a `LargeBody`."""
        fill.state = State.REQUESTING
        large = self.large
        fetch_from = self.sources.fetch
        if fetch.key.slice:
            response = large.take_slice(fetch.key) or large.check_slice(
                fetch.key, await fetch_from(large.slice_fetch(fetch))
            )
        else:
            probe = large.probe(fetch)
            found = large.from_probe(fetch, await fetch_from(probe)) if probe else None
            response = large.without_large_body(fetch, found or await fetch_from(fetch))
        has_waited = fill.source or fetch.key.is_blocking_reload
        fill.source = "waited" if has_waited else "origin" if response.age_s is None else "peer"
        return response

    async def _hold(
        self, fill: Fill, fetch: Fetch, response: UpstreamResponse, hold_s: float
    ) -> UpstreamResponse:
        """After a `response` that a segment is missing, ask a few times within `hold_s`, and once it is listed."""
        if hold_s <= 0 or not self._holds.has_space(fill.claim):
            return response
        self.counters.held += 1
        self._holding.add(fill)
        self._holds.count(fill, fill.claim)
        try:
            for _ in range(_HOLD_TRIES):
                fill.state = State.HOLDING
                with suppress(TimeoutError):
                    async with asyncio.timeout(hold_s / _HOLD_TRIES):
                        await fill.listed.wait()
                fill.listed.clear()
                if (response := await self._request(fill, fill.as_listed(fetch))).status not in MISSING:
                    return response
        finally:
            self._holding.remove(fill)
            self._holds.release(fill)
        self.counters.held_in_vain += 1
        return response

    async def _reserve(
        self, fill: Fill, fetch: Fetch, response: UpstreamResponse, body: ArrivingBody
    ) -> UpstreamResponse:
        """Wait until there is memory for a body. A large one does not wait, and is read in slices instead."""
        fill.state = State.RESERVING
        key = fetch.key
        is_large = response.status == 200 and not key.slice and (body.size or 0) > LARGE_BYTES
        if is_large and not self.bodies.has_space(key.text, body, fill.claim):
            self.counters.fills_split += 1
            return self.large.split(fetch, response)
        with suppress(TimeoutError):
            async with asyncio.timeout(min(fetch.left_s, self._settings.live_timeout_s)):
                await self.bodies.add(key.text, body, fill.claim)
                return response
        raise UpstreamError(Failure.NO_MEMORY)

    async def _receive(
        self, fill: Fill, fetch: Fetch, response: UpstreamResponse, body: ArrivingBody
    ) -> FillResult:
        """Give the response to waiting requests while its body arrives. That may take long, but not pause for long."""
        self.counters.streamed += 1
        if origin := self.sources.origins.by_service.get(fill.claim.service):
            origin.resumes.add(self._settings.retry_share)
        try:
            new, storable = self._create(replace(fetch, stale=None), response)
            fill.state = State.RECEIVING
            fill.tags = new.tags
            fill.streamed = _result(response, new, stored=storable and fill.is_current)
            fill.answered.set()
            is_worth_it = fetch.expected or fetch.is_prefetch or (storable and body.size is not None)
            with suppress(TimeoutError):
                async with asyncio.timeout(None if is_worth_it else _SHARED_S):
                    await body.wait_until(lambda: body.reading.done() or not body.is_kept)
            while not body.reading.done():
                fill.state = State.PASSING
                body.stop_sharing()
                if new.ttl_s(self._clock()) <= 0 or not body.may_grow(body):
                    body.pass_on()
                await asyncio.wait((body.reading,), timeout=_UNREAD_MAX_S)
                if not (body.is_read or body.reading.done()):
                    return self._finish(fill, response, NewResponse(new, storable=False))
            if isinstance(error := body.reading.exception(), UpstreamError):
                await self._resume(fill, response.headers.get("ETag", ""), body, error)
            content = body.finish()
            complete = replace(new, body=content) if body.is_kept else new
            return self._finish(fill, response, NewResponse(complete, storable and body.is_kept))
        finally:
            self._count_bytes(response, body.received_bytes)
            body.cancel()
            self.bodies.end(body)

    async def _resume(self, fill: Fill, etag: str, body: ArrivingBody, error: UpstreamError) -> None:
        """Complete a body by a range request, so that viewers notice nothing; raise `error` if that is impossible.

        With a strong validator in If-Range, the server sends the rest of the same body or a new one (RFC 9110 §13.1.5).
        The readers of a slice request its rest themselves.
        """
        may_resume = error.failure.is_servers_fault and etag.startswith('"') and body.is_kept
        origin = self.sources.origins.by_service.get(fill.claim.service)
        if not may_resume or fill.fetch.key.slice or not (origin and origin.resumes.take(0.0)):
            raise error
        fill.state = State.RESUMING
        missing = body.received_bytes
        fetch = replace(fill.fetch, fields={"Range": f"bytes={missing}-", "If-Range": etag}, claim=fill.claim)
        try:
            rest = await self.sources.fetch(fetch.within(self._settings.other_timeout_s))
        except UpstreamError:
            raise error from None
        first, last, size = parse_content_range(rest.headers) or (-1, -1, -1)
        is_rest = rest.status == 206 and rest.headers.get("ETag") == etag and body.size in (None, size)
        try:
            if not is_rest or (first, last, len(rest.body)) != (missing, size - 1, size - missing):
                raise error
            if size > self._settings.object_max_bytes:
                raise error
            if isinstance(rest.body, ArrivingBody):
                await rest.body.reading
            content = rest.body.finish() if isinstance(rest.body, ArrivingBody) else rest.body
        finally:
            rest.discard()
        assert isinstance(content, bytes)
        body.add(content)
        self.counters.resumed += 1

    def _count_bytes(self, response: UpstreamResponse, size_bytes: int) -> None:
        self.counters.filled_bytes += size_bytes
        if response.age_s is None:
            self.counters.origin_bytes += size_bytes

    def _create(self, fetch: Fetch, response: UpstreamResponse) -> NewResponse:
        return self._responses.create(fetch, response, self.versions.completeness(fetch, response))

    def _finish(self, fill: Fill, received: UpstreamResponse, new: NewResponse) -> FillResult:
        """Store a complete response if that is allowed."""
        key = fill.fetch.key
        log.debug("fill of %s: %s", key.path, received.status)
        response, storable = self.versions.newest(key, received, new, self.store.peek(key.text) or fill.stale)
        fill.state = State.DONE
        fill.tags = response.tags
        if received.status == 200:
            self._live.on_filled(key)
        if response.playlist and (received.status == 200 or self._live.is_live(key)):
            self.learn(key, response)
        is_overtaken = self.versions.is_overtaken(fill.as_listed(fill.fetch), response, fill.stale)
        if is_overtaken or not fill.is_current:  # a newer response may be stored already
            self.counters.fills_overtaken += 1
            return _result(received, response, stored=False)
        storable = storable and (fill.is_shared or response.status == 200)
        stored = storable and self.store.put(response)
        self.counters.not_stored += not stored
        if not stored and fill.is_shared and response.status != 429:  # a 429 says nothing about the object
            self.store.drop(key.text)
        return _result(received, response, stored=stored)

    def learn(self, key: CacheKey, playlist: StoredResponse) -> None:
        """Take over a version of a playlist, and end the waits for segments that it lists."""
        listed = self.versions.learn(key, playlist)
        for fill in self._holding if listed else ():
            if fill.fetch.key.target in listed:
                fill.on_listed(self.versions.describe(Fetch(fill.fetch.key)))


def _result(received: UpstreamResponse, response: StoredResponse, *, stored: bool) -> FillResult:
    """What the waiting requests get. A very long Cache-Status is not passed on."""
    status = joined_field(received.headers, "Cache-Status")
    via = status if len(status) <= _CACHE_STATUS_MAX else ""
    return FillResult(response, received.status, stored, via, is_stale_copy(received))
