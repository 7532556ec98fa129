"""Compares the index with the files in nginx's cache: at start, and regularly, because nginx evicts files silently."""

import asyncio
from collections.abc import Iterator
from typing import NamedTuple

from edge.cache.disk.workers import Workers
from edge.nginx import cache_files
from edge.nginx.cache_file_header import CacheFileHeader
from edge.nginx.cache_index import EVERYTHING, CacheEntry
from edge.nginx.cache_state import HEADER_BYTES, NginxCacheState, next_serial
from edge.nginx.keys import cache_file_name, node_key

_SLICE_FILES = 256
_JOBS_MAX = 4


class ScanResult(NamedTuple):
    """The result of one scan."""

    evicted: int  # entries without a file, which were removed
    partial: int  # files that a killed nginx left behind, which were removed


class Scanner:
    """Updates the index from the files.

    Args:
        cache: state of nginx's cache.
    """

    def __init__(self, cache: NginxCacheState) -> None:
        self._cache = cache
        self._thread = Workers("edge-nginx-scan", 1, _JOBS_MAX)

    async def scan(self) -> ScanResult:
        """Add entries for unknown files, and remove entries without a file.

        Raises:
            OSError: a folder cannot be read.
            BusyError: the scanner is closed.
        """
        index, folder = self._cache.index, self._cache.folder
        last_serial, known = next_serial(), dict[str, str]()
        for keys in _slices(index.find(EVERYTHING)):
            known |= index.keys_by_file_name(keys)
            await asyncio.sleep(0)
        names = await self._thread.run(cache_files.list_files, folder)
        existing = dict.fromkeys(names.complete)
        for unknown in _slices([name for name in existing if name not in known]):
            for name, header in await self._thread.run(cache_files.read_headers, folder, unknown):
                self._add_file(name, header)
        evicted = 0
        for keys in _slices([key for name, key in known.items() if name not in existing]):
            evicted += self._remove_entries(keys, last_serial)
            await asyncio.sleep(0)
        partial = await self._thread.run(cache_files.remove_partial_files, folder, names.partial)
        return ScanResult(evicted, partial)

    def close(self) -> None:
        """Start no more jobs."""
        self._thread.close()

    def _add_file(self, name: str, header: CacheFileHeader | None) -> None:
        """Add a file, unless a response of this process has replaced it. nginx deletes files that are not valid."""
        key = node_key(header.key) if header else ""
        if header is None or not key or cache_file_name(key) != name or self._cache.index.peek(key):
            return
        found = header.response_id
        entry = CacheEntry(
            name, header.tags, found.serial if found and found.session == self._cache.session else 0
        )
        self._cache.index.put(key, entry, max(0, header.body_bytes) + HEADER_BYTES)

    def _remove_entries(self, keys: list[str], serial_max: int) -> int:
        """Remove entries without a file, but not those whose file nginx may still create. Return their number."""
        index, now = self._cache.index, self._cache.clock()
        evicted = [
            key
            for key in keys
            if (entry := index.peek(key))
            and entry.serial <= serial_max
            and not self._cache.pending_writes.is_pending(entry.serial, now)
        ]
        for key in evicted:
            index.drop(key)  # also removes the file, in case nginx has created it since
        return len(evicted)


def _slices(names: list[str]) -> Iterator[list[str]]:
    return (names[first : first + _SLICE_FILES] for first in range(0, len(names), _SLICE_FILES))
