"""Large objects: slices of a fixed size are requested from the origin, and stored by themselves.

A range then costs the origin about that range.
"""

import asyncio
import math
import secrets
from collections.abc import AsyncGenerator, Awaitable, Callable, Mapping
from dataclasses import replace

from edge.cache.disk.body import BrokenBodyError, FileBody, FileSpan
from edge.cache.fills.bodies_in_flight import BodiesInFlight
from edge.cache.fills.large_body import LARGE_BYTES, LargeBody
from edge.cache.fills.single_flight import FillFailure, FillOutcome
from edge.cache.fills.slice_keys import SLICE_BYTES, Slice, is_slice, parse_slice
from edge.cache.fills.streaming_body import ChangedBodyError, StreamingBody
from edge.cache.fills.upstream import Fetcher, fetch_variant
from edge.cache.fills.upstream_response import UpstreamError, UpstreamResponse, parse_content_range
from edge.cache.lifetime import Kind, is_personal, joined_field, kind_of
from edge.cache.settings import CacheSettings
from edge.cache.tiers import TieredStore
from edge.cache.variants import forwarded_digest, with_digest

_FIRST_SLICES_MAX = 16
_SIZE_REQUEST_BYTES = 2  # players request so many bytes to learn the size
_CHANGED, _NO_RANGES = "changed", "no_ranges"  # reasons of failed fills
_TRIES = 3  # for each slice
_AHEAD_MAX = 256  # slices that are requested ahead at a time
_DROPPED_MAX = 4096  # slices of an outdated version; the others are evicted in time

Body = bytes | FileBody | LargeBody | StreamingBody
Fill = Callable[[str, str], Awaitable[FillOutcome]]  # with a key and a CDN-Loop field


def check_slice(requested: Slice, response: UpstreamResponse) -> UpstreamResponse:
    """The response to a request for a slice, as one that can be stored under the key of the slice.

    Raises:
        UpstreamError: the origin has another version now, or sends no ranges.
    """
    content_range = parse_content_range(response.headers)
    is_same = validator_of(response.headers) == requested.validator
    if response.status == 206 and is_same and content_range == (*requested.range, requested.size):
        return replace(response, status=200)
    _cancel(response)
    raise UpstreamError(_NO_RANGES if is_same and response.status == 200 else _CHANGED)


def validator_of(headers: Mapping[str, str]) -> str:
    """The validator by which parts of a response can be combined (RFC 9110 §13.1.5); "" if there is none."""
    etag = headers.get("ETag", "")
    return etag if etag.startswith('"') else headers.get("Last-Modified", "")


def has_ranges(headers: Mapping[str, str]) -> bool:
    """Whether the origin says that it sends ranges, and gives a validator for them."""
    return headers.get("Accept-Ranges", "").lower() == "bytes" and validator_of(headers) != ""


def _cancel(response: UpstreamResponse) -> None:
    if isinstance(response.body, StreamingBody):
        response.body.cancel()


