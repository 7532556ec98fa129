"""An index of nginx's cache, by which purges find cache files.

The node adds an entry for each response that it lets nginx store, and reads the files of earlier processes at
start. nginx evicts files without notice, so an entry can remain without its file until the next scan. The reverse does
not last: when the index itself evicts an entry, the file is removed as well.
"""

from collections.abc import Sequence
from typing import NamedTuple

import msgspec

from edge.cache.index import IndexedStore
from edge.cache.purge import Purge

EVERYTHING = Purge("prefix", "/")
_BYTES_MAX = 1 << 60  # nginx itself limits the size of its cache
_ENTRIES_PER_OBJECT = 2  # leaves space for entries whose files nginx has evicted since the last scan


class CacheEntry(msgspec.Struct, frozen=True, eq=False, gc=False):
    """One object in nginx's cache."""

    file_name: str
    tags: tuple[str, ...]
    serial: int  # of the response that it was created from; 0: a response of an earlier process
    may_be_stale: bool = True  # nginx may serve it stale; true for files of an earlier process

    def expire(self, now: float) -> None:
        """Do nothing: only the cache file tells whether an object is stale."""


class PurgeMatches(NamedTuple):
    """The entries that a purge matches."""

    purged: dict[str, str]  # file names by key
    # File names whose entry is newer than the purge; the file on disk can still be an older one.
    newer: list[str]


class NginxCacheIndex(IndexedStore[CacheEntry]):
    """The entries, by the node's cache keys. nginx may store `objects_max` objects."""

    def __init__(self, objects_max: int) -> None:
        super().__init__(_BYTES_MAX, _ENTRIES_PER_OBJECT * objects_max)
        self._objects_max = objects_max
        self._removed_key = ""  # the caller removes or replaces the file of this key itself
        self._evicted_files: list[str] = []

    @property
    def is_over_limit(self) -> bool:
        """Whether there are more entries than nginx may store objects, so that some have no file."""
        return len(self) > self._objects_max

    def put(self, key: str, value: CacheEntry, size: int) -> bool:
        """Add or replace an entry. Others may be evicted."""
        self._removed_key = key
        stored = super().put(key, value, size)
        self._removed_key = ""
        return stored

    def __contains__(self, key: str) -> bool:
        return self.peek(key) is not None

    def match(self, keys: Sequence[str], serial_max: int) -> PurgeMatches:
        """Compare the entries of some keys with the serial of the last response before a purge."""
        matches = PurgeMatches({}, [])
        for key in keys:
            if (entry := self.peek(key)) is None:
                continue
            if entry.serial > serial_max:
                matches.newer.append(entry.file_name)
            else:
                matches.purged[key] = entry.file_name
        return matches

    def remove(self, key: str) -> None:
        """Remove an entry, but not its file."""
        self._removed_key = key
        self.drop(key)
        self._removed_key = ""

    def take_evicted_files(self) -> list[str]:
        """Return the names of files whose entries were evicted since the last call. The caller removes the files."""
        files, self._evicted_files = self._evicted_files, []
        return files

    def keys_by_file_name(self, keys: Sequence[str]) -> dict[str, str]:
        """Map file names to keys, for those of `keys` that have an entry."""
        return {entry.file_name: key for key in keys if (entry := self.peek(key))}

    def _on_removed(self, key: str, value: CacheEntry) -> None:
        super()._on_removed(key, value)
        if key != self._removed_key:
            self._evicted_files.append(value.file_name)
