"""A store with indexes by tag, folder and path, so that a purge finds its objects without a scan.

A prefix names whole folders, and is compared with the keys of at most a few more. Indexes contain only what the store
contains, so its limits apply to them as well.

A purge of very many objects would block the event loop. Beyond one slice, objects are therefore only marked as purged.
That takes effect immediately, because the mark is applied before a key is looked up. `sweep` applies the rest.
"""

from typing import Protocol

from edge.cache.purge import Purge, matching_keys, split_prefix
from edge.cache.store import Store
from edge.http.keys import path_of

SLICE_OBJECTS = 256  # takes about 1 ms

_Index = dict[str, dict[str, None]]  # keys by name, in the order in which they were stored


class Purgeable(Protocol):
    """A value that can be purged."""

    @property
    def tags(self) -> tuple[str, ...]:
        """The tags that match it."""

    def expire(self, now: float) -> None:
        """Make it stale from now on."""


class IndexedStore[Value: Purgeable](Store[Value]):
    """A store from which objects can be purged by path, prefix and tag, `slice_objects` at a time."""

    def __init__(self, bytes_max: int, objects_max: int, slice_objects: int = SLICE_OBJECTS) -> None:
        super().__init__(bytes_max, objects_max)
        self._slice = slice_objects
        self._by_folder: _Index = {}
        self._by_tag: _Index = {}
        self._by_path: _Index = {}  # only keys with a query

    @property
    def pending_purges(self) -> int:
        """Number of purged objects that are still to be swept."""
        return len(self._pending_purges)

    def put(self, key: str, value: Value, size: int) -> bool:
        """Store a value of `size` bytes. If it is larger than the whole store, return False and remove the old one."""
        if not super().put(key, value, size):
            return False
        self._add_to_index(key, value)
        return True

    def restore(self, key: str, value: Value, size: int) -> bool:
        """As `put`, but directly into the main queue, for values that an earlier process had stored."""
        if not super().restore(key, value, size):
            return False
        self._add_to_index(key, value)
        return True

    def find(self, purge: Purge) -> list[str]:
        """The keys of all objects that `purge` matches."""
        keys = self._indexed_matches(purge)
        if self._pending_purges:  # without those that are removed already
            keys = [key for key in keys if self._pending_purges.get(key, 0.0) is not None]
        return keys

    def purge(self, purge: Purge, now: float) -> dict[str, float | None]:
        """Remove the objects that `purge` matches, or make them stale if it is soft.

        This takes effect immediately. If `pending_purges` is not 0 afterwards, the caller has to call `sweep`.

        Returns:
            The keys of the matching objects, including stale ones, with the time since when each one is stale, or None
            if it is removed.
        """
        stale_from = now if purge.soft else None
        matched: dict[str, float | None] = dict.fromkeys(self.find(purge), stale_from)
        if len(matched) <= self._slice:
            for key in matched:
                self._apply_pending_purge(key)
                self._apply_purge(key, stale_from)
        elif not self._pending_purges:
            self._pending_purges = matched.copy()
        elif purge.soft and not purge.strict:
            # Earlier purges take precedence: the first soft one, and any hard one.
            self._pending_purges = matched | self._pending_purges
        else:
            self._pending_purges |= matched
        return matched

    def sweep(self) -> bool:
        """Apply pending purges to one slice of objects; return whether there are more."""
        for _ in range(min(self._slice, len(self._pending_purges))):
            self._apply_purge(*self._pending_purges.popitem())
        return bool(self._pending_purges)

    def _apply_pending_purge(self, key: str) -> None:
        """Apply the purge that is pending for `key`, if any."""
        if key in self._pending_purges:
            self._apply_purge(key, self._pending_purges.pop(key))

    def _apply_purge(self, key: str, stale_from: float | None) -> None:
        if stale_from is None:
            self.drop(key)
        elif value := self.peek(key):
            self._expire(value, stale_from)

    def _expire(self, value: Value, now: float) -> None:
        value.expire(now)

    def _add_to_index(self, key: str, value: Value) -> None:
        self._by_folder.setdefault(_folder_of(key), {})[key] = None
        for tag in value.tags:
            self._by_tag.setdefault(tag, {})[key] = None
        if "?" in key:
            self._by_path.setdefault(path_of(key), {})[key] = None

    def _indexed_matches(self, purge: Purge) -> list[str]:
        if purge.what == "tag":
            return list(self._by_tag.get(purge.value, ()))
        if purge.what == "url":
            variants = self._by_path.get(path_of(purge.value), ())
            if "?" in purge.value:
                return matching_keys(purge, variants)
            exact = [purge.value] if purge.value in self._by_folder.get(_folder_of(purge.value), ()) else []
            return exact + list(variants)
        prefix, left_out = split_prefix(purge.value)
        matched: list[str] = []
        for folder, keys in self._by_folder.items():
            if folder.startswith(prefix):
                matched += matching_keys(purge, keys) if left_out else keys
            elif prefix.startswith(folder):
                matched += matching_keys(purge, keys)
        return matched

    def _on_removed(self, key: str, value: Value) -> None:
        if self._pending_purges:
            self._pending_purges.pop(key, None)
        _remove(self._by_folder, _folder_of(key), key)
        for tag in value.tags:
            _remove(self._by_tag, tag, key)
        if "?" in key:
            _remove(self._by_path, path_of(key), key)


def _folder_of(key: str) -> str:
    """The path up to its last slash."""
    return key[: key.rfind("/", 0, key.find("?") if "?" in key else None) + 1]


def _remove(index: _Index, name: str, key: str) -> None:
    keys = index[name]
    del keys[key]
    if not keys:
        del index[name]
