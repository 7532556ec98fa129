"""Which responses nginx may store, and the headers that tell it for how long.

nginx 1.22 counts in whole seconds: an object with `X-Accel-Expires: @S` is served until the end of second S. So the
expiry time is rounded down, and an object with less than a second left is kept until the end of the current second,
which is at most one second too long. Cache-Control must be the first header, or nginx before 1.23 ignores it.
"""

from collections.abc import Mapping
from typing import NamedTuple

from edge.cache.lifetime import UNVALIDATED_S, is_playlist
from edge.http.body import OpenEndedBody
from edge.http.explain import BY_NGINX, explain_not_stored
from edge.http.keys import MEDIA, kind_of, path_of
from edge.http.request import Client, Request
from edge.http.response import Response, StoredResponse
from edge.nginx.cache_file_header import ResponseId
from edge.nginx.keys import NginxFill, is_unambiguous
from edge.nginx.protocol import (
    CACHE_FILL,
    CACHE_STATUS_DETAIL,
    KEY_REFERENCE,
    NO_CACHE_CONTROL,
    NO_STORE,
    RESPONSE_ID,
    SUBSCRIBER_ID,
    TAGS,
    TOKEN_ID,
    VIEWER_ADDRESS,
    VIEWER_CACHE_CONTROL,
)
from edge.playlists.parse import PARSED, Format
from edge.public.port.front import Forwarding
from edge.public.routing.steering import STEERING_HEADER
from edge.state.orders.revocations import Holder

# Newer versions of nginx take these responses for failures while they may serve a stale object
# (ngx_http_upstream_next_errors).
REPLACED_BY_STALE = frozenset({403, 404, 429, 500, 502, 503, 504})
_STORABLE_STATUSES = frozenset({200, 301, 404, 410})
# Of a stored response: nginx's cache files have less than 64 KB before the body.
_HEADERS_MAX_BYTES = 32 * 1024
_PLAYLIST_STALE_S = 1  # while one viewer's request fetches the next version, the others get this one
_UNLIMITED_S = 30 * 86_400
# Their lengths differ between responses with the same playlist. Together, they seldom have more bytes than this.
_VARYING = frozenset({"Age", "Cache-Status", CACHE_STATUS_DETAIL, RESPONSE_ID})
_VARYING_BYTES = 320
_OTHERS_STEP_BYTES = 64  # so that small differences in the origin's headers seldom matter


class Now(NamedTuple):
    """The current time on both clocks, seconds."""

    monotonic: float  # as in stored responses
    unix: float  # since 1970


def identify(headers: Mapping[str, str], own_user_agent: str) -> Forwarding:
    """Read the headers that nginx adds to requests."""
    fill = headers.get(CACHE_FILL, "")
    is_prefetch = headers.get("User-Agent", "") == own_user_agent
    return Forwarding(headers.get(VIEWER_ADDRESS, ""), fill != "", is_prefetch, NginxFill.shard_in(fill))


def reason_not_storable(response: Response, stored: StoredResponse, key: str, now: float) -> str:
    """Why nginx must not store a response; empty if it may.

    Args:
        response: for nginx.
        stored: what it was created from.
        key: the node's key for what nginx would store. nginx may know other services, or find another query.
        now: monotonic, seconds.
    """
    if response.status not in _STORABLE_STATUSES or response.status != stored.status:
        return "status"
    if STEERING_HEADER in response.headers:
        return "steered"  # valid for one viewer only
    if stored.personal or response.is_personal:
        return "personal"
    if stored.key != key or not is_unambiguous(path_of(key)) or key.startswith("/v1/"):
        return "key"
    if stored.varies or stored.digest:
        return "vary"
    lifetime = stored.lifetime
    may_be_stale = lifetime.stale_if_error_s > 0 or lifetime.stale_while_revalidate_s > 0
    if lifetime.fresh_s <= 0 or (stored.ttl_s(now) <= 0 and not may_be_stale):
        return "lifetime"
    if isinstance(response.body, OpenEndedBody) and lifetime.fresh_s <= UNVALIDATED_S:
        return "lifetime"  # it may be endless, and nginx reads what it stores even after the viewer has left
    if sum(len(name) + len(value) for name, value in response.headers.items()) > _HEADERS_MAX_BYTES:
        return "headers"
    if stored.format is Format.MULTIVARIANT:
        return "multivariant"  # sessions begin with it, and the node decides on their admission
    return ""


