"""Lets nginx store steering manifests for at most a second, and purges them when the order of nodes changes.

The query parameters that players add (`_HLS_pathway`, `_DASH_throughput`) are not part of nginx's cache key.
"""

import time
from collections.abc import Callable, Mapping

from edge.cache.purge import Purge
from edge.http.request import STEERING_PREFIX, Request
from edge.http.response import Response
from edge.nginx.cache_file_header import ResponseId
from edge.nginx.cache_state import HEADER_BYTES, NginxCacheState
from edge.nginx.headers import CACHE_FILL, NO_STORE, RESPONSE_ID, VIEWER_CACHE_CONTROL
from edge.public.front import Send

_NO_QUERY = ("?", "")
_STORED_MAX_S = 5.0  # no manifest stays in nginx's cache for longer


class SteeringManifestCache:
    """Sends steering manifests to nginx.

    Args:
        cache: state of nginx's cache.
        purge: starts a purge of nginx's cache.
    """

    def __init__(self, cache: NginxCacheState, purge: Callable[[Purge], int]) -> None:
        self._cache = cache
        self._start_purge = purge
        self._last_stored_at = float("-inf")
        self._second = 0
        self._stored_paths: set[str] = set()  # in this second
        self.stored = 0
        self.purges = 0

    def purge(self) -> None:
        """Remove all manifests that nginx has stored, or is about to store."""
        self._stored_paths.clear()
        if self._cache.clock() < self._last_stored_at + _STORED_MAX_S:
            self.purges += 1
            self._start_purge(Purge("prefix", STEERING_PREFIX))

    async def deliver(self, request: Request, response: Response, send: Send) -> None:
        """Send a manifest. Return when it is sent, so that a purge until then matches it."""
        path, has_no_query = request.raw_path, request.headers[CACHE_FILL].partition("?")[1:] == _NO_QUERY
        if response.is_personal or not has_no_query or not self._is_first_in_second(path):
            response.headers |= NO_STORE
            await send(response)
            return
        write = self._cache.expect_write(path, len(response.body) + HEADER_BYTES)
        self._last_stored_at = self._cache.clock()
        self.stored += 1
        response.headers = _storable_headers(response.headers, write.response_id)
        try:
            if not await send(response):
                self._stored_paths.discard(path)
        finally:
            write.sent_at = self._cache.clock()

    def _is_first_in_second(self, path: str) -> bool:
        """Whether nginx has not received this manifest in this second. It need not store one for each request."""
        second = int(time.time())
        if second != self._second:
            self._second = second
            self._stored_paths.clear()
        if path in self._stored_paths:
            return False
        self._stored_paths.add(path)
        return True


def _storable_headers(headers: Mapping[str, str], response_id: ResponseId) -> dict[str, str]:
    """The headers with which nginx stores a manifest until the end of this second; Cache-Control must be the first."""
    return {
        "Cache-Control": "stale-while-revalidate=0, stale-if-error=0",
        "X-Accel-Expires": f"@{int(time.time())}",
        VIEWER_CACHE_CONTROL: headers.get("Cache-Control", "no-store"),
        RESPONSE_ID: str(response_id),
        **{name: value for name, value in headers.items() if name != "Cache-Control"},
    }
