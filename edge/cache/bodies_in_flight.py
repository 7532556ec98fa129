"""Limits the memory of bodies that are not stored: those that arrive, and those that viewers still read.

A viewer may read a body long after it was evicted, so the limit of the stored responses does not cover it. Half of this
memory is for segments and the like, so that their viewers do not wait for films. Large objects have a quarter, and so
have slices, which large objects are read in when their quarter is full.
"""

import asyncio
from functools import partial

from edge.cache.counters import CacheCounters
from edge.cache.tiers import TieredStore
from edge.http.body import LARGE_BYTES, ArrivingBody
from edge.http.keys import is_slice


class _Share:
    """A part of the memory, and the bodies that take it."""

    def __init__(self, bytes_max: int) -> None:
        self.bytes_max = bytes_max
        self.bodies: dict[ArrivingBody, None] = {}  # the oldest first
        self.turn = asyncio.Lock()  # first come, first served
        self.freed = asyncio.Event()

    @property
    def size_bytes(self) -> int:
        return sum(body.memory_bytes for body in self.bodies)

    def has_space(self, body: ArrivingBody) -> bool:
        """Whether a body fits. One that is larger than the limit has to be the only one."""
        return not self.bodies or self.size_bytes + len(body) <= self.bytes_max

    def may_grow(self, body: ArrivingBody) -> bool:
        """Whether a body without a Content-Length may go on. The oldest one always may, so that one of them ends."""
        return self.size_bytes <= self.bytes_max or body is next(
            (one for one in self.bodies if one.size is None), body
        )

    def remove(self, body: ArrivingBody) -> None:
        if body in self.bodies:
            del self.bodies[body]
            self.freed.set()
            for other in self.bodies:
                if other.size is None:
                    other.resume()


class BodiesInFlight:
    """The bodies of one cache that are in memory without being stored.

    Args:
        bytes_max: limit for the sum of their sizes.
        store: the stored responses.
        counters: of the cache.
    """

    def __init__(self, bytes_max: int, store: TieredStore, counters: CacheCounters) -> None:
        self.bytes_max = bytes_max
        self._memory = store.memory
        store.memory.subscribers.append(self._on_removed)
        self._counters = counters
        self._segments, self._large, self._slices = (_Share(bytes_max // part) for part in (2, 4, 4))
        self._stored: dict[str, ArrivingBody] = {}  # stored bodies that viewers read, by cache key

    @property
    def size_bytes(self) -> int:
        """Sum of the sizes."""
        return sum(share.size_bytes for share in (self._segments, self._large, self._slices))

    def has_space(self, key: str, body: ArrivingBody) -> bool:
        """Whether `add` would not wait."""
        share = self._share_of(key, body)
        return not share.turn.locked() and share.has_space(body)

    async def add(self, key: str, body: ArrivingBody) -> None:
        """Wait until there is memory for a body that arrives, and count it until `end`.

        Meanwhile, the origin is not read from. If this is cancelled, the body is, too.
        """
        share = self._share_of(key, body)
        if not self.has_space(key, body):
            self._counters.fills_delayed += 1
            body.pause()
        try:
            async with share.turn:
                while not share.has_space(body):
                    share.freed.clear()
                    await share.freed.wait()
        except asyncio.CancelledError:
            body.cancel()
            raise
        share.bodies[body] = None
        body.may_grow = share.may_grow
        body.on_readers = partial(self._update, key, share)
        body.resume()

    def end(self, body: ArrivingBody) -> None:
        """The fill of a body has ended. It still counts while viewers read it, unless it is stored."""
        body.on_readers(body)

    def open(self, key: str, content: bytes) -> ArrivingBody:
        """A complete body, for viewers to read piece by piece. Otherwise aiohttp might copy it for each."""
        if (body := self._stored.get(key)) and body.has_content(content):
            return body
        body = ArrivingBody.of(content)
        body.on_readers = partial(self._update, key, self._share_of(key, body))
        return body

    def _on_removed(self, key: str) -> None:
        """The response for `key` is not stored any more."""
        if body := self._stored.get(key):
            body.on_readers(body)

    def _share_of(self, key: str, body: ArrivingBody) -> _Share:
        if is_slice(key):
            return self._slices
        return self._large if len(body) > LARGE_BYTES else self._segments

    def _update(self, key: str, share: _Share, body: ArrivingBody) -> None:
        """Count a body if it takes memory besides the stored responses."""
        stored = self._memory.peek(key)
        if body.is_read and stored and body.has_content(stored.body):
            self._stored[key] = body
            share.remove(body)
            return
        if self._stored.get(key) is body:
            del self._stored[key]
        if body.is_read or body.is_incomplete:
            share.bodies[body] = None
        else:
            share.remove(body)
