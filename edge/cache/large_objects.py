"""Decides which objects are fetched and stored in slices, so that a range costs the origin about that range."""

import math
import secrets
from collections.abc import Mapping

from msgspec.structs import replace

from edge.cache.lifetime import is_personal
from edge.cache.tiers import TieredStore
from edge.cache.upstream.fetch import Failure, Fetch, UpstreamError, UpstreamResponse
from edge.http.body import LARGE_BYTES, ArrivingBody, LargeBody
from edge.http.fields import joined_field
from edge.http.keys import SLICE_BYTES, CacheKey, Kind, Slice
from edge.http.ranges import parse_content_range
from edge.http.request import has_credentials
from edge.http.variants import forwarded_digest

_FIRST_SLICES_MAX = 16
_SIZE_REQUEST_BYTES = 2  # players request so many bytes to learn the size
_DROPPED_MAX = 4096  # slices of an outdated version; the others are evicted in time


class LargeObjects:
    """Replaces large bodies by `LargeBody`. Objects above `size_max` bytes are never received as a whole."""

    def __init__(self, store: TieredStore, size_max: int) -> None:
        self._store = store
        self._size_max = size_max
        self._first_slices: dict[str, UpstreamResponse] = {}  # received with the size of an object, by key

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
        is_large = size > LARGE_BYTES and _validator_of(response.headers)
        body = self._body(fetch, size, response.headers) if is_large else None
        if body and _needs_first_slice(fetch):
            self._first_slices[body.slice_key(0).text] = response
            if len(self._first_slices) > _FIRST_SLICES_MAX:
                self._first_slices.pop(next(iter(self._first_slices))).discard()
        else:
            response.discard()
        return replace(response, status=200, body=body) if body else None

    def take_first_slice(self, key: CacheKey) -> UpstreamResponse | None:
        """The response for a slice, if a probe has received it."""
        return self._first_slices.pop(key.text, None)

    def slice_fetch(self, fetch: Fetch) -> Fetch:
        """The request for the slice that the key of `fetch` names."""
        assert fetch.key.slice
        first, last = fetch.key.slice.range
        return replace(
            fetch, fields={"Range": f"bytes={first}-{last}", "If-Range": fetch.key.slice.validator}
        )

    def check_slice(self, part: Slice, response: UpstreamResponse) -> UpstreamResponse:
        """The response to a request for a slice, as one that can be stored under the key of the slice.

        Raises:
            UpstreamError: the origin has another version now, or sends no ranges.
        """
        is_same = _validator_of(response.headers) == part.validator
        if (
            response.status == 206
            and is_same
            and parse_content_range(response.headers) == (*part.range, part.size)
        ):
            return replace(response, status=200)
        response.discard()
        raise UpstreamError(Failure.NO_RANGES if is_same and response.status == 200 else Failure.CHANGED)

    def without_large_body(self, fetch: Fetch, response: UpstreamResponse) -> UpstreamResponse:
        """`response`, or one with a `LargeBody` if its body is too large to be received as a whole."""
        body = response.body
        headers = response.headers
        size_max = (
            min(LARGE_BYTES, self._size_max) if fetch.needed and has_ranges(headers) else self._size_max
        )
        if not isinstance(body, ArrivingBody) or body.size is None or body.size <= size_max:
            return response
        body.cancel()
        return replace(response, body=self._body(fetch, body.size, headers))

    def split(self, fetch: Fetch, response: UpstreamResponse) -> UpstreamResponse:
        """The response with a `LargeBody` in place of one for which there is no memory."""
        response.discard()
        body = self._body(fetch, len(response.body), response.headers)
        body.has_ranges = has_ranges(response.headers)
        return replace(response, body=body)

    def is_passed_on(self, body: object) -> bool:
        """Whether a body was split although there are no ranges. It is not stored, as it may be stored whole later."""
        return isinstance(body, LargeBody) and not body.has_ranges and body.size <= self._size_max

    def forget(self, body: LargeBody) -> None:
        """Remove an outdated version and its slices. A newer one may be stored already."""
        stored = self._store.peek(body.key.text)
        if stored and stored.body is body:
            self._store.drop(body.key.text)
        for number in range(min(-(-body.size // SLICE_BYTES), _DROPPED_MAX)):
            self._store.drop(body.slice_key(number).text)

    def _body(self, fetch: Fetch, size: int, headers: Mapping[str, str]) -> LargeBody:
        """The body of a large object. Another version is removed."""
        key = fetch.key
        validator = _validator_of(headers)
        stored = self._store.peek(key.text)
        if stored and isinstance(stored.body, LargeBody) and stored.body.validator != validator:
            self.forget(stored.body)
        # The copies of different viewers may have the same size and validator.
        personal = is_personal(200, headers, with_credentials=has_credentials(fetch.forwarded))
        digest = forwarded_digest(fetch.forwarded, 200, joined_field(headers, "Vary"))
        slices_of = key.of_variant(key.languages, secrets.token_hex(16) if personal else digest)
        may_have_ranges = validator != "" and headers.get("Accept-Ranges", "").lower() != "none"
        return LargeBody(key, slices_of, size, validator, may_have_ranges, personal)


def has_ranges(headers: Mapping[str, str]) -> bool:
    """Whether the origin says that it sends ranges, and gives a validator for them."""
    return headers.get("Accept-Ranges", "").lower() == "bytes" and _validator_of(headers) != ""


def _validator_of(headers: Mapping[str, str]) -> str:
    """The validator by which parts of a response can be combined (RFC 9110 §13.1.5); "" if there is none."""
    etag = headers.get("ETag", "")
    return etag if etag.startswith('"') else headers.get("Last-Modified", "")


def _needs_first_slice(fetch: Fetch) -> bool:
    return not fetch.fields and _SIZE_REQUEST_BYTES < fetch.needed <= SLICE_BYTES
