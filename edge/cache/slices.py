"""Reads large bodies slice by slice, and only as far as viewers request them."""

import asyncio

from msgspec.structs import replace

from edge.cache.collapse import Fills
from edge.cache.fill import Filler
from edge.cache.settings import CacheSettings
from edge.cache.tiers import TieredStore
from edge.cache.upstream.fetch import Failure, Fetch
from edge.http.body import ArrivingBody, Body, BrokenBodyError, ChangedBodyError, LargeBody, Pieces
from edge.http.keys import SLICE_BYTES

_TRIES = 3  # for each slice


class SliceReader:
    """Reads stored slices, and fills missing ones."""

    def __init__(self, store: TieredStore, fills: Fills, filler: Filler, settings: CacheSettings) -> None:
        self._store = store
        self._fills = fills
        self._bodies = filler.bodies
        self._large = filler.large
        self._settings = settings

    async def read(self, body: LargeBody, fetch: Fetch, first: int, end: int) -> Pieces:
        """The bytes from offset `first` up to `end`; `fetch` is that of the viewer's request.

        Raises:
            ChangedBodyError: the origin has another version now.
            BrokenBodyError: the body cannot be read to its end.
        """
        fetch = Fetch(fetch.key, fetch.forwarded, fetch.cdn_loop, source=fetch.source)
        failures = 0
        while first < end:
            number, offset = divmod(first, SLICE_BYTES)
            slice_end = min((number + 1) * SLICE_BYTES, end)
            # A personal one would not be stored. Without ranges, one that is evicted early costs all before it.
            has_next = slice_end < end and body.has_ranges and not body.personal
            try:
                content = await self._slice(body, fetch, number)
                async for piece in content.pieces(offset, slice_end - first):
                    first += len(piece)
                    if has_next and first % SLICE_BYTES >= SLICE_BYTES // 2:
                        has_next = False
                        self._read_ahead(replace(fetch, key=body.slice_key(number + 1)))
                    yield piece
                if first < slice_end:
                    raise BrokenBodyError("the slice is too short")
                failures = 0
            except BrokenBodyError as error:
                failures += 1
                if failures == _TRIES or isinstance(error, ChangedBodyError):
                    raise
                await asyncio.sleep(self._settings.failure_memory_s)

    async def _slice(self, body: LargeBody, fetch: Fetch, wanted: int) -> Body:
        """The content of a slice. If the origin sends no ranges, those before it are filled first."""
        key = body.slice_key(wanted).text
        while not (stored := self._store.get(key) or await self._store.load(key)):
            number = self._large.next_slice(body, wanted)
            outcome = await self._fills.outcome(replace(fetch, key=body.slice_key(number)), None)
            if outcome is Failure.NO_RANGES:
                body.has_ranges = False
                if body.personal and not body.validator:  # each response may be another one
                    raise self._error(body, Failure.CHANGED)
            elif isinstance(outcome, Failure):
                raise self._error(body, outcome)
            elif number == wanted:
                stored = outcome.response
                break
            elif isinstance(passed := outcome.response.body, ArrivingBody):
                async for _ in passed.pieces():
                    pass
        assert not isinstance(stored.body, LargeBody)
        return self._bodies.open(key, stored.body) if isinstance(stored.body, bytes) else stored.body

    def _read_ahead(self, fetch: Fetch) -> None:
        """Request the next slice while a viewer still receives this one, unless fills are scarce."""
        if self._fills.may_prefetch(fetch) and not self._store.holds(fetch.key.text):
            self._fills.start(replace(fetch, is_prefetch=True), None)

    def _error(self, body: LargeBody, failure: Failure) -> BrokenBodyError:
        if failure is not Failure.CHANGED:
            return BrokenBodyError(f"{body.key.path} cannot be fetched: {failure}")
        self._large.forget(body)
        return ChangedBodyError(f"the origin has replaced {body.key.path}")


class SlicedBody(Body):
    """A large body for one request, whose forwarded fields the fills of all its slices get."""

    def __init__(self, reader: SliceReader, body: LargeBody, fetch: Fetch) -> None:
        self.size = body.size
        self.has_ranges = body.has_ranges
        self._reader = reader
        self._body = body
        self._fetch = fetch
        self._begun: tuple[bytes | memoryview, Pieces] | None = None

    async def begin(self, first: int, end: int) -> None:
        """Wait for the first piece of the range that `pieces` will read, while an error can still be a status."""
        rest = self._reader.read(self._body, self._fetch, first, end)
        self._begun = await anext(rest, b""), rest

    async def pieces(self, first: int = 0, size: int | None = None) -> Pieces:
        """See `Body.pieces`."""
        if self._begun is None:
            await self.begin(first, len(self) if size is None else first + size)
        assert self._begun
        (piece, rest), self._begun = self._begun, None
        yield piece
        async for piece in rest:
            yield piece
