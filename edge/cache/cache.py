"""The HTTP cache of a node. It serves stored responses, collapses misses, and serves stale if the origin fails."""

import asyncio
import time
from collections.abc import Callable, Container

from msgspec.structs import replace

from edge.cache.backend import Figures
from edge.cache.counters import CacheCounters
from edge.cache.fills.fill import Filler
from edge.cache.fills.large_body import LargeBody
from edge.cache.fills.single_flight import FillFailure, FillOutcome
from edge.cache.fills.slice_keys import is_slice
from edge.cache.fills.streaming_body import StreamingSpan
from edge.cache.fills.upstream import CdnLoop, Fetcher, caches_in_loop
from edge.cache.keys import BadTargetError, normal_target, object_target
from edge.cache.lifetime import Kind, kind_of
from edge.cache.objects import CacheRequest, CacheResponse, PrewarmResult, StoredResponse
from edge.cache.playlists.live_windows import Content
from edge.cache.playlists.upcoming_segments import upcoming_s_of
from edge.cache.purge import Purge
from edge.cache.purge_log import PurgeLog
from edge.cache.respond import (
    bytes_needed,
    exceeds_known_size,
    peer_headers,
    preflight,
    respond,
    text_response,
)
from edge.cache.services import SERVICE_HEADER
from edge.cache.settings import CacheSettings, StalePolicy
from edge.cache.tiers import Tier, TieredStore
from edge.cache.variants import fits_request, split_variant, variant_key
from edge.config.services import SCOPE, ServiceTable

# An object of which a range is missing may have grown; this is checked at most so often.
_GROWTH_CHECK_S = 1.0
LOOP_MAX_BYTES = 1024  # of a CDN-Loop field; a longer one has passed far too many caches


