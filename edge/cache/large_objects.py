"""Decides which objects are fetched and stored in slices, so that a range costs the origin about that range.

An origin without ranges sends all of an object. That response is cut into slices as far as viewers need them, and stays
open for the next one.
"""

import asyncio
import math
import secrets
from collections.abc import Mapping
from contextlib import aclosing
from functools import partial
from typing import NamedTuple

from msgspec.structs import replace

from edge.cache.lifetime import is_personal
from edge.cache.purge import Purge, matches, parse_tags
from edge.cache.tiers import TieredStore
from edge.cache.upstream.fetch import Failure, Fetch, UpstreamError, UpstreamResponse
from edge.http.body import LARGE_BYTES, ArrivingBody, BrokenBodyError, LargeBody
from edge.http.fields import joined_field
from edge.http.keys import SLICE_BYTES, CacheKey, Kind
from edge.http.ranges import parse_content_range
from edge.http.request import has_credentials
from edge.http.variants import forwarded_digest

_OPEN_MAX = 128
_OPEN_S = 60.0  # without a request for the next slice
_SIZE_REQUEST_BYTES = 2  # players request so many bytes to learn the size
_DROPPED_MAX = 4096  # slices of an outdated version; the others are evicted in time


class _OpenResponse(NamedTuple):
    """A response that goes on with a slice for which no fill has asked yet."""

    key: CacheKey  # of that slice
    response: UpstreamResponse  # 206 with the slice, or 200 with the whole object
    turn: asyncio.Lock  # its slices are read one after the other
    expiry: asyncio.TimerHandle


