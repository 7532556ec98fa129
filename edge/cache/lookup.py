"""Decides whether a stored response can be used. These are pure functions; `now` is the cache's clock."""

from enum import Enum

from edge.cache.settings import StalePolicy
from edge.cache.upstream.fetch import MISSING
from edge.http.keys import Kind
from edge.http.ranges import lacks_range
from edge.http.request import Request
from edge.http.response import StoredResponse

_GROWTH_CHECK_S = (
    1.0  # an object of which a range is missing may have grown; this is checked at most so often
)


class Lookup(Enum):
    """What to do for a request. The values of those that wait for a fill are `fwd` of Cache-Status (RFC 9211)."""

    HIT = "hit"
    STALE_SERVE = "serve stale"  # degraded service extends its lifetime
    STALE_REFRESH = "serve stale and refresh"  # stale-while-revalidate
    REVALIDATE = "stale"
    PARTIAL = "partial"  # it is fresh, but lacks the requested range
    MISS = "uri-miss"


def look_up(
    request: Request,
    stored: StoredResponse | None,
    policy: StalePolicy,
    now: float,
    *,
    is_popular: bool = False,
    size_min: int = 0,
) -> Lookup:
    """What to do with the stored response for a request; for `size_min` see `Fetch`."""
    if stored is None:
        return Lookup.MISS
    if size_min and (stored.status in MISSING or stored.is_shorter_than(size_min)):
        return Lookup.PARTIAL
    if (ttl_s := stored.ttl_s(now)) > 0:
        may_have_grown = "Range" in request.headers and now - stored.stored_at >= _GROWTH_CHECK_S
        return Lookup.PARTIAL if may_have_grown and lacks_range(request, stored) else Lookup.HIT
    life, factor = stored.lifetime, policy.ttl_factor * (policy.popular_factor if is_popular else 1.0)
    is_playlist = stored.format is not None or request.key.kind is Kind.PLAYLIST
    may_extend = life.stale_if_error_s > 0 and now < stored.stale_from and not is_playlist
    if may_extend and stored.age_s(now) < factor * life.fresh_s:
        return Lookup.STALE_SERVE
    return Lookup.STALE_REFRESH if -ttl_s < life.stale_while_revalidate_s else Lookup.REVALIDATE


def is_usable_on_error(stored: StoredResponse, policy: StalePolicy, now: float) -> bool:
    """Whether a response may be served if the origin fails (RFC 5861 §4)."""
    allowed_s = stored.lifetime.stale_if_error_s
    return -stored.ttl_s(now) < (max(allowed_s, policy.stale_s) if allowed_s > 0 else 0.0)
