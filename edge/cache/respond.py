"""Creates responses from stored responses: conditional requests, ranges, Age, CORS (RFC 9110, 9111, 9211)."""

import math
import re
from collections.abc import Mapping
from typing import NamedTuple

from edge.cache.disk.body import FileBody, FileSpan
from edge.cache.fills.large_body import LargeBody
from edge.cache.fills.streaming_body import StreamingBody, StreamingSpan
from edge.cache.lifetime import joined_field, parse_http_date
from edge.cache.objects import CacheRequest, CacheResponse, StoredResponse
from edge.wire.peer_auth import HEADER

CORS = {
    "Access-Control-Allow-Origin": "*",
    "Access-Control-Expose-Headers": (
        "Age, Cache-Control, Cache-Status, CMSD-Dynamic, CMSD-Static, Content-Length, Content-Range, Date, ETag"
    ),
}
PREFLIGHT = CORS | {
    "Access-Control-Allow-Methods": "GET, HEAD, OPTIONS",
    "Access-Control-Allow-Headers": (
        "Authorization, Cache-Control, CMCD-Object, CMCD-Request, CMCD-Session, CMCD-Status, If-Modified-Since, "
        "If-None-Match, If-Range, Pragma, Range"
    ),
    "Access-Control-Max-Age": "86400",
    "Vary": "Access-Control-Request-Headers",
}
HEADER_NAMES = r"[\w!#$%&'*+.^`|~-]+(?: *, *[\w!#$%&'*+.^`|~-]+)*"  # a list of them; nginx uses it as well
# In responses between nodes: the object is the one with the requested query. Earlier versions ignore queries.
QUERY_HEADER = "Edge-Query"
_HEADER_NAMES = re.compile(HEADER_NAMES, re.ASCII)
_Body = bytes | FileBody | LargeBody | StreamingBody
_RANGE = re.compile(r"\s*bytes\s*=\s*(\d{0,18})\s*-\s*(\d{0,18})\s*", re.ASCII | re.IGNORECASE)
_GROWS_WITHIN_S = 60.0  # from one write to the next
_ENTITY_TAG = re.compile(r'"[^"]*"|[^\s",]+')  # without W/; some origins leave out the quotes
# RFC 9110 §15.4.5, and what tells viewers the age.
_FIELDS_OF_304 = ("Cache-Control", "Content-Location", "Date", "ETag", "Expires", "Last-Modified", "Vary")


class ByteSpan(NamedTuple):
    """A range of bytes, from `first` to `last`, inclusive."""

    first: int
    last: int


class UnsatisfiableError(ValueError):
    """A range that begins after the end of the object."""


def respond(request: CacheRequest, stored: StoredResponse, status: str, now: float) -> CacheResponse:
    """The response to a request.

    Ranges are for GET only (RFC 9110 §14.2). The response to HEAD includes the body, which gives the Content-Length.

    Args:
        request: GET or HEAD.
        stored: the response to create it from.
        status: the Cache-Status field.
        now: the cache's clock.
    """
    headers = {**stored.headers, "Age": str(int(stored.age_s(now))), "Cache-Status": status}
    fields = request.headers
    if stored.status != 200 or not (
        "Range" in fields or "If-None-Match" in fields or "If-Modified-Since" in fields
    ):
        return CacheResponse(stored.status, headers, _whole(stored.body))
    if _not_modified(fields, stored):
        stored_fields = {name: value for name, value in headers.items() if name in _FIELDS_OF_304}
        return CacheResponse(
            304, stored_fields | CORS | {"Age": headers["Age"], "Cache-Status": status}, stored=stored
        )
    size = len(stored.body)  # of a body that is still arriving: its Content-Length, else what has arrived
    try:
        span = _requested_range(request, stored) if request.method == "GET" else None
    except UnsatisfiableError:
        return CacheResponse(416, CORS | {"Content-Range": f"bytes */{size}", "Cache-Status": status})
    if span is None:
        return CacheResponse(200, headers, _whole(stored.body))
    complete = "*" if isinstance(stored.body, StreamingBody) and stored.body.size is None else size
    headers["Content-Range"] = f"bytes {span.first}-{span.last}/{complete}"
    return CacheResponse(206, headers, _part(stored.body, span))


def bytes_needed(request: CacheRequest) -> float:
    """How many bytes of a body have to arrive before a request can be answered, if the body has no Content-Length.

    A range with both ends does not need the complete length (RFC 9110 §14.4).
    """
    if request.method != "GET" or "Range" not in request.headers:
        return 0
    match = _RANGE.fullmatch(request.headers["Range"])
    return int(match[2]) + 1 if match and match[1] and match[2] else math.inf


def exceeds_known_size(request: CacheRequest, response: CacheResponse, size: int) -> bool:
    """Whether a response lacks a part of the requested range, because only `size` bytes of the object are known."""
    if response.status == 416:
        return True
    if (
        response.status == 206 and request.from_peer
    ):  # it may have requested more than there is, to learn the size
        return False
    return response.status in (206, 304) and size < bytes_needed(request) < math.inf


