"""Limits the memory of bodies that are not stored: those that arrive, and those that viewers still read.

A viewer may read a body long after it was evicted, so the limit of the stored responses does not cover it. Half of this
memory is for segments and the like, so that their viewers do not wait for films. Large objects have a quarter, and so
have slices, which large objects are read in when their quarter is full. Services divide each part as
`edge.cache.shared_limit` says.
"""

import asyncio
from functools import partial

from edge.cache.counters import CacheCounters
from edge.cache.shared_limit import FillClaim, SharedLimit
from edge.cache.tiers import TieredStore
from edge.http.body import LARGE_BYTES, ArrivingBody
from edge.http.keys import is_slice, path_of
from edge.http.services import DEFAULT_SERVICE, ServiceIndex


class _Share:
    """A part of the memory, and the bodies that take it."""

    def __init__(self) -> None:
        self.limit = SharedLimit(0)
        self._growing: dict[ArrivingBody, FillClaim] = {}  # those without a Content-Length, the oldest first

    @property
    def size_bytes(self) -> int:
        self._recount()
        return self.limit.used

    def has_space(self, body: ArrivingBody, claim: FillClaim) -> bool:
        self._recount()
        return self.limit.has_space(claim, len(body))

    def may_grow(self, body: ArrivingBody) -> bool:
        """Whether a body without a Content-Length may go on.

        So that one of them ends, the oldest one always may; while memory is left also the oldest one of each
        service and priority.
        """
        if (claim := self._growing.get(body)) is None:
            return True
        self.count(body, claim)
        if self.limit.fits(claim, 0):
            return True
        is_full = self.limit.used > self.limit.size
        return body is next(
            growing
            for growing, other in self._growing.items()
            if is_full or (other.service, other.priority) == (claim.service, claim.priority)
        )

    def count(self, body: ArrivingBody, claim: FillClaim) -> None:
        self.limit.count(body, claim, body.memory_bytes)
        if body.size is None:
            self._growing[body] = claim
        elif self._growing.pop(body, None):
            self._resume_growing()

    def remove(self, body: ArrivingBody) -> None:
        if body in self.limit:
            self._growing.pop(body, None)
            self._recount()
            self.limit.release(body)
            self._resume_growing()

    def _recount(self) -> None:
        for body, claim in self._growing.items():
            self.limit.count(body, claim, body.memory_bytes)

    def _resume_growing(self) -> None:
        for body in self._growing:
            body.resume()


class BodiesInFlight:
    """The bodies of one cache that are in memory without being stored, up to `bytes_max` in all."""

    def __init__(
        self, bytes_max: int, store: TieredStore, counters: CacheCounters, services: ServiceIndex
    ) -> None:
        self._services = services
        self._memory = store.memory
        store.memory.subscribers.append(self._on_removed)
        self._counters = counters
        self._segments = _Share()
        self._large = _Share()
        self._slices = _Share()
        self.limit(bytes_max)
        self._stored: dict[str, ArrivingBody] = {}  # stored bodies that viewers read, by cache key

    @property
    def size_bytes(self) -> int:
        """Sum of the sizes."""
        return sum(share.size_bytes for share in (self._segments, self._large, self._slices))

    def limit(self, bytes_max: int) -> None:
        """Change the limit for the sum of the sizes."""
        self.bytes_max = bytes_max
        for share, part in ((self._segments, 2), (self._large, 4), (self._slices, 4)):
            share.limit.resize(bytes_max // part)

    def has_space(self, key: str, body: ArrivingBody, claim: FillClaim) -> bool:
        """Whether `add` would not wait."""
        return self._share_of(key, body).has_space(body, claim)

    async def add(self, key: str, body: ArrivingBody, claim: FillClaim) -> None:
        """Wait until there is memory for a body that arrives, and count it until `end`.

        Meanwhile, the origin is not read from. If this is cancelled, the body is, too.
        """
        share = self._share_of(key, body)
        if not share.has_space(body, claim):
            self._counters.fills_delayed += 1
            body.pause()
        try:
            await share.limit.take(body, claim, len(body))
        except asyncio.CancelledError:
            body.cancel()
            raise
        share.count(body, claim)
        body.may_grow = share.may_grow
        body.on_readers = partial(self._update, key, share, claim)
        body.resume()

    def end(self, body: ArrivingBody) -> None:
        """The fill of a body has ended. It still counts while viewers read it, unless it is stored."""
        body.on_readers(body)

    def open(self, key: str, content: bytes) -> ArrivingBody:
        """A complete body, for viewers to read piece by piece. Otherwise aiohttp might copy it for each."""
        if (body := self._stored.get(key)) and body.has_content(content):
            return body
        body = ArrivingBody.of(content)
        service = self._services.table.of_path(path_of(key)) or DEFAULT_SERVICE
        body.on_readers = partial(self._update, key, self._share_of(key, body), FillClaim(service.name))
        return body

    def _on_removed(self, key: str) -> None:
        """The response for `key` is not stored any more."""
        if body := self._stored.get(key):
            body.on_readers(body)

    def _share_of(self, key: str, body: ArrivingBody) -> _Share:
        if is_slice(key):
            return self._slices
        return self._large if len(body) > LARGE_BYTES else self._segments

    def _update(self, key: str, share: _Share, claim: FillClaim, body: ArrivingBody) -> None:
        """Count a body if it takes memory besides the stored responses."""
        stored = self._memory.peek(key)
        if body.is_read and stored and body.has_content(stored.body):
            self._stored[key] = body
            share.remove(body)
            return
        if self._stored.get(key) is body:
            del self._stored[key]
        if body.is_read or body.is_incomplete:
            share.count(body, claim)
        else:
            share.remove(body)
