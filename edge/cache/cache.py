"""The HTTP cache of a node. It finds stored responses, waits for fills, and serves stale if the origin fails."""

import asyncio
import math
import time
from collections.abc import Callable
from contextlib import nullcontext, suppress
from pathlib import Path

from msgspec.structs import replace

from edge.cache.backend import Figures
from edge.cache.base import DEFAULT_PREWARM, NO_LISTENERS, Listeners, NodeCache, PrewarmOptions, PrewarmResult
from edge.cache.broadcast_file import BroadcastFile
from edge.cache.collapse import Fills
from edge.cache.fill import Filler
from edge.cache.linked_paths import linked_paths
from edge.cache.lookup import Lookup, is_usable_on_error, look_up, size_needed
from edge.cache.purge import Purge
from edge.cache.slices import SlicedBody, SliceReader
from edge.cache.tiers import TieredStore
from edge.cache.upstream import peer
from edge.cache.upstream.fetch import CdnLoop, Failure, Fetch
from edge.cache.upstream.origin import Origins
from edge.cache.upstream.sources import Cluster, Sources
from edge.cache.upstream.stream_check import check_stream
from edge.cache.versions import Versions
from edge.config import MonsoonConfig
from edge.config.services import ServiceTable
from edge.decide.origins.stream_checks import StreamCheck
from edge.http.body import ArrivingBody, BrokenBodyError, ChangedBodyError, LargeBody, OpenEndedBody
from edge.http.explain import explain_not_stored, reason_not_stored
from edge.http.keys import MEDIA, CacheKey, Kind, is_slice
from edge.http.observer import NO_OBSERVER, Observer
from edge.http.ranges import ByteSpan, UnsatisfiableError, bytes_needed, is_not_modified, requested_range
from edge.http.request import Client, Request
from edge.http.response import Completeness, Response, StoredResponse, failure_response, text_response
from edge.http.variants import fits, variant_key
from edge.playlists.parse import parse_playlist

LOOP_MAX_BYTES = 1024  # of a CDN-Loop field; a longer one has passed far too many caches
_EARLY = Completeness.EARLY
_ROUNDING_S = 0.001  # of times that were on disk
_PIECEWISE_BYTES = 1024 * 1024  # larger media is sent in pieces


