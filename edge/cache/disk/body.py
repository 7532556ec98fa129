"""Bodies that stay on disk and are read piece by piece while they are sent."""

import asyncio
import os

from edge.cache.disk.workers import BusyError, Workers
from edge.http.body import PIECE_BYTES, Body, BrokenBodyError, Pieces

_TIMEOUT_S = 4.0  # for one piece; a slower disk cannot deliver video


class FileBody(Body):
    """The body of a stored response in an open file. It stays readable after the response is evicted or purged.

    Args:
        fd: descriptor of the file; closed with this object.
        first: offset of the body in the file.
        size: of the body, bytes.
        digest: of the body, according to the file.
        readers: threads to read in.
    """

    __slots__ = ("__weakref__", "_fd", "_first", "_readers", "digest", "size")

    def __init__(self, fd: int, first: int, size: int, digest: bytes, readers: Workers) -> None:
        self._fd = fd
        self._first = first
        self.size = size
        self._readers = readers
        self.digest = digest

    def __del__(self) -> None:
        os.close(self._fd)

    def read(self, first: int, size: int) -> bytes:
        """At most `size` bytes from offset `first`. This blocks.

        Raises:
            OSError: the disk fails, or the file was truncated.
        """
        piece = os.pread(self._fd, min(size, len(self) - first), self._first + first)
        if not piece:
            raise BrokenBodyError("the file was truncated")
        return piece

    async def pieces(self, first: int = 0, size: int | None = None) -> Pieces:
        """See `Body.pieces`. Each piece is read when it is requested, in a thread and with a timeout."""
        end = len(self) if size is None else first + size
        while first < end:
            try:
                async with asyncio.timeout(_TIMEOUT_S):
                    piece = await self._readers.run(self.read, first, min(PIECE_BYTES, end - first))
            except (OSError, TimeoutError, BusyError) as error:
                raise BrokenBodyError("the body cannot be read from disk") from error
            first += len(piece)
            yield piece
