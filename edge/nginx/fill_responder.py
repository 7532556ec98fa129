"""Responds to nginx's cache fills: nginx may store some of the responses, and only forwards the others."""

import time

from edge.cache.cache import EdgeCache
from edge.http.keys import Kind, path_of
from edge.http.request import Request
from edge.http.response import Response, StoredResponse
from edge.nginx.cache_state import HEADER_BYTES, NginxCacheState
from edge.nginx.headers import (
    ASK_NODE,
    CACHE_FILL,
    NO_STORE,
    REPLACED_BY_STALE,
    Now,
    reason_not_storable,
    storable_headers,
)
from edge.nginx.keys import Fill
from edge.nginx.prefetch import Prefetcher
from edge.nginx.services import ServicesFile
from edge.nginx.write_limit import WriteLimiter
from edge.public.front import Send


class FillResponder:
    """Responds to requests that nginx could not answer from its cache.

    Args:
        cache: this process's cache.
        nginx: state of nginx's cache.
        prefetcher: makes nginx fetch the newest segment before viewers request it.
        write_limiter: limits how much nginx stores.
        services: that nginx should know.
    """

    def __init__(
        self,
        cache: EdgeCache,
        nginx: NginxCacheState,
        prefetcher: Prefetcher,
        write_limiter: WriteLimiter,
        services: ServicesFile,
    ) -> None:
        self._cache = cache
        self._nginx = nginx
        self._prefetcher = prefetcher
        self._write_limiter = write_limiter
        self._services = services
        self.stored = 0  # responses that nginx may store
        self.not_stored: dict[str, int] = {}  # other responses, by reason

    async def deliver(self, request: Request, response: Response, send: Send) -> None:
        """`FrontCache.deliver`. It returns when the response is sent, so that a purge until then matches it."""
        stored, live = response.stored, self._cache.live
        if response.status in REPLACED_BY_STALE and self._may_be_stale(request):
            if stored:  # the origin has deleted the object
                self._nginx.index.drop(stored.key)  # also removes the file, soon
            # Some versions serve stale objects only if there is no response at all. If this process or the origin
            # refuses the viewer, nginx must not do so, and asks again without its cache.
            await send(None if response.is_failure else Response(200, dict(ASK_NODE)))
            return
        newest = live.newest(request.key.target) if stored and stored.format else ""
        if newest and live.is_watched(newest) and not live.is_growing(newest):
            await self._prefetcher.prefetch(newest)
        reason = self._reason_not_stored(request, response, stored) if stored else "status"
        if stored is None or reason:
            if stored or response.is_failure:  # refusals have counters of their own
                self.not_stored[reason] = self.not_stored.get(reason, 0) + 1
            response.headers |= NO_STORE
            await send(response)
            return
        self.stored += 1
        write = self._nginx.expect_write(stored.key, len(stored.body) + HEADER_BYTES, stored)
        if request.key.kind is not Kind.PLAYLIST:  # the bitrate cap would outlast its reason
            response.headers.pop("CMSD-Dynamic", None)
        response.headers = storable_headers(
            response, stored, write.response_id, Now(self._nginx.clock(), time.time())
        )
        try:
            await send(response)
        finally:
            write.sent_at = self._nginx.clock()
            more_bytes = len(stored.body) + HEADER_BYTES - write.size_bytes  # of a streamed body
            self._write_limiter.count_write(max(0, more_bytes), self._nginx.index.size_bytes)

    def _may_be_stale(self, request: Request) -> bool:
        """Whether nginx may have the requested object, and serve it stale."""
        entry = self._nginx.index.peek(request.key.target)
        return entry.may_be_stale if entry else not self._nginx.was_scanned.is_set()

    def _reason_not_stored(self, request: Request, response: Response, stored: StoredResponse) -> str:
        """Why nginx must not store a response; empty if it may."""
        fill, live = Fill.parse(request.headers[CACHE_FILL], request.raw_path), self._cache.live
        reason = reason_not_storable(response, stored, fill.key, self._nginx.clock())
        if reason in ("", "key") and fill.services != self._services.version:
            return "services"  # nginx knows former ones, with which other requests may lead to the same key
        if reason:
            return reason
        if not fill.checked and self._services.protection.requirement(path_of(fill.key)):
            return "unchecked"  # nginx would serve it without a token, e.g. with an outdated configuration
        if live.is_growing(stored.key):
            return "growing"  # nginx would not notice that a range exists by now
        if stored.status != 200 and live.expected(request.key):
            return "expected"  # nginx would say for up to a second more that the segment is missing
        if self._cache.purges.purged_since(stored.key, stored.tags, request.received_at):
            return "purged"
        return self._write_limiter.reason_not_stored(
            len(stored.body) + HEADER_BYTES,
            self._nginx.index.size_bytes,
            urgent=request.is_prefetch or request.key.kind is Kind.PLAYLIST,
        )
