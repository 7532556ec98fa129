"""Bodies that are sent piece by piece. Small ones in memory are plain bytes.

If a body is interrupted, its readers get an error, so that their connections are closed and nobody takes a part for
the whole.
"""

import asyncio
import zlib
from abc import abstractmethod
from bisect import bisect_right
from collections.abc import AsyncGenerator, Awaitable, Callable, Coroutine
from contextlib import aclosing, suppress
from dataclasses import dataclass
from typing import Any, Self

from edge.http.keys import CacheKey, Slice

PIECE_BYTES = 256 * 1024
LARGE_BYTES = 8 * 1024 * 1024  # of a larger object, ranges are fetched without the rest
_JOINED_BYTES = 4096  # smaller pieces of an arriving body are joined, so that their number has a bound
_UNREAD_MAX_BYTES = 256 * 1024  # of a body that is paused, or that is not kept

Pieces = AsyncGenerator[bytes | memoryview]


class BrokenBodyError(ConnectionError):
    """A body cannot be read to its end."""


class ChangedBodyError(BrokenBodyError):
    """The origin has replaced a body that was being read."""


class LeftBehindError(BrokenBodyError):
    """A body that is not kept has gone on without a slow reader."""


class Body:
    """A body on disk, one that arrives, or one in slices. It is no ABC, which would slow `isinstance` for each hit."""

    __slots__ = ()
    size: int | None  # bytes; None: not known yet

    def __len__(self) -> int:
        """The size; if that is not known, what has arrived."""
        return self.size or 0

    @abstractmethod
    def pieces(self, first: int = 0, size: int | None = None) -> Pieces:
        """The bytes of a range in order; without `size`, up to the end.

        Raises:
            BrokenBodyError: they cannot be read.
        """


class BodyRange(Body):
    """A part of another body."""

    def __init__(self, whole: Body, first: int, size: int) -> None:
        self._whole = whole
        self._first = first
        self.size = size

    def pieces(self, first: int = 0, size: int | None = None) -> Pieces:
        """See `Body.pieces`."""
        return self._whole.pieces(self._first + first, len(self) - first if size is None else size)


@dataclass(slots=True, eq=False)
class LargeBody:
    """What is stored in place of a body that is fetched in slices. `edge.cache.slices` reads it."""

    key: CacheKey  # of the object
    slices_of: CacheKey  # that of the variant; for a personal body, one that nobody else has
    size: int
    validator: str  # an ETag or a Last-Modified date; "" if the origin gives none
    has_ranges: bool  # whether the origin sends single slices, as far as is known
    personal: bool

    def __len__(self) -> int:
        return self.size

    def slice_key(self, number: int) -> CacheKey:
        """The key of one of its slices."""
        return self.slices_of.of_slice(Slice(number, self.size, self.validator))