class EdgeCache(NodeCache):
    """The cache of one process.

    Args:
        origins: of all services. Their name, settings, services and clock are those of the cache.
        cluster: other nodes to ask first; None: only origins are asked.
        wall: seconds since 1970, for what is on disk.
        observer: of fills.
        monsoon: when remedies begin and end.
        broadcast_path: see `BroadcastFile`; None: no object outlives the process.
        listeners: are told what the cache notices.
    """

    def __init__(
        self,
        origins: Origins,
        cluster: Cluster | None = None,
        wall: Callable[[], float] = time.time,
        observer: Observer = NO_OBSERVER,
        monsoon: MonsoonConfig | None = None,
        *,
        broadcast_path: Path | None = None,
        listeners: Listeners = NO_LISTENERS,
    ) -> None:
        super().__init__(origins, monsoon or MonsoonConfig(), wall, listeners)
        self._wall = wall
        self.store = TieredStore(origins.settings, self.counters, self._clock, wall)
        self._versions = Versions(
            self.store,
            self.live,
            self.streams,
            self._clock,
            listeners.on_new_content,
            listeners.announce_restart,
        )
        self._broadcast_file = broadcast_path and BroadcastFile(
            broadcast_path, self._versions.broadcasts, self._clock
        )
        self._sources = Sources(
            origins, self.counters, self.purges, cluster, self.remedies, streams=self.streams
        )
        filler = Filler(self._sources, self.store, self.counters, self._versions, observer=observer)
        self.bodies = filler.bodies
        self.fills = Fills(filler, origins, self.store, self.counters, self._versions, listeners.on_playlist)
        self._slices = SliceReader(self.store, self.fills, filler, origins.settings)
        self._gap_at = -math.inf  # what has been stale since then may be purged, so viewers wait for its fill

    def lookup(self, request: Request) -> Response | None:
        """The whole response, if a fresh one is in memory. Otherwise `fill` has to follow."""
        key = request.key
        now = self._clock()
        stored = self.store.get(key.text)
        if request.client is Client.PEER:
            stored = _if_accepted(request, self._for_peer(request, stored))
        elif key.kind in MEDIA:
            self.live.on_viewer_request(key.path)
        if stored and (stored.varies or stored.digest or request.forwarded):
            variant = _variant_key(request, key, stored)
            stored = _if_fitting(request, self.store.get(variant.text) if variant else stored)
        if stored is None or isinstance(stored.body, LargeBody):
            return None
        is_hit = look_up(stored, now, size_needed(request, stored, self.live, now)) is Lookup.HIT
        return self._hit(request, stored, now) if is_hit else None

    def _for_peer(self, request: Request, stored: StoredResponse | None) -> StoredResponse | None:
        """Learn what another node knows of the object. It may have a playlist that this one lacks."""
        key = request.key
        source = peer.source_in(request.headers)
        if source.stream and not source.origin and key.kind not in MEDIA:
            self.streams.on_name(key.path, source.stream)
        if stored and (expected := peer.expected_by(request.headers)) and expected.is_listed:
            return self._versions.confirm(stored, self.streams.media_source(source.stream, source.origin))
        return self._versions.confirm_init(stored, source) if stored and key.kind is Kind.INIT else stored

    async def fill(self, request: Request) -> Response:
        """The whole response, from disk or from a fill. A stale one is served as far as that is allowed."""
        for _ in range(2):
            try:
                response = await self._find(request, request.key)
                if isinstance(response.body, SlicedBody):
                    await _begin_sliced(request, response, response.body)
            except ChangedBodyError:  # the origin has just replaced a large body
                continue
            except BrokenBodyError:
                break
            return response
        return failure_response(502, "the origin's response is incomplete\n")

    async def _find(self, request: Request, key: CacheKey) -> Response:
        stored = self.store.peek(key.text)
        from_disk = stored is None and (stored := await self.store.load(key.text)) is not None
        if stored and (variant := _variant_key(request, key, stored)):
            return await self._find(request, variant)
        stored = _if_accepted(request, _if_fitting(request, stored))
        now = self._clock()
        size_min = size_needed(request, stored, self.live, now)
        found = look_up(stored, now, size_min)
        if stored and found is Lookup.HIT:
            self.counters.disk_hits += from_disk
            return self._hit(request, stored, now)
        if stored and stored.stale_from <= self._gap_at:
            found = Lookup.REVALIDATE
        fetch = self._fetch_for(request, key, size_min)
        if refusal := self._refusal(request, fetch):
            return refusal
        if stored and found is Lookup.STALE_REFRESH:
            self.fills.start(Fetch(key, fetch.forwarded, fetch.cdn_loop, source=fetch.source), stored)
            self.counters.stale_served += 1
            return self._respond(request, stored, f'"{self._name}"; hit; ttl={int(stored.ttl_s(now))}', now)
        status = f'"{self._name}"; fwd={found.value}'
        collapsed = self.fills.joinable(fetch) is not None
        self.counters.collapsed += collapsed
        self.counters.misses += not collapsed
        policy = self.remedies.stale_policy(key)
        # The fill continues after this time, and later requests get its response.
        has_substitute = stored and is_usable_on_error(request, stored, policy, now)
        patience_s = policy.patience_s if has_substitute else None
        try:
            async with nullcontext() if patience_s is None else asyncio.timeout(patience_s):
                outcome = await self.fills.outcome(fetch, stored)
        except TimeoutError:
            return await self._on_failure(request, key, Failure.SLOW, status, now)
        if isinstance(outcome, Failure):
            return await self._on_failure(request, key, outcome, status, self._clock())
        # Only the first response tells that an object has variants.
        if variant := _variant_key(request, key, outcome.response):
            return await self._find(request, variant)
        if outcome.is_stale_copy:  # or else the next node would conclude that the origin works
            status += f"; detail={peer.STALE_COPY}"
        status += f"; fwd-status={outcome.origin_status}"
        status += ("; stored" if outcome.stored else "") + ("; collapsed" if collapsed else "")
        status = f"{outcome.via}, {status}" if outcome.via else status
        response = self._respond(request, outcome.response, status, self._clock())
        if not outcome.stored:
            explain_not_stored(request, response.headers, reason_not_stored(request, outcome.response))
        return response

    def _fetch_for(self, request: Request, key: CacheKey, size_min: int = 0) -> Fetch:
        from_peer = request.client is Client.PEER
        value = request.headers.get("CDN-Loop", "")
        cdn_loop = CdnLoop.of(value if value.isascii() and value.isprintable() else "", from_peer=from_peer)
        reload_s = self.live.reload_s(key.target) if key.is_blocking_reload else math.inf
        fetch = Fetch(key, request.forwarded, cdn_loop, bytes_needed(request), size_min, reload_s=reload_s)
        if from_peer:
            fetch = replace(
                fetch, expected=peer.expected_by(request.headers), source=peer.source_in(request.headers)
            )
        return self._versions.describe(fetch)

    def _refusal(self, request: Request, fetch: Fetch) -> Response | None:
        """The response to a request for which this node must not start a fill."""
        if fetch.cdn_loop.field != request.headers.get("CDN-Loop", ""):
            self.counters.refused += 1
            return text_response(400, "CDN-Loop must be printable ASCII\n")
        if len(fetch.cdn_loop.field) > LOOP_MAX_BYTES or self._name in fetch.cdn_loop.caches:
            self.counters.refused += 1
            return text_response(508, "this request has passed this cache before (CDN-Loop)\n")
        if request.client is not Client.PEER:
            return None
        if "only-if-cached" in request.headers.get("Cache-Control", ""):  # RFC 9111 §5.2.1.7
            return text_response(504, "not cached here\n")
        may_fetch = self._sources.may_fetch_for_peer(fetch)
        return None if may_fetch else text_response(504, "this node cannot reach the origin\n")

    async def _on_failure(
        self, request: Request, key: CacheKey, failure: Failure, status: str, usable_at: float
    ) -> Response:
        """A stale response if one was allowed at that time, else an error. A purge may have removed it meanwhile."""
        status = f"{status}; detail={failure}"
        stored = _if_fitting(request, self.store.peek(key.text) or await self.store.load(key.text))
        if stored and is_usable_on_error(request, stored, self.remedies.stale_policy(key), usable_at):
            self.counters.stale_served += 1
            return self._respond(request, stored, status, self._clock())
        is_busy = failure.status == 503 and failure is not Failure.NOT_YET
        problem = "this node is too busy" if is_busy else "the origin did not answer"
        response = failure_response(failure.status, f"{problem} ({failure})\n")
        response.headers["Cache-Status"] = status
        return response

    def _hit(self, request: Request, stored: StoredResponse, now: float) -> Response:
        self.counters.hits += 1
        if request.client is not Client.PEER:
            self.services.counters_of(request.key.service).hits += 1
        return self._respond(request, stored, f'"{self._name}"; hit; ttl={int(stored.ttl_s(now))}', now)

    def _respond(self, request: Request, stored: StoredResponse, status: str, now: float) -> Response:
        """The response for one request; `status` is its Cache-Status."""
        headers = {**stored.headers, "Age": str(int(stored.age_s(now))), "Cache-Status": status}
        if request.client is Client.PEER:
            self.counters.peer_requests += 1
            stream = self.streams.name_of(request.key.path) if stored.playlist else ""
            held_s = max(0.0, now - request.received_at)
            headers |= peer.response_fields(request.key.service, stream, stored, now, held_s)
        elif stored.completeness is _EARLY:
            headers["Cache-Control"] = "no-cache"
        body = stored.body
        if isinstance(body, LargeBody):
            body = SlicedBody(self._slices, body, self._fetch_for(request, request.key))
        elif isinstance(body, ArrivingBody) and body.size is None and not self.live.expected(request.key):
            body = OpenEndedBody(body, lambda: self.fills.body_alone(self._fetch_for(request, request.key)))
        elif isinstance(body, bytes) and len(body) > _PIECEWISE_BYTES and stored.format is None:
            body = self.bodies.open(stored.key, body)
        return Response(stored.status, headers, body, stored, stored.cookies)

    async def prewarm(self, target: str, options: PrewarmOptions = DEFAULT_PREWARM) -> PrewarmResult:
        """See `NodeCache.prewarm`."""
        key = self.services.key_of(target)
        stored = self.store.peek(key.text) or await self.store.load(key.text)
        if stored and stored.ttl_s(self._clock()) > options.ttl_min_s:
            return self._prewarmed(key, stored, options)
        forwarded = dict.fromkeys(map(str.title, key.service.forward_headers))
        fetch = self._versions.describe(Fetch(key, forwarded, is_prefetch=True))
        fill = self.fills.start(fetch, stored)
        outcome = fill if isinstance(fill, Failure) else await asyncio.shield(fill.ended)
        if isinstance(outcome, Failure):
            return PrewarmResult(0, reason=outcome.value)
        if isinstance(outcome.response.body, LargeBody | ArrivingBody):  # nobody knows what viewers will need
            return PrewarmResult(outcome.response.status, reason="too_large")
        return self._prewarmed(key, outcome.response, options)._replace(
            filled_bytes=0 if outcome.origin_status == 304 else len(outcome.response.body),
            reason="" if outcome.stored else "not_stored",
        )

    def _prewarmed(self, key: CacheKey, stored: StoredResponse, options: PrewarmOptions) -> PrewarmResult:
        linked = []
        if stored.format and stored.status == 200 and isinstance(stored.body, bytes):
            playlist = stored.playlist or parse_playlist(stored.body)  # it may be from disk
            linked = linked_paths(
                stored.key, playlist, stored.body, self._wall(), only_lowest=options.only_lowest
            )
        is_cheap = stored.format or stored.etag or stored.last_modified
        is_renewed = self.live.has_been_live(key.target) or (is_cheap and stored.lifetime.fresh_s > 0)
        ttl_s = stored.ttl_s(self._clock()) if is_renewed else math.inf
        return PrewarmResult(stored.status, linked=linked, ttl_s=ttl_s)

    async def check_stream(self, path: str) -> StreamCheck:
        """See `NodeCache.check_stream`."""
        origin = self.origins.by_service[self.services.key_of(path).service.name]
        return await check_stream(self._sources.playlists.own, origin, path, self.streams)

    def holds(self, target: str) -> bool:
        """Whether a response is stored for a raw path and query, fresh or stale, without counting a use."""
        return self.store.holds(self.services.text_of(target))

    def figures(self) -> Figures:
        """See `NodeCache.figures`."""
        return Figures(
            self.store.tiers,
            gauges={"cache_disk_full": float(self.store.disk_full)},
            in_flight_bytes=self.bodies.size_bytes,
            in_flight_max_bytes=self.bodies.bytes_max,
        )

    def purge(self, purge: Purge, ident: str = "", issued_s: float = 0.0) -> int:
        """See `PurgeBackend.purge`. It takes effect immediately, also for fills in flight and for recent failures.

        After a crash, the latest purges are repeated. Those that were applied to this disk already are skipped, so that
        newer responses stay.
        """
        if purge.what == "url" and "?" in purge.value:  # a service may ignore parts of the query
            purge = Purge("url", self.services.key_of(purge.value).target, purge.soft)
        now = self._clock()
        self._gap_at = now + _ROUNDING_S if purge.for_gap else self._gap_at
        self.purges.add(purge, now, issued_s)
        matched = self.store.purge(purge, now, ident)
        self.fills.purge(purge, matched)
        self.counters.purges += 1
        count = len(matched) - sum(map(is_slice, matched))  # slices are parts of an object
        self.counters.purged_objects += count
        return count

    @property
    def recorded(self) -> bool:
        """Whether all purges so far survive a restart. Always true without a disk."""
        return self.store.recorded

    @property
    def backlog(self) -> int:
        """Number of purges that are started, but wait for the disk."""
        return self.store.backlog

    @property
    def has_earlier_objects(self) -> bool:
        """Whether the disk had objects at the start."""
        return self.store.disk is not None and self.store.disk.had_files

    def when_recorded(self, callback: Callable[[], None]) -> None:
        """Call `callback` as soon as all purges so far survive a restart."""
        self.store.when_recorded(callback)

    def use_services(self, table: ServiceTable) -> list[str]:
        """See `NodeCache.use_services`."""
        changed = super().use_services(table)
        self._sources.forget_removed_services()
        return changed

    async def start(self) -> None:
        """Open the disk and the connection pool.

        Raises:
            ConfigError: the folder on disk cannot be used, or another process uses it.
        """
        await self.store.start()
        if self._broadcast_file:
            await self._broadcast_file.open()
        await self.origins.client.start()

    async def close(self) -> None:
        """Cancel fills, close connections and the disk."""
        await self.fills.close()
        await self._sources.playlists.close()
        await self.remedies.links.close()
        await self.origins.close()
        if self._broadcast_file:
            await self._broadcast_file.close()
        await self.store.close()


