"""Bodies that stay on disk and are read piece by piece while they are sent."""

import asyncio
import os
from dataclasses import dataclass

from edge.cache.disk.workers import BusyError, Workers
from edge.http.body import PIECE_BYTES, Body, BrokenBodyError, Pieces

_TIMEOUT_S = 4.0  # for one piece; a slower disk cannot deliver video


@dataclass(eq=False, repr=False, slots=True, weakref_slot=True)
class FileBody(Body):
    """The body of a stored response in an open file. It stays readable after the response is evicted or purged."""

    fd: int  # descriptor of the file; closed with this object
    body_at: int  # offset of the body in the file
    size: int  # of the body, bytes
    digest: bytes  # of the body, according to the file
    readers: Workers  # threads to read in

    def __del__(self) -> None:
        os.close(self.fd)

    def read(self, first: int, size: int) -> bytes:
        """At most `size` bytes from offset `first`. This blocks.

        Raises:
            OSError: the disk fails, or the file was truncated.
        """
        piece = os.pread(self.fd, min(size, len(self) - first), self.body_at + first)
        if not piece:
            raise BrokenBodyError("the file was truncated")
        return piece

    async def pieces(self, first: int = 0, size: int | None = None) -> Pieces:
        """See `Body.pieces`. Each piece is read when it is requested, in a thread and with a timeout."""
        end = len(self) if size is None else first + size
        while first < end:
            try:
                async with asyncio.timeout(_TIMEOUT_S):
                    piece = await self.readers.run(self.read, first, min(PIECE_BYTES, end - first))
            except (OSError, TimeoutError, BusyError) as error:
                raise BrokenBodyError("the body cannot be read from disk") from error
            first += len(piece)
            yield piece