def last_fresh_second(ttl_s: float, now: float) -> int:
    """The last second, since 1970, in which nginx may serve an object that stays fresh for `ttl_s`."""
    return max(int(now), int(now + ttl_s) - 1)


def storable_headers(
    response: Response, stored: StoredResponse, response_id: ResponseId, now: Now
) -> dict[str, str]:
    """The headers of a response that nginx stores, in the order that nginx needs."""
    ttl_s = stored.ttl_s(now.monotonic)
    headers = {
        "Cache-Control": _nginx_cache_control(stored),
        "X-Accel-Expires": f"@{last_fresh_second(max(0.0, ttl_s), now.unix)}",
        VIEWER_CACHE_CONTROL: response.headers.get("Cache-Control") or NO_CACHE_CONTROL,
        RESPONSE_ID: str(response_id),
        **{name: value for name, value in response.headers.items() if name != "Cache-Control"},
    }
    if stored.tags:
        headers[TAGS] = " ".join(stored.tags)
    if ttl_s <= 0:
        headers[CACHE_STATUS_DETAIL] = "; detail=stale"
    if isinstance(response.body, bytes) and _is_playlist(stored):
        headers[RESPONSE_ID] += _padding(headers, len(response.body))
    return headers


def _padding(headers: Mapping[str, str], body_bytes: int) -> str:
    """Spaces, which belong to no value. With them, all versions of a playlist have headers of the same length.

    nginx reads only as much of a cache file as the headers of the last version that it knows of. If another worker has
    just stored one with longer headers, nginx logs "too long header" and requests the playlist again. Other objects are
    seldom replaced, and nginx would need more time for each hit.
    """
    lengths = {name: len(f"{name}: {value}\r\n") for name, value in headers.items()}
    varying = sum(length for name, length in lengths.items() if name in _VARYING)
    others = sum(lengths.values()) - varying
    varying += len(str(body_bytes))  # in Content-Length
    return " " * (-varying % _VARYING_BYTES + -others % _OTHERS_STEP_BYTES)


def _nginx_cache_control(stored: StoredResponse) -> str:
    """How long nginx may serve an object stale.

    Media with an explicit lifetime do not change, so nginx may serve them stale while it fetches a newer copy. While
    the node or the origin fails, nginx serves all but playlists without limit, unless the origin states one.
    """
    lifetime = stored.lifetime
    if _is_playlist(stored):
        while_fetching_s = _PLAYLIST_STALE_S if lifetime.stale_if_error_s > 0 else 0
        return f"stale-while-revalidate={while_fetching_s}, stale-if-error={int(lifetime.stale_if_error_s)}"
    while_revalidate_s = lifetime.stale_while_revalidate_s
    if_error_s = lifetime.stale_if_error_s
    control = stored.headers.get("Cache-Control", "")
    if kind_of(stored.key) in MEDIA and control:
        while_revalidate_s = max(while_revalidate_s, if_error_s)
    if if_error_s > 0 and "stale-if-error" not in control.lower():
        if_error_s = _UNLIMITED_S
    return f"stale-while-revalidate={int(while_revalidate_s)}, stale-if-error={int(if_error_s)}"


def _is_playlist(stored: StoredResponse) -> bool:
    return stored.format in PARSED or is_playlist(stored.key, stored.headers)


def accepted_encodings(request: Request) -> str:
    """nginx stores gzip, and decompresses it for the viewers who need that."""
    return "gzip" if request.client is Client.FRONT else request.headers.get("Accept-Encoding", "")


def forbid_storing(request: Request, response: Response, reason: str) -> None:
    """Let nginx only pass a response on."""
    explain_not_stored(request, response.headers, BY_NGINX + reason)
    response.headers |= NO_STORE


def holder_fields(holder: Holder | None, key_reference: str) -> dict[str, str]:
    """The ids of a token and of its key, for nginx's log."""
    ids = zip((KEY_REFERENCE, TOKEN_ID, SUBSCRIBER_ID), (key_reference, *(holder or ())), strict=False)
    return {name: ident for name, ident in ids if ident}