class LargeObjects:
    """Replaces large bodies by `LargeBody`. Objects above `size_max` bytes are never received as a whole."""

    def __init__(self, store: TieredStore, size_max: int) -> None:
        self._store = store
        self._size_max = size_max
        self._open: dict[str, _OpenResponse] = {}  # by key, the oldest first

    def probe(self, fetch: Fetch) -> Fetch | None:
        """For a range: a request that tells the size of the object, for its first slice or the last needed byte."""
        if not 0 < fetch.needed < math.inf or fetch.key.kind is Kind.PLAYLIST:
            return None
        last = int(fetch.needed) - 1
        wanted = f"0-{SLICE_BYTES - 1}" if _needs_first_slice(fetch) else f"{last}-{last}"
        return replace(fetch, fields={**fetch.fields, "Range": f"bytes={wanted}"})

    def from_probe(self, fetch: Fetch, response: UpstreamResponse) -> UpstreamResponse | None:
        """A response that stands for the whole object; None if the whole object is to be requested."""
        if response.status not in (206, 416):
            return response
        size = (parse_content_range(response.headers) or (0, 0, 0))[2]
        body = self._body(fetch, size, response.headers) if size > LARGE_BYTES else None
        if body and _needs_first_slice(fetch):
            self._keep_open(body.slice_key(0), response, asyncio.Lock())
        else:
            response.discard()
        return replace(response, status=200, body=body) if body else None

    def next_slice(self, body: LargeBody, wanted: int) -> int:
        """The slice to fill on the way to a wanted one: without ranges, the nearest that an open response has next."""
        numbers = (
            key.slice.number
            for key, *_ in (() if body.has_ranges else self._open.values())
            if key.slice and key.slice.number <= wanted and key.text == body.slice_key(key.slice.number).text
        )
        return max(numbers, default=wanted)

    def take_slice(self, key: CacheKey) -> UpstreamResponse | None:
        """The response for a slice, if one that is open has it next."""
        if (opened := self._open.pop(key.text, None)) is None:
            return None
        opened.expiry.cancel()
        return self.check_slice(key, opened.response) if opened.response.status == 206 else self._cut(opened)

    def slice_fetch(self, fetch: Fetch) -> Fetch:
        """The request for the slice that the key of `fetch` names."""
        assert fetch.key.slice
        first, last = fetch.key.slice.range
        validator = fetch.key.slice.validator
        condition = {"If-Range": validator} if validator and not validator.startswith("W/") else {}
        return replace(fetch, fields={"Range": f"bytes={first}-{last}", **condition})

    def check_slice(self, key: CacheKey, response: UpstreamResponse) -> UpstreamResponse:
        """The response to a request for a slice, as one that can be stored under the key of the slice.

        Raises:
            UpstreamError: the origin has another version now, or has sent all of this one.
        """
        assert key.slice
        is_same = _validator_of(response.headers) == key.slice.validator
        if is_same and response.status == 200 and len(response.body) == key.slice.size:
            self._keep_whole(key.of_slice(key.slice._replace(number=0)), response)
            raise UpstreamError(Failure.NO_RANGES)
        content_range = parse_content_range(response.headers)
        if is_same and response.status == 206 and content_range == (*key.slice.range, key.slice.size):
            return replace(response, status=200)
        response.discard()
        raise UpstreamError(Failure.CHANGED)

    def without_large_body(self, fetch: Fetch, response: UpstreamResponse) -> UpstreamResponse:
        """`response`, or one with a `LargeBody` if its body is too large to be received as a whole."""
        is_range = fetch.needed and _offers_ranges(response.headers)
        size_max = min(LARGE_BYTES, self._size_max) if is_range else self._size_max
        is_large = isinstance(response.body, ArrivingBody) and (response.body.size or 0) > size_max
        return self.split(fetch, response) if is_large else response

    def split(self, fetch: Fetch, response: UpstreamResponse) -> UpstreamResponse:
        """The response with a `LargeBody` in place of its own."""
        body = self._body(fetch, len(response.body), response.headers)
        body.has_ranges &= self.probe(fetch) is None  # or it has ignored the range of the probe
        if body.has_ranges and _offers_ranges(response.headers):
            response.discard()
        else:
            self._keep_whole(body.slice_key(0), response)
        return replace(response, body=body)

    def purge(self, purge: Purge) -> None:
        """Close the open responses that a purge matches."""
        for key, response, *_ in list(self._open.values()):
            if matches(purge, key.text, parse_tags(response.headers).valid):
                self._close(key.text)

    def forget(self, body: LargeBody) -> None:
        """Remove an outdated version and its slices. A newer one may be stored already."""
        stored = self._store.peek(body.key.text)
        if stored and stored.body is body:
            self._store.drop(body.key.text)
        for number in range(min(-(-body.size // SLICE_BYTES), _DROPPED_MAX)):
            self._store.drop(body.slice_key(number).text)

    def _keep_whole(self, first_slice: CacheKey, response: UpstreamResponse) -> None:
        if isinstance(whole := response.body, ArrivingBody):
            whole.pass_on()
            whole.reading.add_done_callback(
                lambda _: None if whole.received_bytes == whole.size else whole.cancel()
            )
        self._keep_open(first_slice, response, asyncio.Lock())

    def _keep_open(self, key: CacheKey, response: UpstreamResponse, turn: asyncio.Lock) -> None:
        self._close(key.text)
        expiry = asyncio.get_running_loop().call_later(_OPEN_S, self._close, key.text)
        self._open[key.text] = _OpenResponse(key, response, turn, expiry)
        if len(self._open) > _OPEN_MAX:
            self._close(next(iter(self._open)))

    def _close(self, key: str) -> None:
        if opened := self._open.pop(key, None):
            opened.expiry.cancel()
            opened.response.discard()

    def _cut(self, opened: _OpenResponse) -> UpstreamResponse:
        """The next slice of a response with the whole object."""
        key, response, turn, _ = opened
        assert key.slice
        first, last = key.slice.range
        if last + 1 < key.slice.size:
            self._keep_open(key.of_slice(key.slice._replace(number=key.slice.number + 1)), response, turn)
        body = ArrivingBody(last + 1 - first, SLICE_BYTES, partial(self._copy, opened, first))
        if last + 1 == key.slice.size:
            body.reading.add_done_callback(lambda _: response.discard())
        return replace(response, body=body)

    async def _copy(self, opened: _OpenResponse, first: int, part: ArrivingBody) -> None:
        whole = opened.response.body
        assert not isinstance(whole, LargeBody)
        whole = ArrivingBody.of(whole) if isinstance(whole, bytes) else whole
        try:
            async with opened.turn, aclosing(whole.pieces(first, part.size)) as pieces:
                async for piece in pieces:
                    part.add(bytes(piece))
                    await part.wait_until_needed()
        except BrokenBodyError:
            for key in [key for key, other in self._open.items() if other.turn is opened.turn]:
                self._close(key)
            raise UpstreamError(Failure.BROKEN) from None

    def _body(self, fetch: Fetch, size: int, headers: Mapping[str, str]) -> LargeBody:
        """The body of a large object. Another version is removed."""
        key = fetch.key
        validator = _validator_of(headers)
        stored = self._store.peek(key.text)
        if stored and isinstance(stored.body, LargeBody) and not stored.body.validator == validator != "":
            self.forget(stored.body)
        # The copies of different viewers may have the same size and validator. Without one, so may later versions.
        personal = is_personal(200, headers, with_credentials=has_credentials(fetch.forwarded))
        digest = forwarded_digest(fetch.forwarded, 200, joined_field(headers, "Vary"))
        slices_of = key.of_variant(
            key.languages, digest if validator and not personal else secrets.token_hex(16)
        )
        may_be_joined = validator != "" or not personal  # from several responses
        has_ranges = may_be_joined and headers.get("Accept-Ranges", "").lower() != "none"
        return LargeBody(key, slices_of, size, validator, has_ranges, personal)


def _offers_ranges(headers: Mapping[str, str]) -> bool:
    return headers.get("Accept-Ranges", "").lower() == "bytes"


def _validator_of(headers: Mapping[str, str]) -> str:
    """What tells versions of the same size apart; "" if nothing does. A weak ETag is the last choice."""
    etag = headers.get("ETag", "")
    return (
        etag
        if etag.startswith('"')
        else headers.get("Last-Modified", etag and f"W/{etag.removeprefix('W/')}")
    )


def _needs_first_slice(fetch: Fetch) -> bool:
    return not fetch.fields and _SIZE_REQUEST_BYTES < fetch.needed <= SLICE_BYTES
