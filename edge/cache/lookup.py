"""Decides whether a stored response can be used. These are pure functions; `now` is the cache's clock."""

from enum import Enum

from edge.cache.live import LiveStreams
from edge.cache.settings import StalePolicy
from edge.cache.upstream.fetch import MISSING
from edge.cache.upstream.peer import size_min_in
from edge.http.ranges import may_grow, size_for_range
from edge.http.request import Client, Request
from edge.http.response import Completeness, StoredResponse
from edge.playlists.timeline import timeline_of

_WHOLE_BYTES = 10**15  # more than any copy has: only the origin knows whether a file is complete
# A file that no playlist shows to grow is checked at most so often, if it lacks all of a range or only its end.
_START_CHECK_S = 0.05
_END_CHECK_S = 1.0


class Lookup(Enum):
    """What to do for a request. The values of those that wait for a fill are `fwd` of Cache-Status (RFC 9211)."""

    HIT = "hit"
    STALE_REFRESH = "serve stale and refresh"  # stale-while-revalidate
    REVALIDATE = "stale"
    PARTIAL = "partial"  # it is fresh, but lacks the requested range
    MISS = "uri-miss"


def look_up(stored: StoredResponse | None, now: float, size_min: int = 0) -> Lookup:
    """What to do with the stored response for a request; `size_min` is from `size_needed`."""
    if stored is None:
        return Lookup.MISS
    if size_min and (stored.status in MISSING or stored.is_shorter_than(size_min)):
        return Lookup.PARTIAL
    if (ttl_s := stored.ttl_s(now)) > 0:
        return Lookup.HIT
    return Lookup.STALE_REFRESH if -ttl_s < stored.lifetime.stale_while_revalidate_s else Lookup.REVALIDATE


def size_needed(request: Request, stored: StoredResponse | None, live: LiveStreams, now: float) -> int:
    """The size below which a copy is fetched again for a request, as the file may have grown; 0 if any will do.

    A viewer may have a newer playlist than this node, so the origin is asked before a 416.
    """
    key = request.key
    is_peer = request.client is Client.PEER
    if is_peer and (size := size_min_in(request.headers)):
        return size
    if "Range" not in request.headers:
        return _WHOLE_BYTES if not is_peer and live.is_incomplete(key.target) else 0
    is_unlisted = stored is not None and stored.completeness is not Completeness.LISTED
    if not is_peer and (live.is_growing(key.target) or (is_unlisted and live.is_live(key))):
        return size_for_range(request, whole=True)
    if stored is None:
        return size_for_range(request, whole=False)
    if (unchecked_s := now - stored.stored_at) < _START_CHECK_S:
        return 0
    # Another node may request more than there is, to learn the size. nginx does so for the last slice.
    is_slice = is_peer or (request.client is Client.FRONT and not may_grow(stored))
    return size_for_range(request, whole=not is_slice and unchecked_s >= _END_CHECK_S)


def is_usable_on_error(request: Request, stored: StoredResponse, policy: StalePolicy, now: float) -> bool:
    """Whether a response may be served if the origin fails (RFC 5861 §4). No policy adds to a live one's time."""
    if stored.is_shorter_than(size_for_range(request, whole=False)):
        return False  # it would give a 416, although the file may have grown
    allowed_s = stored.lifetime.stale_if_error_s
    if allowed_s > 0 and not timeline_of(stored.playlist).is_live:
        allowed_s = max(allowed_s, policy.stale_s)
    return -stored.ttl_s(now) < allowed_s