class ArrivingBody(Body):
    """A body that viewers read while it arrives. There is one copy in memory, and each viewer has its own pace.

    A body above `size_max` is not kept. It arrives at the pace of its fastest reader, and drops those who lag by more
    than `size_max` and `LARGE_BYTES`.

    Args:
        size: its Content-Length, bytes; None if there is none.
        size_max: bytes.
        read: receives the body in a task of its own, with `add` and `wait_until_needed`.
    """

    def __init__(
        self,
        size: int | None,
        size_max: int,
        read: Callable[[ArrivingBody], Coroutine[Any, Any, None]] | None = None,
    ) -> None:
        self.size = size
        self.is_kept = size is None or size <= size_max
        self.is_incomplete = True  # whether more may arrive
        self._size_max = size_max
        self.is_shared = self.is_kept  # whether further requests may wait for it
        self.received_bytes = 0
        self._pieces: list[bytes] = []  # as they have arrived; a single one once it is complete
        self._offsets: list[int] = []  # of each piece
        self._is_broken = False
        self._is_paused = False
        self._has_copy = False
        self._error: Exception | None = None  # see `abort`
        self.is_stalled = False  # whether its source has been silent for seconds
        self.was_paused = False  # then its speed says nothing about the network
        self._positions: dict[object, int] = {}  # of its readers
        # Called when viewers begin to read the body, and when the last of them has ended.
        self.on_readers: Callable[[ArrivingBody], None] = lambda _: None
        # Whether there is memory for more of a body without a Content-Length; checked again after `resume`.
        self.may_grow: Callable[[ArrivingBody], bool] = lambda _: True
        self._changed = asyncio.Event()  # set and cleared at every change
        self.reading = asyncio.create_task(self._receive(read)) if read else asyncio.Future[None]()
        if read:
            self.reading.add_done_callback(lambda _: self._notify())

    @classmethod
    def of(cls, content: bytes) -> Self:
        """A body that is complete."""
        body = cls(len(content), len(content))
        body._pieces = [content]
        body._offsets = [0]
        body.received_bytes = len(content)
        body.is_incomplete = False
        return body

    def __len__(self) -> int:
        return self.received_bytes if self.size is None else self.size

    @property
    def _held_bytes(self) -> int:
        return self.received_bytes - self._offsets[0] if self._offsets else 0

    @property
    def memory_bytes(self) -> int:
        """The memory that it takes, or will take according to its Content-Length."""
        return len(self) if self.is_kept else self._held_bytes

    @property
    def is_complete(self) -> bool:
        """Whether all of it has arrived."""
        return not (self.is_incomplete or self._is_broken)

    @property
    def is_read(self) -> bool:
        """Whether viewers are reading it."""
        return bool(self._positions)

    def has_content(self, content: object) -> bool:
        """Whether it is complete, and `content` is its copy in memory."""
        return self.is_complete and self._pieces[0] is content

    def add(self, piece: bytes) -> None:
        """Append bytes that have arrived."""
        if self._pieces and len(self._pieces[-1]) + len(piece) <= _JOINED_BYTES:
            self._pieces[-1] += piece
        elif piece:
            self._pieces.append(piece)
            self._offsets.append(self.received_bytes)
        self.received_bytes += len(piece)
        self.is_stalled = False
        if self._held_bytes > self._size_max:
            self.pass_on()
        self._notify()

    def complete_with(self, copy: bytes) -> bool:
        """Take the rest from a copy, and stop receiving. False if it is not the same body, or none is missing."""
        if self.reading.done() or not (self.is_incomplete and self.is_kept):
            return False
        if len(copy) != self.size or not all(map(copy.startswith, self._pieces, self._offsets, strict=True)):
            return False
        self._has_copy = True
        self.reading.cancel()
        self.add(copy[self.received_bytes :])
        return True

    def abort(self, error: Exception) -> None:
        """Stop receiving the body; `reading` ends with this error."""
        self._error = error
        self.reading.cancel()

    def stop_sharing(self) -> None:
        """Leave the body to those who have asked for it so far."""
        self.is_shared = False
        self._notify()

    def pass_on(self) -> None:
        """Do not keep the body."""
        self.is_kept = False
        self.stop_sharing()

    def pause(self) -> None:
        """Receive no more until `resume`."""
        self._is_paused = True
        self.was_paused = True

    def resume(self) -> None:
        """Continue to receive the body."""
        self._is_paused = False
        self._notify()

    def finish(self) -> bytes:
        """Mark the body as complete, and return it, as far as it is kept."""
        content = b"".join(self._pieces)
        self._pieces = [content]
        self._offsets = [self.received_bytes - len(content)]
        self.size = self.received_bytes
        self.is_incomplete = False
        self._notify()
        return content

    def cancel(self) -> None:
        """Stop receiving the body. Readers fail unless it is complete."""
        self.reading.cancel()
        if self.is_incomplete:
            self._is_broken = True
            self.is_incomplete = False
            self._pieces = []  # its error refers to it, so only the garbage collector frees it
            self._offsets = []
            self._notify()

    async def wait_until(self, condition: Callable[[], bool]) -> None:
        """Wait until a condition about the body holds, or no more will arrive."""
        while self.is_incomplete and not condition():
            await self._changed.wait()

    async def wait_until_needed(self) -> None:
        """Wait while the body is paused or may not grow, or its readers have enough."""
        await self.wait_until(self._needs_more)

    async def _receive(self, read: Callable[[ArrivingBody], Coroutine[Any, Any, None]]) -> None:
        try:
            await read(self)
        except asyncio.CancelledError:
            if self._has_copy:
                return
            if self._error:
                raise self._error from None
            raise

    def _needs_more(self) -> bool:
        if self._held_bytes < _UNREAD_MAX_BYTES:
            return True
        if self.is_kept:
            return not self._is_paused and (self.size is not None or self.may_grow(self))
        fastest = max(self._positions.values(), default=0)
        oldest = max(fastest - max(self._size_max, LARGE_BYTES), self._offsets[0])
        read = min((position for position in self._positions.values() if position >= oldest), default=0)
        done = (
            len(self._pieces)
            if read >= self.received_bytes
            else max(0, bisect_right(self._offsets, read) - 1)
        )
        del self._pieces[:done], self._offsets[:done]
        return self.received_bytes - fastest < _UNREAD_MAX_BYTES

    async def pieces(self, first: int = 0, size: int | None = None) -> Pieces:
        """See `Body.pieces`. The origin may pause only for a limited time, so this does not wait for ever."""
        reader = object()
        end = None if size is None else first + size
        self._positions[reader] = first
        if len(self._positions) == 1:
            self.on_readers(self)
        try:
            while first != end:
                if not self.is_kept:
                    self._notify()
                while self.is_incomplete and first >= self.received_bytes:
                    await self._changed.wait()
                if not (piece := self._piece(first, PIECE_BYTES if end is None else end - first)):
                    break
                yield piece
                self._positions[reader] = first = first + len(piece)
        finally:
            del self._positions[reader]
            self._notify()
            if not self._positions:
                self.on_readers(self)

    def _piece(self, first: int, size: int) -> bytes | memoryview:
        """At most `size` bytes from offset `first`; empty at the end of the body."""
        if self._is_broken:
            raise BrokenBodyError("the origin's response was interrupted")
        if first < self.received_bytes - self._held_bytes:
            raise LeftBehindError("other viewers are too far ahead")
        number = bisect_right(self._offsets, first) - 1
        first -= self._offsets[number]
        return memoryview(self._pieces[number])[first : first + min(size, PIECE_BYTES)]

    def _notify(self) -> None:
        self._changed.set()
        self._changed.clear()


