"""The view of the cluster as server-sent events, encoded and compressed once for all clients.

With 300 nodes a view has 175 KB, twice a second. Each view is compressed into complete deflate blocks, which fit at any
position of any client's gzip stream. The streams have no trailer, because they end only when the node stops.
"""

import re
import time
import zlib
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

import orjson

REUSE_S = 0.2  # a view is sent to all clients that poll within this time
_LEVEL = 3  # compresses a view of 300 nodes to a tenth in 1 ms
_RAW_DEFLATE = -15  # window bits
# RFC 1952: deflate, no flags, no time, unknown system.
_GZIP_HEADER = b"\x1f\x8b\x08\x00\x00\x00\x00\x00\x00\xff"
_ACCEPTS_GZIP = re.compile(r"(^|[\s,])gzip(?!\s*;\s*q=0(\.0*)?\s*(,|$))", re.IGNORECASE)


@dataclass(eq=False, repr=False)
class ViewFeed:
    """Server-sent events with the current view, for any number of clients."""

    view: Callable[[], dict[str, Any]]  # returns the current view
    now: Callable[[], float] = time.monotonic  # monotonic, in seconds

    def __post_init__(self) -> None:
        self._encoded_at = -REUSE_S
        self._event = b""
        self._compressed = b""

    def event(self) -> bytes:
        """The current view as an event."""
        now = self.now()
        if not self._event or now - self._encoded_at >= REUSE_S:
            self._encoded_at = now
            self._event = b"event: view\ndata: " + orjson.dumps(self.view()) + b"\n\n"
            self._compressed = b""
        return self._event

    def compressed(self) -> bytes:
        """The same event as deflate blocks."""
        event = self.event()
        if not self._compressed:
            compressor = zlib.compressobj(_LEVEL, zlib.DEFLATED, _RAW_DEFLATE)
            self._compressed = compressor.compress(event) + compressor.flush(zlib.Z_SYNC_FLUSH)
        return self._compressed

    def subscribe(self, accept_encoding: str) -> tuple[Callable[[], bytes], dict[str, str]]:
        """For one client: a function that returns the next part of its stream, and response headers."""
        if not _ACCEPTS_GZIP.search(accept_encoding):
            return self.event, {}
        header = [_GZIP_HEADER]

        def read_new() -> bytes:
            return (header.pop() if header else b"") + self.compressed()

        return read_new, {"Content-Encoding": "gzip"}
