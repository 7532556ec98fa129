"""Responds to nginx's cache fills: nginx may store some of the responses, and only forwards the others."""

import time

from msgspec.structs import replace

from edge.cache.cache import EdgeCache
from edge.http.body import LargeBody
from edge.http.explain import BY_NGINX, explain_not_stored
from edge.http.keys import Kind, path_of
from edge.http.request import Request
from edge.http.response import Completeness, Response, StoredResponse
from edge.nginx import large_files, pacing
from edge.nginx.cache_state import HEADER_BYTES, NginxCacheState
from edge.nginx.headers import REPLACED_BY_STALE, Now, reason_not_storable, storable_headers
from edge.nginx.keys import SLICE, Fill, with_variant
from edge.nginx.prefetch import Demand, Prefetcher
from edge.nginx.protocol import ASK_NODE, CACHE_FILL, IS_LARGE, NO_STORE, PACE
from edge.nginx.services import ServicesFile
from edge.nginx.write_limit import WriteLimiter
from edge.public.front import Send


class FillResponder:
    """Responds to requests that nginx could not answer from its cache.

    Args:
        cache: this process's cache.
        nginx: state of nginx's cache.
        prefetcher: makes nginx fetch new segments before viewers request them.
        demand: says for which streams that is of use.
        write_limiter: limits how much nginx stores.
        services: that nginx should know.
        large: the objects that nginx stores in slices.
    """

    def __init__(
        self,
        cache: EdgeCache,
        nginx: NginxCacheState,
        *,
        prefetcher: Prefetcher,
        demand: Demand,
        write_limiter: WriteLimiter,
        services: ServicesFile,
        large: large_files.LargeFiles,
    ) -> None:
        self._cache = cache
        self._nginx = nginx
        self._prefetcher = prefetcher
        self._demand = demand
        self._write_limiter = write_limiter
        self._services = services
        self._large = large
        self.stored = 0  # responses that nginx may store
        self.not_stored: dict[str, int] = {}  # other responses, by reason

    async def deliver(self, request: Request, response: Response, send: Send) -> None:
        """`FrontCache.deliver`. It returns when the response is sent, so that a purge until then matches it."""
        stored, fill = response.stored, Fill.parse(request.headers[CACHE_FILL], request)
        if fill.part == SLICE:
            await self._deliver_slice(request, response, fill, send)
            return
        key = with_variant(request.key.target, fill.variant)
        if response.status in REPLACED_BY_STALE and self._may_be_stale(key):
            if stored:  # the origin has deleted the object
                self._nginx.index.drop(key)  # also removes the file, soon
            # Some versions serve stale objects only if there is no response at all. If this process or the origin
            # refuses the viewer, nginx must not do so, and asks again without its cache.
            await send(None if response.is_failure else Response(200, dict(ASK_NODE)))
            return
        if stored and stored.format:
            await self._prefetch_newest(request)
        reason = self._reason(request, fill, response, stored) if stored else "status"
        if stored and isinstance(stored.body, LargeBody):
            if self._has_slices(request, fill, stored):
                await self._large.add(stored.key, large_files.version_tag(stored))
                fields = {IS_LARGE: "1", "Cache-Status": response.headers["Cache-Status"]}
                await send(Response(200, ASK_NODE | NO_STORE | fields, stored=stored))
                return
            reason = reason or "large"  # this process has its slices
        await self._send(request, response, key, reason, send)

    async def _deliver_slice(self, request: Request, response: Response, fill: Fill, send: Send) -> None:
        stored, variant = response.stored, large_files.slice_variant(request)
        key, reason = with_variant(request.key.target, variant), "status"
        if response.is_failure and self._may_be_stale(key):
            await send(None)
            return
        if stored and (tag := large_files.version_tag(stored)) and not stored.personal:
            await self._large.add(request.key.target, tag)
            if not response.headers.get("ETag", "").startswith('"'):
                response.headers["ETag"] = f'"{tag}"'
            response.stored = replace(stored, tags=(*stored.tags, tag))
            if variant and response.status == 206:
                reason = self._reason(request, fill, Response(200, {}), stored)
        elif stored:
            self._large.remove(request.key.target)
            response = large_files.ask_again(request)
        await self._send(request, response, key, reason, send)

    def _has_slices(self, request: Request, fill: Fill, stored: StoredResponse) -> bool:
        """Whether nginx can store the slices of a large object."""
        return bool(large_files.version_tag(stored)) and not self._reason(
            request, fill, Response(200, {}), stored
        )

    async def _send(self, request: Request, response: Response, key: str, reason: str, send: Send) -> None:
        """Send a response; nginx stores it under a key, unless there is a reason against that."""
        stored, size_bytes = response.stored, len(response.body) + HEADER_BYTES
        if response.pace:
            response.headers[PACE] = pacing.header(response.pace, self._nginx.clock() - request.received_at)
        reason = reason or self._write_limiter.reason_not_stored(
            size_bytes,
            self._nginx.index.size_bytes,
            urgent=request.is_prefetch or request.key.kind is Kind.PLAYLIST,
        )
        if stored is None or reason:
            if stored or response.is_failure:  # refusals have counters of their own
                self.not_stored[reason] = self.not_stored.get(reason, 0) + 1
            explain_not_stored(request, response.headers, BY_NGINX + reason)
            response.headers |= NO_STORE
            await send(response)
            return
        self.stored += 1
        write = self._nginx.expect_write(key, size_bytes, stored)
        response.headers = storable_headers(
            response, stored, write.response_id, Now(self._nginx.clock(), time.time())
        )
        try:
            await send(response)
        finally:
            write.sent_at = self._nginx.clock()
            more_bytes = len(response.body) + HEADER_BYTES - write.size_bytes  # of a streamed body
            self._write_limiter.count_write(max(0, more_bytes), self._nginx.index.size_bytes)

    async def _prefetch_newest(self, request: Request) -> None:
        """Let nginx have what the viewers of a playlist will request next, all at once."""
        live, target = self._cache.live, request.key.target
        if "_HLS_part=" in target:  # this process fetches no parts by itself, so one viewer is enough
            newest, upcoming = live.newest_parts(target)
            if upcoming and live.is_watched(upcoming):
                # The origin holds it, so it arrives with the next playlist.
                self._prefetcher.start_fetch(upcoming)
            wanted = [newest] if newest and live.is_watched(newest) else []
        else:
            last = live.last_segments(target)
            wanted = (
                self._prefetcher.new_of(last)
                if last and self._demand.is_high(last[-1], time.monotonic())
                else []
            )
        await self._prefetcher.prefetch(*(one for one in wanted if not live.is_growing(one)))

    def _may_be_stale(self, key: str) -> bool:
        """Whether nginx may have an object, and serve it stale."""
        entry = self._nginx.index.peek(key)
        return entry.may_be_stale if entry else not self._nginx.was_scanned.is_set()

    def _reason(self, request: Request, fill: Fill, response: Response, stored: StoredResponse) -> str:
        """Why nginx must not store a response, whatever its size; empty if it may."""
        live = self._cache.live
        reason = reason_not_storable(response, stored, fill.key, self._nginx.clock())
        if reason in ("", "key") and fill.services != self._services.version:
            return "services"  # nginx knows former ones, with which other requests may lead to the same key
        if reason:
            return reason
        if not fill.checked and self._services.protection.requirement(path_of(fill.key)):
            return "unchecked"  # nginx would serve it without a token, e.g. with an outdated configuration
        restricted = self._services.protection.restricted.requirement(path_of(fill.key))
        if restricted and restricted.service.name != fill.restricted_by:
            return "unchecked"
        if live.is_growing(stored.key):
            return "growing"  # nginx would not notice that a range exists by now
        if stored.completeness is Completeness.EARLY:
            return "early"  # the encoder may still be writing it
        if stored.status != 200 and live.expected(request.key):
            return "expected"  # nginx would say for up to a second more that the segment is missing
        return (
            "purged" if self._cache.purges.purged_since(stored.key, stored.tags, request.received_at) else ""
        )