class EdgeCache:
    """The cache of one node.

    Args:
        node_name: the name of this cache in Cache-Status and CDN-Loop.
        settings: limits and timeouts.
        upstream: sends requests to the origin or other nodes.
        clock: seconds, monotonic.
        wall: seconds since 1970, for what is on disk.
    """

    def __init__(
        self,
        node_name: str,
        settings: CacheSettings,
        upstream: Fetcher,
        clock: Callable[[], float],
        wall: Callable[[], float] = time.time,
    ) -> None:
        self._name = node_name
        self._upstream = upstream
        self._clock = clock
        self.counters = CacheCounters()
        self.services = settings.services
        self.purges = PurgeLog()
        self._store = TieredStore(settings, self.counters, clock, wall)
        self._filler = Filler(settings, upstream, self._store, self.counters, clock)
        self.bodies = self._filler.bodies
        self.on_restart(self.purge)
        self._hit_status = f'"{node_name}"; hit; ttl='
        self.stale_policy = StalePolicy()  # may be replaced at any time
        self._retained: Container[str] = ()

    @property
    def stored_bytes(self) -> int:
        """Size of all responses in memory."""
        return self._store.memory.size_bytes

    @property
    def stored_objects(self) -> int:
        """Number of responses in memory."""
        return len(self._store.memory)

    @property
    def evictions(self) -> int:
        """Number of responses evicted from memory since the start."""
        return self._store.memory.evictions

    @property
    def tiers(self) -> list[Tier]:
        """The sizes of memory and disk."""
        return self._store.tiers

    def figures(self) -> Figures:
        """Sizes, for metrics. `counters` has the totals."""
        return Figures(self.tiers, gauges={"cache_disk_full": float(self._store.disk_full)})

    @property
    def fills_in_flight(self) -> int:
        """Number of fills in flight."""
        return self._filler.in_flight_count

    def holds(self, target: str) -> bool:
        """Whether a response is stored for a raw path and query, fresh or stale, without counting a use."""
        try:
            key = normal_target(self.services.kept_target(target))
        except BadTargetError:
            return False
        return self._store.holds(key)

    def content(self, target: str) -> Content:
        """Whether the object at a raw path and query is live, DVR or VOD, as far as playlists have said."""
        return self._filler.windows.content(self.services.kept_target(target))

    def is_in_running_stream(self, path: str) -> bool:
        """Whether a live playlist leads to the folder of a raw path, or viewers get segments from it.

        Whole folders count, because a viewer may have a newer playlist from another node.
        """
        return self._filler.windows.has_live_folder(path) or self._filler.watched.is_watched(
            path, self._clock()
        )

    def on_viewer_request(self, path: str) -> None:
        """A cache in front of this one has served a raw path to a viewer."""
        self._filler.watched.on_viewer_request(path, self._clock())

    def watched_newest_segment(self, key: str) -> str:
        """The key of the last segment in the live playlist of `key`; empty if no viewer of this node watches it.

        It is also empty if the segments are parts of one file.
        """
        newest = self._filler.windows.newest(key)
        if self.is_growing(newest):
            return ""
        return newest if newest and self._filler.watched.is_watched(newest, self._clock()) else ""

    def is_growing(self, key: str) -> bool:
        """Whether `key` is a file to which an encoder adds segments, or did so."""
        return self._filler.windows.is_growing(key)

    def upcoming_s(self, key: str) -> float:
        """The target duration, seconds, if `key` is the next segment of a live playlist; else 0."""
        return self._filler.windows.upcoming_s(key)

    async def start(self) -> None:
        """Open the disk and the connection pool.

        Raises:
            ConfigError: the folder on disk cannot be used, or another process uses it.
        """
        await self._store.start()
        await self._upstream.start()

    async def close(self) -> None:
        """Cancel fills, close connections and the disk."""
        await self._filler.close()
        await self._upstream.close()
        await self._store.close()

    def purge(self, purge: Purge, ident: str = "", issued_s: float = 0.0) -> int:
        """Remove the responses that `purge` matches, or make them stale if it is soft; return their number.

        This takes effect immediately. `recorded` says when it also survives a restart. A fill in flight that the purge
        matches only answers requests from before it. Failures of matching fills are forgotten, so that the next request
        asks the origin.

        Args:
            purge: what to purge.
            ident: id of the event that ordered it. After a restart, events are received again. Those that were applied
                to this disk already are skipped, so that newer responses stay.
            issued_s: seconds since it was ordered.
        """
        if purge.what == "url" and (kept := self.services.kept_target(purge.value)) != purge.value:
            purge = Purge("url", kept, purge.soft)
        now = self._clock()
        self.purges.add(purge, now, issued_s)
        matched = self._store.purge(purge, now, ident)
        self._filler.purge(purge, matched)
        self.counters.purges += 1
        count = len(matched) - sum(map(is_slice, matched))  # slices are parts of an object
        self.counters.purged_objects += count
        return count

    def update_services(self, table: ServiceTable) -> None:
        """Use these services from now on, and revalidate what is stored for paths that have changed hands.

        The objects in the scope of a removed service are dropped, because no rule protects them any longer.
        """
        scopes = tuple(f"{one.scope}/" for one in table.services if one.hosts)
        for prefix in self.services.update(table):
            is_removed = prefix.startswith(SCOPE) and not prefix.startswith(scopes)
            self._filler.on_restart(Purge("prefix", prefix, soft=not is_removed))

    def on_restart(self, purge: Callable[[Purge], object]) -> None:
        """Call `purge` when a live stream starts again under the same names, to make its old objects stale."""
        self._filler.on_restart = purge

    @property
    def recorded(self) -> bool:
        """Whether all purges so far survive a restart. Always true without a disk."""
        return self._store.recorded

    def when_recorded(self, callback: Callable[[], None]) -> None:
        """Call `callback` as soon as all purges so far survive a restart."""
        self._store.when_recorded(callback)

    def retain(self, keys: Container[str]) -> None:
        """Evict responses for these keys last, and use them longer if `stale_policy` says so."""
        self._retained = keys
        self._store.retain(keys)

    async def prewarm(self, key: str) -> PrewarmResult:
        """Fill `key` before a viewer requests it, unless a fresh response is stored."""
        key = self.services.kept_target(key)
        stored = self._store.peek(key) or await self._store.load(key)
        if stored and stored.ttl_s(self._clock()) > 0:
            return PrewarmResult(stored)
        self.services.forward(key, {})
        outcome = await self._filler.fill_completely(key, stored)
        if isinstance(outcome, FillFailure):
            return PrewarmResult(None, reason=outcome.reason)
        if isinstance(outcome.response.body, LargeBody):
            # Nobody knows which slices viewers will need.
            return PrewarmResult(outcome.response, reason="too_large")
        reason = "" if outcome.stored else "not_stored"
        return PrewarmResult(outcome.response, len(outcome.response.body), reason)

    def lookup(self, request: CacheRequest) -> CacheResponse | None:
        """The response to GET or HEAD if a fresh one is in memory, counted as a hit. This is the fast path.

        Keys are normalised before a response is stored, so a raw target that finds one is valid.
        """
        if request.method not in ("GET", "HEAD"):
            return None
        if not request.from_peer:
            self._filler.watched.on_viewer_request(request.path, self._clock())
        target = self._target(request) if request.query else request.path
        stored = self._store.get(target)
        if stored and (stored.digest or stored.status != 200 or "Vary" in stored.headers):
            self.services.forward(request.path, request.headers)
            if not fits_request(stored) or (stored.varies and "Accept-Language" in request.headers):
                return None
        return self._serve_fresh(request, stored)

    def _target(self, request: CacheRequest) -> str:
        """The raw path with the fields of the query that name the object."""
        return object_target(request.path, self.services.kept_query(request.path, request.query))

    find_hit = lookup  # for callers that need no span of a hit; with tracing it finds none

    async def handle(self, request: CacheRequest) -> CacheResponse:
        """The response to any request."""
        if hit := self.lookup(request):
            return hit
        if request.method == "OPTIONS":
            return self._count_response(request, preflight(request))
        if request.method not in ("GET", "HEAD"):
            allow = {"Allow": "GET, HEAD, OPTIONS"}
            return self._refuse(request, text_response(405, "use GET, HEAD or OPTIONS\n", allow))
        target = self._target(request)
        try:
            key = normal_target(target)
        except BadTargetError as error:
            return self._refuse(request, text_response(error.status, f"{error}\n"))
        stored = self._store.get(key) if key != target else self._store.peek(key)
        from_disk = stored is None and (stored := await self._store.load(key)) is not None
        self.services.forward(key, request.headers)
        if stored and (variant := variant_key(key, stored, request.headers)) != key:
            key, stored = variant, self._store.get(variant) or await self._store.load(variant)
        stored = stored if stored and fits_request(stored) else None
        if hit := self._serve_fresh(request, stored):
            self.counters.disk_hits += from_disk
            return hit
        loop = request.headers.get("CDN-Loop", "")
        if not (loop.isascii() and loop.isprintable()):
            return self._refuse(request, text_response(400, "CDN-Loop must be printable ASCII\n"))
        if len(loop) > LOOP_MAX_BYTES or self._name in caches_in_loop(loop):
            return self._refuse(
                request, text_response(508, "this request has passed this cache before (CDN-Loop)\n")
            )
        return await self._handle_miss(request, stored, key, loop)

    def _serve_fresh(self, request: CacheRequest, stored: StoredResponse | None) -> CacheResponse | None:
        """A hit, if `stored` is fresh, and has the requested range or was received a moment ago."""
        now = self._clock()
        if stored is None or (ttl := stored.ttl_s(now)) <= 0:
            return None
        response = self._create_response(request, stored, f"{self._hit_status}{int(ttl)}")
        if (
            response.status >= 206
            and now - stored.stored_at >= _GROWTH_CHECK_S
            and exceeds_known_size(request, response, len(stored.body))
        ):
            return None
        self.counters.hits += 1
        if self.services.exist and not request.from_peer:
            self.services.counters_of(request.path).hits += 1
        return self._count_response(request, response)

    async def _handle_miss(
        self, request: CacheRequest, stored: StoredResponse | None, key: str, loop: str
    ) -> CacheResponse:
        """Serve a stale response if that is allowed; otherwise wait for a fill."""
        if request.from_peer and (refusal := self._refuse_peer(request, key, loop)):
            return self._count_response(request, text_response(504, refusal))
        cdn_loop = CdnLoop.of(loop, from_peer=request.from_peer)
        stale_s = -stored.ttl_s(self._clock()) if stored else 0.0
        is_stale = stale_s >= 0  # otherwise, a range of it is missing
        if stored and is_stale and self._has_extended_lifetime(stored):
            return self._serve_stale(request, stored, f"{self._hit_status}{-int(stale_s)}")
        if stored and is_stale and stale_s < stored.lifetime.stale_while_revalidate_s:
            self._filler.start_fill(key, stored, cdn_loop)
            return self._serve_stale(request, stored, f"{self._hit_status}{-int(stale_s)}")
        status = f'"{self._name}"; fwd={("stale" if is_stale else "partial") if stored else "uri-miss"}'
        collapsed = self._filler.in_flight(key)
        self.counters.collapsed += collapsed
        self.counters.misses += not collapsed
        outcome = await self._fill(key, stored, cdn_loop, bytes_needed(request))
        if isinstance(outcome, FillFailure):
            return await self._on_fill_failure(request, key, outcome, f"{status}; detail={outcome.reason}")
        variant = variant_key(key, outcome.response, request.headers)
        if variant != key:  # this was the first response, which says that there are variants
            stored = self._store.get(variant)
            return await self._handle_miss(
                request, stored if stored and fits_request(stored) else None, variant, loop
            )
        await self._filler.wait_for_newest(key)
        status += f"; fwd-status={outcome.origin_status}"
        status += "; stored" if outcome.stored else ""
        status += "; collapsed" if collapsed else ""
        status = f"{outcome.via}, {status}" if outcome.via else status
        return self._count_response(request, self._create_response(request, outcome.response, status))

    def _refuse_peer(self, request: CacheRequest, key: str, loop: str) -> str:
        """Why another node has to send its request elsewhere; "" if this node may fill the object for it."""
        if "only-if-cached" in request.headers.get("Cache-Control", ""):  # RFC 9111 §5.2.1.7
            return "not cached here\n"
        if segment_s := upcoming_s_of(request.headers):
            self._filler.windows.on_peer_upcoming(key, segment_s)
        return self._upstream.refuse_peer(split_variant(key)[0], loop)

    async def _fill(
        self, key: str, stored: StoredResponse | None, loop: CdnLoop, needed: float
    ) -> FillOutcome:
        """Wait for a fill, but only for a short time if a stale response can be served instead."""
        patience_s = self.stale_policy.patience_s if stored and self._usable_on_error(stored) else None
        try:
            async with asyncio.timeout(patience_s):
                return await self._filler.fill(key, stored, loop, needed)
        except TimeoutError:  # the fill continues, and later requests get its response
            return FillFailure(504, "slow")

    def _has_extended_lifetime(self, stored: StoredResponse) -> bool:
        """Whether `stale_policy` treats a stale response as fresh. Playlists and purged responses never are."""
        policy, life, now = self.stale_policy, stored.lifetime, self._clock()
        factor = policy.ttl_factor * (policy.popular_factor if stored.key in self._retained else 1.0)
        if factor <= 1 or life.stale_if_error_s <= 0 or now >= stored.stale_from:
            return False
        is_playlist = stored.playlist or kind_of(stored.key) is Kind.PLAYLIST
        return not is_playlist and stored.age_s(now) < factor * life.fresh_s

    def _usable_on_error(self, stored: StoredResponse, waited_s: float = 0.0) -> bool:
        """Whether a response may be served if the origin fails (RFC 5861 §4), or might `waited_s` ago."""
        allowed_s = stored.lifetime.stale_if_error_s
        if allowed_s > 0:
            allowed_s = max(allowed_s, self.stale_policy.stale_s) + waited_s
        return -stored.ttl_s(self._clock()) < allowed_s

    async def _on_fill_failure(
        self, request: CacheRequest, key: str, failure: FillFailure, status: str
    ) -> CacheResponse:
        """Serve a stale response if one is allowed, else an error.

        The response is looked up again, because a purge may have removed it during the fill.
        """
        stored = self._store.peek(key) or await self._store.load(key)
        waited_s = self.stale_policy.patience_s if failure.reason == "slow" else 0.0
        if stored and fits_request(stored) and self._usable_on_error(stored, waited_s):
            return self._serve_stale(request, stored, status)
        headers = {"Retry-After": "1", "Cache-Control": "no-store", "Cache-Status": status}
        problem = "this node is too busy" if failure.status == 503 else "the origin did not answer"
        text = f"{problem} ({failure.reason})\n"
        return self._count_response(request, text_response(failure.status, text, headers))

    def _serve_stale(self, request: CacheRequest, stored: StoredResponse, status: str) -> CacheResponse:
        self.counters.stale_served += 1
        return self._count_response(request, self._create_response(request, stored, status))

    def _create_response(self, request: CacheRequest, stored: StoredResponse, status: str) -> CacheResponse:
        """Create a response from a stored one, with what another node or nginx needs besides."""
        now = self._clock()
        response = respond(request, self.bodies.shared(stored), status, now)
        if request.from_peer:
            self.counters.peer_requests += 1
            fields = peer_headers(stored, now)
            if service := self.services.of(request.path):
                fields[SERVICE_HEADER] = service.name
            return replace(response, headers={**response.headers, **fields})
        if request.from_front:
            return replace(response, stored=stored)
        return response

    def _refuse(self, request: CacheRequest, response: CacheResponse) -> CacheResponse:
        self.counters.refused += 1
        return self._count_response(request, response)

    def _count_response(self, request: CacheRequest, response: CacheResponse) -> CacheResponse:
        """Count a request and the bytes of its response. This runs once for each response."""
        self.counters.requests += 1
        if self.services.exist and not request.from_peer:
            self.services.counters_of(request.path).count(request, response)
        if request.method != "HEAD":
            if isinstance(response.body, StreamingSpan):
                response.body.on_sent(self.counters.on_sent)
            else:
                self.counters.served_bytes += len(response.body)
        return response