def _may_grow(stored: StoredResponse) -> bool:
    """Whether an object was modified shortly before it was received, as one that is still being written."""
    received = parse_http_date(stored.headers.get("Date"))
    modified = parse_http_date(stored.last_modified)
    return bool(received and modified and (received - modified).total_seconds() < _GROWS_WITHIN_S)


def peer_headers(stored: StoredResponse, now: float) -> dict[str, str]:
    """Additional fields for another node: exact age, lifetimes and tags."""
    life = stored.lifetime
    fields = {HEADER: f"{stored.age_s(now):.3f}", QUERY_HEADER: "used"}
    if stored.personal:
        return fields | {"CDN-Cache-Control": "no-store"}
    control = f"max-age={math.ceil(life.fresh_s)}"
    control += f", stale-while-revalidate={int(life.stale_while_revalidate_s)}"
    control += f", stale-if-error={int(life.stale_if_error_s)}"
    # Without `public`, the node stores nothing for viewers with credentials. Earlier versions would mix up variants.
    if stored.status == 200 and not stored.digest:
        control += ", public"
    fields["CDN-Cache-Control"] = control
    return fields | ({"Surrogate-Key": " ".join(stored.tags)} if stored.tags else {})


def parse_range(field: str, size: int) -> ByteSpan | None:
    """The range in a Range field for an object of `size` bytes; None if the field is to be ignored (RFC 9110 §14.2).

    Several ranges are ignored as well. No player requests them, and the whole object is a correct response.

    Raises:
        UnsatisfiableError: the range begins after the end of the object.
    """
    match = _RANGE.fullmatch(field)
    if match is None or not (match[1] or match[2]):
        return None
    if not match[1]:
        suffix = int(match[2])
        if not suffix or not size:
            raise UnsatisfiableError(field)
        return ByteSpan(max(0, size - suffix), size - 1)
    first = int(match[1])
    last = int(match[2]) if match[2] else size - 1
    if match[2] and last < first:
        return None
    if first >= size:
        raise UnsatisfiableError(field)
    return ByteSpan(first, min(last, size - 1))


def _whole(body: _Body) -> bytes | FileSpan | StreamingSpan:
    if isinstance(body, bytes):
        return body
    return FileSpan(body, 0, len(body)) if isinstance(body, FileBody) else body.span(0, body.size)


def _part(body: _Body, span: ByteSpan) -> memoryview | FileSpan | StreamingSpan:
    """A part of a body, without copying it."""
    if isinstance(body, bytes):
        return memoryview(body)[span.first : span.last + 1]
    size = span.last + 1 - span.first
    return FileSpan(body, span.first, size) if isinstance(body, FileBody) else body.span(span.first, size)


def _requested_range(request: CacheRequest, stored: StoredResponse) -> ByteSpan | None:
    """The range to send; None for the whole body."""
    fields = request.headers
    if "Range" not in fields:
        return None
    if isinstance(stored.body, LargeBody):
        if request.from_peer and not stored.body.has_ranges:
            return None  # for each of the peer's slices, this node would request the whole body
    elif request.from_front and not _may_grow(stored):
        return None  # nginx stores the whole body, and sends ranges of it
    condition = fields.get("If-Range")
    if condition is not None and (
        not condition
        or condition.startswith("W/")  # parts can only be combined with a strong validator
        or condition not in (stored.etag, stored.last_modified)
    ):
        return None
    return parse_range(fields["Range"], len(stored.body))


def _not_modified(fields: Mapping[str, str], stored: StoredResponse) -> bool:
    """Whether the client has this version. If-None-Match takes precedence over If-Modified-Since (RFC 9110 §13.2.2)."""
    if "If-None-Match" in fields:
        tags, known = joined_field(fields, "If-None-Match"), stored.etag.removeprefix("W/")
        return tags.strip() == "*" or (bool(known) and known in _ENTITY_TAG.findall(tags))
    since, modified = parse_http_date(fields.get("If-Modified-Since")), parse_http_date(stored.last_modified)
    return since is not None and modified is not None and modified <= since


def preflight(request: CacheRequest) -> CacheResponse:
    """The response to a CORS preflight. It names all headers that the player wants to send: `*` excludes some."""
    wanted = joined_field(request.headers, "Access-Control-Request-Headers")
    allowed = {"Access-Control-Allow-Headers": wanted} if _HEADER_NAMES.fullmatch(wanted) else {}
    return CacheResponse(204, PREFLIGHT | allowed)


def text_response(status: int, text: str, headers: Mapping[str, str] | None = None) -> CacheResponse:
    """A response that the cache itself generates, with a text for people."""
    body = text.encode()
    content_type = {"Content-Type": "text/plain; charset=utf-8"} if body else {}
    return CacheResponse(status, {**CORS, **content_type, **(headers or {})}, body)
