"""Conditional requests and ranges (RFC 9110 §13, §14)."""

import math
import re
from collections.abc import Collection, Mapping
from typing import NamedTuple

from edge.http.body import Body, BodyRange, LargeBody
from edge.http.fields import joined_field, parse_http_date, unmodified_s
from edge.http.request import Client, Request
from edge.http.response import Response, StoredResponse
from edge.playlists.parse import Format

_RANGE = re.compile(r"\s*bytes\s*=\s*(\d{0,18})\s*-\s*(\d{0,18})\s*", re.ASCII | re.IGNORECASE)
_CONTENT_RANGE = re.compile(r"bytes (\d{1,18})-(\d{1,18})/(\d{1,18})", re.ASCII)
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


def select(request: Request, response: Response) -> None:
    """Turn a 200 for an object into a 304, 206 or 416, if the conditions or the range of the request say so."""
    fields = request.headers
    body = response.body
    stored = response.stored
    if not ("Range" in fields or "If-None-Match" in fields or "If-Modified-Since" in fields):
        return
    if response.status != 200 or stored is None:
        return
    if is_not_modified(fields, response):
        _remove_content(response, stored, 304, _FIELDS_OF_304)
        return
    try:
        span = requested_range(request, stored, response.headers, len(body))
    except UnsatisfiableError:
        _remove_content(response, stored, 416, ())
        response.headers["Content-Range"] = f"bytes */{len(body)}"
        return
    if span is None:
        return
    first, last = span
    if isinstance(body, Body):
        response.body = BodyRange(body, first, last + 1 - first)
        size = body.size
    else:
        response.body = memoryview(body)[first : last + 1]
        size = len(body)
    response.status = 206
    response.headers["Content-Range"] = f"bytes {first}-{last}/{'*' if size is None else size}"


def requested_range(
    request: Request, stored: StoredResponse, headers: Mapping[str, str], size: int
) -> ByteSpan | None:
    """The range to send of a response with these headers and `size` bytes; None for the whole body.

    Raises:
        UnsatisfiableError: the range begins after the end.
    """
    fields = request.headers
    body = stored.body
    if request.method != "GET" or "Range" not in fields:
        return None
    if isinstance(body, Body) and body.size is None:
        if size < bytes_needed(request):
            return None  # it is too large or too slow to wait for
    elif request.client is Client.FRONT and not (isinstance(body, LargeBody) or may_grow(stored)):
        return None  # nginx stores the whole body, and sends ranges of it if it knows the length
    condition = fields.get("If-Range")
    if condition is not None and (
        condition.startswith("W/")  # parts can only be combined with a strong validator
        or condition not in filter(None, (headers.get("ETag"), headers.get("Last-Modified")))
    ):
        return None
    return parse_range(fields["Range"], size)


def bytes_needed(request: Request) -> float:
    """How many bytes of a body have to arrive before a request can be answered, if the body has no Content-Length.

    A range with both ends does not need the complete length (RFC 9110 §14.4). HTTP/1.0 does: without chunks, its
    client could not detect that a body is incomplete.
    """
    if request.method != "GET" or "Range" not in request.headers:
        return 0 if request.accepts_chunks else math.inf
    match = _RANGE.fullmatch(request.headers["Range"])
    return int(match[2]) + 1 if match and match[1] and match[2] else math.inf


def size_for_range(request: Request, *, whole: bool) -> int:
    """The size from which an object has the first byte of the requested range, or with `whole` its last one."""
    match = _RANGE.fullmatch(request.headers.get("Range", ""))
    return int((whole and match[2]) or match[1]) + 1 if match and match[1] else 0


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


def parse_content_range(headers: Mapping[str, str]) -> tuple[int, int, int] | None:
    """First byte, last byte and complete size in a Content-Range field; None if one of them is missing."""
    match = _CONTENT_RANGE.fullmatch(headers.get("Content-Range", ""))
    return (int(match[1]), int(match[2]), int(match[3])) if match else None


def is_not_modified(fields: Mapping[str, str], response: Response) -> bool:
    """Whether the client with these header fields has a response. If-None-Match counts first (RFC 9110 §13.2.2)."""
    headers = response.headers
    if response.is_personal:
        return False
    if "If-None-Match" in fields:
        tags = joined_field(fields, "If-None-Match")
        known = headers.get("ETag", "").removeprefix("W/")
        return tags.strip() == "*" or (bool(known) and known in _ENTITY_TAG.findall(tags))
    if response.stored and response.stored.format in (Format.MEDIA, Format.MPD):
        return False  # two versions may have the same date
    since = parse_http_date(fields.get("If-Modified-Since"))
    modified = parse_http_date(headers.get("Last-Modified")) if since else None
    return since is not None and modified is not None and modified <= since


def may_grow(stored: StoredResponse) -> bool:
    """Whether an object was modified shortly before it was received, as one that is still being written."""
    age_s = unmodified_s(stored.headers)
    return age_s is not None and age_s < _GROWS_WITHIN_S


def _remove_content(response: Response, stored: StoredResponse, status: int, kept: Collection[str]) -> None:
    """Remove the body, and the fields of the origin that are not `kept`."""
    response.status = status
    response.body = b""
    response.headers = {
        name: value
        for name, value in response.headers.items()
        if name in kept or name not in stored.headers or name.startswith("Access-Control-")
    }
