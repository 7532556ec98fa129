"""Memory and disk as one store.

Responses with a long lifetime are stored in both, so that they survive a restart. Those that memory has evicted are
read from disk. Uses in memory count for the disk as well; otherwise popular responses would be evicted there first.
"""

import asyncio
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, NamedTuple

from edge.cache.counters import CacheCounters
from edge.cache.disk.body import FileBody
from edge.cache.disk.health import DiskHealth
from edge.cache.disk.reader import DiskContext
from edge.cache.disk.tier import DiskTier, open_tier
from edge.cache.index import IndexedStore
from edge.cache.purge import Purge
from edge.cache.settings import CacheSettings
from edge.http.body import LargeBody
from edge.http.response import StoredResponse

Clock = Callable[[], float]

# A response that has been stale for so long is not served, whatever it allows.
_LONG_AGO_S = 10 * 365 * 86_400.0


class TierSize(NamedTuple):
    """The size of one tier."""

    name: str
    size_bytes: int
    bytes_max: int
    objects: int
    evictions: int

    @classmethod
    def of(cls, name: str, store: IndexedStore[Any]) -> TierSize:
        """That of a store."""
        return cls(name, store.size_bytes, store.bytes_max, len(store), store.evictions)


class _Memory(IndexedStore[StoredResponse]):
    """The tier in memory. It reports uses to the disk."""

    disk: DiskTier | None = None

    def __init__(self, settings: CacheSettings) -> None:
        super().__init__(settings.memory_bytes, settings.objects_max, settings.purge_slice)
        self.subscribers: list[Callable[[str], None]] = []  # called with the keys that leave the store

    def _on_used(self, key: str) -> None:
        if self.disk:
            self.disk.touch(key)

    def _on_removed(self, key: str, value: StoredResponse) -> None:
        super()._on_removed(key, value)
        for subscriber in self.subscribers:
            subscriber(key)


@dataclass(eq=False, repr=False)
class TieredStore:
    """Stored responses by cache key, in memory and on disk."""

    settings: CacheSettings  # limits, and the folder on disk
    counters: CacheCounters
    clock: Clock  # the cache's clock, seconds
    wall: Clock  # seconds since 1970, for files, which outlive the cache's clock

    def __post_init__(self) -> None:
        self.memory = _Memory(self.settings)
        self.get = self.memory.get
        self.peek = self.memory.peek
        self._sweeping: asyncio.Task[None] | None = None
        self._health: DiskHealth | None = None

    @property
    def disk_full(self) -> bool:
        """Whether a disk is configured, but responses are stored in memory only, because it is full."""
        return self._health is not None and (self._health.full or self.disk is None)

    @property
    def disk(self) -> DiskTier | None:
        """The tier on disk; None if there is none, or it is not open."""
        return self.memory.disk

    @property
    def tiers(self) -> list[TierSize]:
        """The sizes of memory and disk."""
        memory = TierSize.of("memory", self.memory)
        return [memory, TierSize.of("disk", self.disk.index)] if self.disk else [memory]

    async def start(self) -> None:
        """Open the disk, if one is configured.

        Raises:
            ConfigError: the folder cannot be used, or another process uses it.
        """
        if not self.settings.disk_path:
            return
        self._health = DiskHealth(self.counters, self.clock, self.settings.disk_pause_s)
        context = DiskContext(self.settings, self.counters, self._health, self.clock, self._promote)
        self.memory.disk = await open_tier(context, self.wall)

    async def close(self) -> None:
        """Finish pending writes, for at most a short time, and close the disk."""
        if self._sweeping:
            self._sweeping.cancel()
        if self.disk:
            await self.disk.close()

    async def load(self, key: str) -> StoredResponse | None:
        """Read the response for `key` from disk, after it was not found in memory."""
        if self.disk is None:
            return None
        return await self.disk.load(key) or self.peek(key)  # it may have been stored in the meantime

    def holds(self, key: str) -> bool:
        """Whether there is a response for `key`, without counting a use."""
        return self.peek(key) is not None or (self.disk is not None and self.disk.holds(key))

    def put(self, response: StoredResponse) -> bool:
        """Store a response and replace the previous one; False if it fits into neither tier."""
        if isinstance(response.body, FileBody):  # a revalidated one, whose body stays on disk
            self.memory.drop(response.key)
            in_memory = False
        else:
            in_memory = self.memory.put(response.key, response, response.memory_bytes)
        if isinstance(response.body, LargeBody):  # only its slices are on disk
            if self.disk:
                self.disk.drop(response.key)
            return in_memory
        return (self.disk.put(response) if self.disk else False) or in_memory

    def drop(self, key: str) -> None:
        """Remove the response for `key`."""
        self.memory.drop(key)
        if self.disk:
            self.disk.drop(key)

    def purge(self, purge: Purge, now: float, ident: str = "") -> dict[str, float | None]:
        """`IndexedStore.purge` in both tiers. An event (`ident`) that an earlier process has applied is skipped."""
        now -= _LONG_AGO_S if purge.strict else 0.0
        if self.disk is None:
            matched = self.memory.purge(purge, now)
        elif ident and self.disk.recorder.was_applied(ident):
            return {}
        else:
            matched = self.memory.purge(purge, now) | self.disk.purge(purge, now, ident)
        if self._sweep_once() and (self._sweeping is None or self._sweeping.done()):
            self._sweeping = asyncio.create_task(self._sweep())
        return matched

    @property
    def recorded(self) -> bool:
        """Whether all purges so far survive a restart."""
        return self.disk is None or self.disk.recorder.done

    @property
    def backlog(self) -> int:
        """Number of purges that wait for the journal."""
        return self.disk.recorder.backlog if self.disk else 0

    def when_recorded(self, callback: Callable[[], None]) -> None:
        """Call `callback` as soon as all purges so far survive a restart."""
        if self.disk:
            self.disk.recorder.when_done(callback)
        else:
            callback()

    def _promote(self, response: StoredResponse) -> None:
        """Store a response in memory that was read from disk."""
        if self.peek(response.key) is None:
            self.memory.put(response.key, response, response.memory_bytes)

    def _sweep_once(self) -> bool:
        """Apply pending purges to one slice of responses; return whether there are more."""
        more = self.memory.sweep()
        return bool(self.disk and self.disk.sweep()) or more

    async def _sweep(self) -> None:
        more = True
        while more:
            await asyncio.sleep(0)
            more = self._sweep_once()