class LargeObjects:
    """Sends the requests of fills, and reads large bodies.

    Args:
        store: has the slices.
        upstream: sends requests to the origin and to other nodes.
        fill: requests a slice, and stores it.
        settings: the size limit, and how long a failed fill is not repeated.
        bodies: counts the slices that viewers read.
    """

    def __init__(
        self,
        store: TieredStore,
        upstream: Fetcher,
        fill: Fill,
        settings: CacheSettings,
        bodies: BodiesInFlight,
    ) -> None:
        self._store = store
        self._bodies = bodies
        self._upstream = upstream
        self._fill = fill
        self._settings = settings
        self._first_slices: dict[str, UpstreamResponse] = {}  # received with the size of an object, by key
        self._ahead: dict[
            str, asyncio.Future[FillOutcome]
        ] = {}  # requests for the next slices of viewers, by key

    async def request(
        self, key: str, condition: Mapping[str, str], loop: str, needed: float
    ) -> UpstreamResponse:
        """Send the request of a fill. If slices are to be requested instead of the body, that is a `LargeBody`.

        Args:
            key: cache key of an object or of a slice.
            condition: header fields that make the request conditional.
            loop: the CDN-Loop field of the viewer's request.
            needed: how many bytes of the body a range needs, counted from its begin; 0 for the whole body.

        Raises:
            UpstreamError: the request failed, or the response does not belong to this slice.
        """
        if is_slice(key):
            part = parse_slice(key)
            response = self._first_slices.pop(key, None)
            if response is None:
                response = await fetch_variant(self._upstream, part.target, part.request_fields, loop)
            return check_slice(part, response)
        if 0 < needed < math.inf and kind_of(key) is not Kind.PLAYLIST:
            response = await self._request_range(key, condition, loop, int(needed))
            if response:
                return self._without_body(key, response, needed)
        return self._without_body(key, await fetch_variant(self._upstream, key, condition, loop), needed)

    async def _request_range(
        self, key: str, condition: Mapping[str, str], loop: str, needed: int
    ) -> UpstreamResponse | None:
        """Learn the size of an object from a request for its first slice, or for the last byte that is needed.

        Returns:
            A response that stands for the whole object; None if the whole object is to be requested.
        """
        is_first_slice = not condition and _SIZE_REQUEST_BYTES < needed <= SLICE_BYTES
        first, last = (0, SLICE_BYTES - 1) if is_first_slice else (needed - 1, needed - 1)
        response = await fetch_variant(
            self._upstream, key, {**condition, "Range": f"bytes={first}-{last}"}, loop
        )
        if response.status not in (206, 416):
            return response
        first, last, size = parse_content_range(response.headers) or (0, -1, 0)
        if (first, last) == (0, size - 1):
            return replace(response, status=200)
        if size > LARGE_BYTES and validator_of(response.headers):
            body = self._body(key, size, response.headers)
            if is_first_slice:
                self._first_slices[body.slice_key(0)] = response
                if len(self._first_slices) > _FIRST_SLICES_MAX:
                    _cancel(self._first_slices.pop(next(iter(self._first_slices))))
            return replace(response, status=200, body=body)
        _cancel(response)
        return None

    def _without_body(self, key: str, response: UpstreamResponse, needed: float) -> UpstreamResponse:
        """`response`, or one with a `LargeBody` if its body is too large to be received as a whole."""
        body, headers = response.body, response.headers
        if not isinstance(body, StreamingBody) or body.size is None:
            return response
        if body.size <= (LARGE_BYTES if needed and has_ranges(headers) else self._settings.object_max_bytes):
            return response
        body.cancel()
        return replace(response, body=self._body(key, body.size, headers))

    def may_split(self, key: str, response: UpstreamResponse) -> bool:
        """Whether viewers could read the body part by part, if there is no memory for all of it."""
        return response.status == 200 and not is_slice(key) and len(response.body) > LARGE_BYTES

    def split(self, key: str, response: UpstreamResponse) -> UpstreamResponse:
        """The response with a `LargeBody` in place of one that arrives."""
        _cancel(response)
        body = self._body(key, len(response.body), response.headers)
        body.has_ranges = has_ranges(response.headers)
        return replace(response, body=body)

    def is_passed_on(self, body: Body) -> bool:
        """Whether a body was split although there are no ranges. It is not stored, as it may be stored whole later."""
        return (
            isinstance(body, LargeBody)
            and not body.has_ranges
            and len(body) <= self._settings.object_max_bytes
        )

    def _body(self, key: str, size: int, headers: Mapping[str, str]) -> LargeBody:
        """The body of a large object. The slices of another version are removed."""
        body = LargeBody(key, size, validator_of(headers), self)
        body.has_ranges = body.has_ranges and headers.get("Accept-Ranges", "").lower() != "none"
        body.personal = is_personal(200, headers)
        # The copies of different viewers may have the same size and validator.
        digest = (
            secrets.token_hex(16) if body.personal else forwarded_digest(200, joined_field(headers, "Vary"))
        )
        body.slices_of = with_digest(key, digest)
        stored = self._store.peek(key)
        if stored and isinstance(stored.body, LargeBody) and stored.body.validator != body.validator:
            self._drop_slices(stored.body)
        return body

    async def read(
        self, body: LargeBody, first: int, size: int, loop: str
    ) -> AsyncGenerator[bytes | memoryview, None]:
        """The bytes of a range; see `LargeBodyReader.read`."""
        end = first + size
        failures = 0
        while first < end and body.has_ranges:
            number, offset = divmod(first, SLICE_BYTES)
            try:
                content = await self._slice(body, number, loop)
                if content is None:  # the origin has no ranges
                    break
                size = min(SLICE_BYTES, offset + end - first) - offset
                async for piece in _pieces(content, offset, size):
                    first += len(piece)
                    if first % SLICE_BYTES >= SLICE_BYTES // 2 and (number + 1) * SLICE_BYTES < end:
                        self._read_ahead(body, number + 1, loop)
                    yield piece
                failures = 0
            except ChangedBodyError:
                raise
            except BrokenBodyError:
                failures += 1
                if failures == _TRIES:
                    raise
                await asyncio.sleep(self._settings.failure_memory_s)
        if first < end:
            async for piece in self._read_through(body, first, end, loop):
                yield piece

    async def _slice(self, body: LargeBody, number: int, loop: str) -> FileBody | StreamingBody | None:
        """The content of a slice; None if the origin sends no ranges.

        Raises:
            BrokenBodyError: the request failed.
        """
        key = body.slice_key(number)
        if stored := self._store.get(key) or await self._store.load(key):
            return self._readable(key, stored.body)
        outcome = await self._fill(key, loop)
        if not isinstance(outcome, FillFailure):
            return self._readable(key, outcome.response.body)
        if outcome.reason == _NO_RANGES:
            body.has_ranges = False
            return None
        if outcome.reason == _CHANGED:
            self._forget(body)
            raise ChangedBodyError(f"the origin has replaced {body.key}")
        raise BrokenBodyError(f"a slice of {body.key} cannot be fetched: {outcome.reason}")

    def _readable(self, key: str, content: Body) -> FileBody | StreamingBody:
        assert not isinstance(content, LargeBody)
        return self._bodies.open(key, content) if isinstance(content, bytes) else content

    def _read_ahead(self, body: LargeBody, number: int, loop: str) -> None:
        """Request the next slice while a viewer still receives this one."""
        if body.personal:  # it would not be stored
            return
        key = body.slice_key(number)
        if key not in self._ahead and len(self._ahead) < _AHEAD_MAX and not self._store.holds(key):
            task = self._ahead[key] = asyncio.ensure_future(self._fill(key, loop))
            task.add_done_callback(lambda _: self._ahead.pop(key))

    async def _read_through(
        self, body: LargeBody, first: int, end: int, loop: str
    ) -> AsyncGenerator[bytes, None]:
        """A range of an object whose origin sends no ranges: request all of it, and store nothing."""
        try:
            async with asyncio.timeout(self._settings.fill_timeout_s):
                response = await fetch_variant(self._upstream, body.key, {}, loop)
        except (UpstreamError, TimeoutError) as error:
            raise BrokenBodyError(f"{body.key} cannot be fetched: {error!r}") from None
        content = response.body
        if not isinstance(content, StreamingBody):
            self._forget(body)
            raise ChangedBodyError(f"the origin has replaced {body.key}")
        try:
            if response.status != 200 or content.size != body.size:
                self._forget(body)
                raise ChangedBodyError(f"the origin has replaced {body.key}")
            position = 0
            async for piece in content.consume():
                if part := piece[max(0, first - position) : end - position]:
                    yield part
                position += len(piece)
                if position >= end:
                    break
        finally:
            content.cancel()

    def _forget(self, body: LargeBody) -> None:
        """Remove an outdated version, unless a newer one is stored already."""
        stored = self._store.peek(body.key)
        if stored and stored.body is body:
            self._store.drop(body.key)
        self._drop_slices(body)

    def _drop_slices(self, body: LargeBody) -> None:
        count = -(-body.size // SLICE_BYTES)
        for number in range(min(count, _DROPPED_MAX)):
            self._store.drop(body.slice_key(number))


async def _pieces(
    content: FileBody | StreamingBody, first: int, size: int
) -> AsyncGenerator[bytes | memoryview, None]:
    """A part of a slice."""
    span = FileSpan(content, first, size) if isinstance(content, FileBody) else content.span(first, size)
    async for piece in span.pieces():
        size -= len(piece)
        yield piece
    if size:
        raise BrokenBodyError("the slice is too short")
