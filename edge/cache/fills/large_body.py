"""Bodies that are not stored as a whole. They are read slice by slice, and only as far as viewers request them."""

import weakref
from collections.abc import AsyncGenerator
from typing import Protocol

from edge.cache.fills.slice_keys import Slice
from edge.cache.fills.streaming_body import StreamingSpan

LARGE_BYTES = 8 * 1024 * 1024  # of a larger object, ranges are fetched without the rest


class LargeBodyReader(Protocol):
    """Reads large bodies, from stored slices or from the origin."""

    def read(
        self, body: "LargeBody", first: int, size: int, loop: str
    ) -> AsyncGenerator[bytes | memoryview, None]:
        """The bytes of a range in order.

        Args:
            body: the whole body.
            first: offset of the first byte.
            size: of the range, bytes.
            loop: the CDN-Loop field of the viewer's request.

        Raises:
            ChangedBodyError: the origin has another version now.
            BrokenBodyError: the body cannot be read to its end.
        """


class LargeBody:
    """What is known about a large body.

    Args:
        key: cache key of the object.
        size: bytes.
        validator: a strong ETag or a Last-Modified date. All slices have the same one; "" if the origin gives none.
        reader: reads the body. It is referenced weakly, because stored responses must not be part of cycles.
    """

    __slots__ = ("_reader", "has_ranges", "key", "personal", "size", "slices_of", "validator")

    def __init__(self, key: str, size: int, validator: str, reader: LargeBodyReader) -> None:
        self.key = key
        self.slices_of = key  # what the keys of its slices begin with
        self.personal = False  # whether it is for one request only
        self.size = size
        self.validator = validator
        self.has_ranges = validator != ""  # whether the origin sends single slices, as far as is known
        self._reader = weakref.ref(reader)

    def __len__(self) -> int:
        return self.size

    def slice_key(self, number: int) -> str:
        """The cache key of one of its slices."""
        return Slice(self.slices_of, number, self.size, self.validator).key

    def span(self, first: int, size: int | None) -> "LargeSpan":
        """A range of the body, for one viewer; without `size`, up to the end."""
        return LargeSpan(self, first, self.size - first if size is None else size)

    def read(self, first: int, size: int, loop: str) -> AsyncGenerator[bytes | memoryview, None]:
        """The bytes of a range; for arguments and errors see `LargeBodyReader.read`."""
        reader = self._reader()
        assert reader, "the cache is closed"
        return reader.read(self, first, size, loop)


class LargeSpan(StreamingSpan):
    """A range of a large body, for one viewer.

    Args:
        body: the whole body.
        first: offset of the first byte.
        size: bytes.
    """

    def __init__(self, body: LargeBody, first: int, size: int) -> None:
        super().__init__(first, size)
        self._large = body
        self._pieces: AsyncGenerator[bytes | memoryview, None] | None = None
        self._first_piece: bytes | memoryview = b""

    async def begin(self, loop: str = "") -> None:
        """Wait for the first piece, while an error can still change the status of the response.

        Args:
            loop: the CDN-Loop field of the viewer's request.

        Raises:
            ChangedBodyError: the origin has another version now.
            BrokenBodyError: the body cannot be read.
        """
        assert self.size is not None
        self._pieces = self._large.read(self._first, self.size, loop)
        self._first_piece = await anext(self._pieces, b"")

    async def _read(self) -> AsyncGenerator[bytes | memoryview, None]:
        if self._pieces is None:
            await self.begin()
        assert self._pieces
        yield self._first_piece
        self._first_piece = b""
        async for piece in self._pieces:
            yield piece
