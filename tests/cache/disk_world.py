"""A cache with a disk that tests can stop, kill and restart, and whose threads they can block."""

import asyncio
import os
import threading
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import pytest

from cache.fake_origin import SEGMENT, Clock, PretendOrigin, create_cache
from edge.cache.cache import EdgeCache
from edge.cache.disk.tier import DiskTier
from edge.cache.settings import CacheSettings
from virtual_time import CLOCK
from wait import PATIENCE_S, until


class DiskWorld:
    """One folder, and the caches that use it one after another."""

    def __init__(self, origin: PretendOrigin, clock: Clock, folder: Path) -> None:
        self.origin = origin
        self.clock = clock
        self.folder = folder
        self._cache: EdgeCache | None = None

    async def start(self, **limits: float | str) -> EdgeCache:
        """A cache named `pune`; `limits` are fields of CacheSettings."""
        given: dict[str, Any] = {"disk_path": str(self.folder), "retry_share": 0.0, **limits}
        settings = CacheSettings(origin=self.origin.url, **given)
        self._cache = create_cache(settings, self.clock, self.clock.wall)
        await self._cache.start()
        return self._cache

    async def stop(self) -> None:
        """Stop the cache, as after SIGTERM."""
        if self._cache:
            await self._cache.close()
            self._cache = None

    async def kill(self) -> None:
        """Stop the cache, as after SIGKILL: queued changes are lost, and the system closes the files."""
        assert self._cache
        disk = tier(self._cache)
        for task in disk._tasks:
            task.cancel()
        await asyncio.gather(*disk._tasks, return_exceptions=True)
        await disk._reader.close()
        for workers in (disk._writer._thread, disk.recorder._thread, disk._reader._workers, disk._streams):
            await asyncio.to_thread(workers._pool.shutdown, cancel_futures=True)
        disk._opened.journal.close()
        os.close(disk._opened.lock)
        self._cache.store.memory.disk = None
        await self.stop()

    async def restart(self, **limits: float | str) -> EdgeCache:
        """Stop and start."""
        await self.stop()
        return await self.start(**limits)

    def files(self) -> list[Path]:
        """The files of all stored responses."""
        return sorted(path for path in (self.folder / "objects").rglob("*") if path.is_file())


@asynccontextmanager
async def disk_world(origin: PretendOrigin, clock: Clock, folder: Path) -> AsyncIterator[DiskWorld]:
    world = DiskWorld(origin, clock, folder)
    try:
        yield world
    finally:
        await world.stop()


def tier(cache: EdgeCache) -> DiskTier:
    disk = cache.store.disk
    assert disk
    return disk


async def written(cache: EdgeCache) -> None:
    """Wait until all changes are on disk."""
    while tier(cache).sweep():
        await asyncio.sleep(0)
    for _ in range(3):  # a failed write causes evictions, and these cause removals
        await tier(cache)._writer.drain()


async def recorded(cache: EdgeCache) -> None:
    """Wait until all purges so far are recorded."""
    done = asyncio.Event()
    cache.when_recorded(done.set)
    async with asyncio.timeout(5):
        await done.wait()


def forget(cache: EdgeCache, key: str = SEGMENT) -> None:
    """Remove a response from memory, as by eviction."""
    cache.store.memory.drop(key)


class Gate:
    """Blocks all calls of a function in their threads until it is opened."""

    def __init__(self, patch: pytest.MonkeyPatch, owner: object, name: str) -> None:
        self._real: Callable[..., Any] = getattr(owner, name)
        self._open = threading.Event()
        self._reached = threading.Event()
        self.calls = 0
        patch.setattr(owner, name, self._call)

    def open(self) -> None:
        """Unblock all calls."""
        self._open.set()

    async def reached(self) -> None:
        """Wait for the first call."""
        await until(self._reached.is_set)

    def _call(self, *args: Any, **kwargs: Any) -> Any:
        self.calls += 1
        self._reached.set()
        with CLOCK.real_speed():
            assert self._open.wait(PATIENCE_S)
        return self._real(*args, **kwargs)
