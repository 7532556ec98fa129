"""Compares the index with the files in nginx's cache: at start, and regularly, because nginx evicts files silently."""

import asyncio
import logging
from collections.abc import Iterator
from dataclasses import dataclass

from edge.cache.disk.workers import Workers
from edge.nginx import cache_files
from edge.nginx.cache_file_header import CacheFileHeader
from edge.nginx.cache_index import EVERYTHING, CacheEntry
from edge.nginx.cache_state import HEADER_BYTES, NginxCacheState, next_serial
from edge.nginx.keys import cache_file_name, node_key

log = logging.getLogger(__name__)

_SLICE_FILES = 256
_JOBS_MAX = 4
_CHECK_EVERY_S = 0.5
_INTERVAL_S = 300.0
_INTERVAL_OVER_SIZE_S = 30.0
_INTERVAL_OVER_LIMIT_S = 10.0


@dataclass(eq=False, repr=False)
class Scanner:
    """Updates the index from the files."""

    cache: NginxCacheState  # state of nginx's cache
    max_bytes: int  # its size

    def __post_init__(self) -> None:
        self._thread = Workers("edge-nginx-scan", 1, _JOBS_MAX)
        self.evicted_files = 0  # entries without a file, which were removed
        self.partial_files = 0  # that a killed nginx left behind, which were removed

    async def run(self) -> None:
        """Scan at start, then regularly, until cancelled."""
        cache = self.cache
        while True:
            scanned_at = cache.clock()
            try:
                await self.scan()
                if not cache.was_scanned.is_set():
                    log.info("nginx stores %d objects in %s", len(cache.index), cache.folder.cache)
                cache.was_scanned.set()
            except OSError as error:
                log.warning("%s cannot be scanned: %s", cache.folder.cache, error.strerror)
            await asyncio.sleep(_CHECK_EVERY_S)
            while cache.clock() < scanned_at + self._interval_s():  # noqa: ASYNC110  (the interval changes)
                await asyncio.sleep(_CHECK_EVERY_S)

    async def scan(self) -> None:
        """Add entries for unknown files, and remove entries without a file.

        Raises:
            OSError: a folder cannot be read.
            BusyError: the scanner is closed.
        """
        index = self.cache.index
        folder = self.cache.folder
        last_serial = next_serial()
        known = dict[str, str]()
        for keys in _slices(index.find(EVERYTHING)):
            known |= index.keys_by_file_name(keys)
            await asyncio.sleep(0)
        names = await self._thread.run(cache_files.list_files, folder)
        existing = dict.fromkeys(names.complete)
        for unknown in _slices([name for name in existing if name not in known]):
            for name, header in await self._thread.run(cache_files.read_headers, folder, unknown):
                self._add_file(name, header)
        for keys in _slices([key for name, key in known.items() if name not in existing]):
            self.evicted_files += self._remove_entries(keys, last_serial)
            await asyncio.sleep(0)
        self.partial_files += await self._thread.run(cache_files.remove_partial_files, folder, names.partial)

    def close(self) -> None:
        """Start no more jobs."""
        self._thread.close()

    def _interval_s(self) -> float:
        """Shorter if nginx must have evicted many files. Their entries take memory, and count in the cache's size."""
        index = self.cache.index
        if index.is_over_limit:
            return _INTERVAL_OVER_LIMIT_S
        return _INTERVAL_OVER_SIZE_S if index.size_bytes > 2 * self.max_bytes else _INTERVAL_S

    def _add_file(self, name: str, header: CacheFileHeader | None) -> None:
        """Add a file, unless a response of this process has replaced it. nginx deletes files that are not valid."""
        key = node_key(header.key) if header else ""
        if header is None or not key or cache_file_name(key) != name or self.cache.index.peek(key):
            return
        found = header.response_id
        entry = CacheEntry(
            name, header.tags, found.serial if found and found.session == self.cache.session else 0
        )
        self.cache.index.put(key, entry, max(0, header.body_bytes) + HEADER_BYTES)

    def _remove_entries(self, keys: list[str], serial_max: int) -> int:
        """Remove entries without a file, but not those whose file nginx may still create. Return their number."""
        index = self.cache.index
        now = self.cache.clock()
        evicted = [
            key
            for key in keys
            if (entry := index.peek(key))
            and entry.serial <= serial_max
            and not self.cache.pending_writes.is_pending(entry.serial, now)
        ]
        for key in evicted:
            index.drop(key)  # also removes the file, in case nginx has created it since
        return len(evicted)


def _slices(names: list[str]) -> Iterator[list[str]]:
    return (names[first : first + _SLICE_FILES] for first in range(0, len(names), _SLICE_FILES))
