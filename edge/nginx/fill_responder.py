"""Responds to nginx's cache fills: nginx may store some of the responses, and only forwards the others."""

import time

from aiohttp import web

from edge.cache.backend import Mark, Personalize
from edge.cache.cache import EdgeCache
from edge.cache.http import payload, sendable_response
from edge.cache.keys import BadTargetError, normal_target
from edge.cache.lifetime import Kind, kind_of
from edge.cache.objects import CacheRequest, CacheResponse
from edge.cache.purge import path_of
from edge.nginx.cache_state import HEADER_BYTES, NginxCacheState, PendingWrite, send_to_nginx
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

    async def respond(
        self, request: web.BaseRequest, path: str, personalize: Personalize, mark: Mark
    ) -> web.StreamResponse:
        """`Backend.answer_cache_fill`. It returns when the response is sent, so that a purge until then matches it."""
        serial, started_at = self._nginx.pending_writes.next_serial(), self._nginx.clock()
        cache_request = CacheRequest(
            request.method, path, request.rel_url.raw_query_string, request.headers, from_front=True
        )
        cached = await sendable_response(self._cache, request, cache_request)
        if cached.status >= 500 and self._may_be_stale(request, path):
            if request.transport:  # some versions serve stale objects only if there is no response at all
                request.transport.abort()
            return web.Response(status=cached.status)
        cached = await personalize(request, path, cached)
        if asked_again := self.replace_stale(request, path, cached.status):
            if cached.stored:  # the origin has deleted the object
                self._nginx.index.drop(cached.stored.key)  # also removes the file, soon
            return asked_again
        if cached.stored and (newest := self._cache.watched_newest_segment(cached.stored.key)):
            await self._prefetcher.prefetch(newest)
        write, headers = self._prepare(request, cached, serial, started_at)
        response = web.Response(status=cached.status, body=payload(cached.body), headers=headers)
        if write is None or kind_of(path) is Kind.PLAYLIST:
            mark(response)
        try:
            await send_to_nginx(request, response)
        finally:
            if write:
                self._on_sent(write, cached)
        return response

    def replace_stale(self, request: web.BaseRequest, path: str, status: int) -> web.Response | None:
        """Make nginx request a response again that it would replace by the stale object it has; None if it has none.

        Args:
            request: nginx's request.
            path: raw path of the object.
            status: of the response.
        """
        if status in REPLACED_BY_STALE and self._may_be_stale(request, path):
            return web.Response(headers=ASK_NODE)
        return None

    def _may_be_stale(self, request: web.BaseRequest, path: str) -> bool:
        """Whether nginx may have the requested object, and serve it stale."""
        target = self._cache.services.kept_target(f"{path}?{request.rel_url.raw_query_string}")
        try:
            entry = self._nginx.index.peek(normal_target(target))
        except BadTargetError:
            return False
        return entry.may_be_stale if entry else not self._nginx.was_scanned.is_set()

    def _prepare(
        self, request: web.BaseRequest, response: CacheResponse, serial: int, started_at: float
    ) -> tuple[PendingWrite | None, dict[str, str]]:
        """Decide whether nginx may store the response, and return the headers for that."""
        now, stored = self._nginx.clock(), response.stored
        fill = Fill.parse(request.headers.get(CACHE_FILL, ""), request.rel_url.raw_path)
        reason = reason_not_storable(response, fill.key, now)
        if reason in ("", "key") and fill.services != self._services.version:
            reason = "services"  # nginx knows former ones, with which other requests may lead to the same key
        if not (reason or fill.checked) and self._services.protection.requirement(path_of(fill.key)):
            reason = "unchecked"  # nginx would serve it without a token, e.g. with an outdated configuration
        if stored and not reason and self._cache.is_growing(stored.key):
            reason = "growing"  # nginx would not notice that a range exists by now
        if stored and not reason and self._cache.purges.purged_since(stored.key, stored.tags, started_at):
            reason = "purged"
        size_bytes = len(stored.body) + HEADER_BYTES if stored else 0
        if stored and not reason:
            is_prefetch = request.headers.get("User-Agent") == self._prefetcher.user_agent
            reason = self._write_limiter.reason_not_stored(
                size_bytes,
                self._nginx.index.size_bytes,
                urgent=is_prefetch or kind_of(stored.key) is Kind.PLAYLIST,
            )
        if stored is None or reason:
            self.not_stored[reason] = self.not_stored.get(reason, 0) + 1
            return None, {**response.headers, **NO_STORE}
        self.stored += 1
        write = self._nginx.expect_write(stored.key, size_bytes, stored, serial)
        return write, storable_headers(response, stored, write.response_id, Now(now, time.time()))

    def _on_sent(self, write: PendingWrite, response: CacheResponse) -> None:
        write.sent_at = self._nginx.clock()
        if response.stored:  # the size of a streamed body was not known before
            more_bytes = len(response.stored.body) + HEADER_BYTES - write.size_bytes
            self._write_limiter.count_write(max(0, more_bytes), self._nginx.index.size_bytes)