class OpenEndedBody(Body):
    """A body without a length that may be huge or endless. A reader that is left behind goes on with its own copy.

    It reads the `shared` body of the fill, and requests its own with `fetch_alone`.
    """

    def __init__(self, shared: ArrivingBody, fetch_alone: Callable[[], Awaitable[Body]]) -> None:
        self.size = None
        self._shared = shared
        self._fetch_alone = fetch_alone

    def __len__(self) -> int:
        return len(self._shared)

    async def pieces(self, first: int = 0, size: int | None = None) -> Pieces:
        """See `Body.pieces`. Such bodies seldom have a validator, so a checksum shows that the copy is the same."""
        sent_bytes = 0
        checksum = 0
        with suppress(LeftBehindError):
            async with aclosing(self._shared.pieces(first, size)) as pieces:
                async for piece in pieces:
                    sent_bytes += len(piece)
                    checksum = zlib.crc32(piece, checksum)
                    yield piece
            return
        own = await self._fetch_alone()
        own_checksum = 0
        async for piece in own.pieces(first, sent_bytes):
            own_checksum = zlib.crc32(piece, own_checksum)
        if own_checksum != checksum:
            raise ChangedBodyError("the origin has sent another body")
        async with aclosing(own.pieces(first + sent_bytes, size and size - sent_bytes)) as pieces:
            async for piece in pieces:
                yield piece