def _variant_key(request: Request, key: CacheKey, first: StoredResponse) -> CacheKey | None:
    return variant_key(key, first, request.forwarded, request.headers.get("Accept-Language", ""))


def _if_fitting(request: Request, stored: StoredResponse | None) -> StoredResponse | None:
    return stored if stored and fits(stored, request.forwarded) else None


def _if_accepted(request: Request, stored: StoredResponse | None) -> StoredResponse | None:
    """None if another node has refused this copy as purged. A 304 would not do for a hard purge."""
    is_refused = request.client is Client.PEER and request.headers.get("Cache-Control") == "no-cache"
    return None if is_refused else stored


async def _begin_sliced(request: Request, response: Response, body: SlicedBody) -> None:
    """Wait for the first bytes of a large body."""
    # If the origin sends no ranges, they come late. Another node would take the silence for a failure.
    if request.client is Client.PEER and not body.has_ranges:
        return
    if span := _sent_range(request, response):
        await body.begin(span.first, span.last + 1)


def _sent_range(request: Request, response: Response) -> ByteSpan | None:
    """The bytes of a whole response that `edge.http.ranges.select` will leave; None if no body is sent."""
    size = len(response.body)
    if request.method == "GET" and response.stored and not is_not_modified(request.headers, response):
        with suppress(UnsatisfiableError):
            return requested_range(request, response.stored, response.headers, size) or ByteSpan(0, size - 1)
    return None
