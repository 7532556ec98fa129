"""Lets nginx say where viewers are to go: it stores steering manifests, and the nodes of `/v1/route/<path>`.

Each is stored for a few seconds, and purged when it changes. The query is not part of the key. A stored redirect has
only the URL of its node, to which nginx adds the path and the query of each request.
"""

import time
from collections.abc import Callable, Mapping

from edge.cache.purge import Purge
from edge.http.keys import path_of
from edge.http.request import STEERING_PREFIX, Request
from edge.http.response import Response, Vary
from edge.nginx.cache_file_header import ResponseId
from edge.nginx.cache_state import HEADER_BYTES, NginxCacheState
from edge.nginx.keys import NginxFill
from edge.nginx.protocol import CACHE_FILL, NO_STORE, NODE_URL, RESPONSE_ID, VIEWER_CACHE_CONTROL

_STORED_MAX_S = 10.0  # nothing of this stays in nginx's cache for longer


class RouteCache:
    """Sends steering manifests and redirects to nginx."""

    def __init__(self, cache: NginxCacheState, purge: Callable[[Purge], int]) -> None:
        self._cache = cache
        self._start_purge = purge
        self._last_stored_at = float("-inf")
        self._second = 0
        self._stored_keys: set[str] = set()  # in this second
        self.stored = 0
        self.purges = 0

    def purge(self) -> None:
        """Remove all that nginx has stored, or is about to store."""
        self._stored_keys.clear()
        if self._cache.clock() < self._last_stored_at + _STORED_MAX_S:
            self.purges += 1
            self._start_purge(Purge("prefix", "/v1/"))

    def prepare(self, request: Request, response: Response) -> None:
        """Give a response the headers for nginx. It is small, so it counts as sent at once."""
        key = _key(request, response)
        lease = response.lease
        if key and lease and lease.node_url:
            del response.headers["Location"]  # it may have a token
            response.headers[NODE_URL], lease.node_url = lease.node_url, ""
        if not (key and lease and lease.vary is Vary.NOTHING and self._is_first_in_second(key)):
            response.headers |= NO_STORE
            return
        write = self._cache.expect_write(key, len(response.body) + HEADER_BYTES)
        self._last_stored_at = self._cache.clock()
        self.stored += 1
        response.headers = _storable_headers(response.headers, write.response_id, lease.for_s)
        write.sent_at = self._last_stored_at

    def _is_first_in_second(self, key: str) -> bool:
        """Whether nginx has not received this answer in this second. It need not store one for each request."""
        second = int(time.time())
        if second != self._second:
            self._second = second
            self._stored_keys.clear()
        if key in self._stored_keys:
            return False
        self._stored_keys.add(key)
        return True


def _key(request: Request, response: Response) -> str:
    """Under which key nginx would store a response; empty if it must not."""
    fill = NginxFill.parse(request.headers[CACHE_FILL], request)
    if not fill.key or response.is_personal:
        return ""
    if request.marks and request.shard is not None:
        return f"{request.marks.route}/{request.shard}" if response.status == 302 else ""
    is_manifest = response.status == 200 and request.raw_path.startswith(STEERING_PREFIX)
    return fill.key if is_manifest and fill.key == path_of(fill.key) else ""


def _storable_headers(headers: Mapping[str, str], response_id: ResponseId, for_s: float) -> dict[str, str]:
    """The headers with which nginx stores an answer for at most `for_s`; Cache-Control must be the first."""
    return {
        "Cache-Control": "stale-while-revalidate=0, stale-if-error=0",
        "X-Accel-Expires": f"@{int(time.time() + for_s) - 1}",
        VIEWER_CACHE_CONTROL: headers.get("Cache-Control", "no-store"),
        RESPONSE_ID: str(response_id),
        **{name: value for name, value in headers.items() if name != "Cache-Control"},
    }
