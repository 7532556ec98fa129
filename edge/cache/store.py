"""An in-memory store with S3-FIFO eviction (Yang et al., SOSP 2023): three FIFO queues, and hits move nothing.

New objects enter a small queue. Those that are requested again there move to the main queue. The others are evicted,
and their keys enter the ghost queue. An object whose key is still in the ghost queue goes directly to the main queue.

There are two differences to the paper. Eviction counts bytes as well as objects. And one `put` passes over a bounded
number of used objects: if all of 100,000 had been used, the paper's algorithm would go round three times, and block the
event loop.
"""

from collections import OrderedDict

import msgspec

_SMALL_SHARE = 0.1
_FREQUENCY_MAX = 3
_SPARED_MAX = 4096  # used objects that one `put` passes over; after that it evicts the next one in any case
_GHOST_MIN = 16


class _Entry[Value](msgspec.Struct, eq=False, gc=False):
    """A stored value. Values contain no reference cycles, so the garbage collector can skip them."""

    value: Value
    size: int
    frequency: int = 0


class Store[Value]:
    """Values by key, limited by the sum of their sizes and by their number."""

    def __init__(self, bytes_max: int, objects_max: int) -> None:
        self.bytes_max = bytes_max
        self._objects_max = objects_max
        self._small: OrderedDict[str, _Entry[Value]] = OrderedDict()
        self._main: OrderedDict[str, _Entry[Value]] = OrderedDict()
        self._ghost: OrderedDict[str, None] = OrderedDict()
        self._small_bytes = 0
        self._main_bytes = 0
        self._spares_left = 0  # objects that the current `put` may still pass over
        # Keys that a purge matched, and when they became stale, or None if they are removed. Subclasses fill this, and
        # `_apply_pending_purge` runs before such a key is looked up.
        self._pending_purges: dict[str, float | None] = {}
        self.evictions = 0

    @property
    def size_bytes(self) -> int:
        """Sum of the sizes."""
        return self._small_bytes + self._main_bytes

    def get(self, key: str) -> Value | None:
        """The value of `key`."""
        if self._pending_purges:
            self._apply_pending_purge(key)
        entry = self._small.get(key) or self._main.get(key)
        if entry is None:
            return None
        if entry.frequency < _FREQUENCY_MAX:
            entry.frequency += 1
            self._on_used(key)
        return entry.value

    def touch(self, key: str) -> None:
        """Count a use of `key` in another store."""
        entry = self._small.get(key) or self._main.get(key)
        if entry and entry.frequency < _FREQUENCY_MAX:
            entry.frequency += 1

    def peek(self, key: str) -> Value | None:
        """The value of `key`, without counting a use."""
        if self._pending_purges:
            self._apply_pending_purge(key)
        entry = self._small.get(key) or self._main.get(key)
        return entry.value if entry else None

    def put(self, key: str, value: Value, size: int) -> bool:
        """Store a value of `size` bytes. If it is larger than the whole store, return False and remove the old one."""
        if size > self.bytes_max:
            self.drop(key)
            return False
        was_main = key in self._main
        before = self._small.get(key) or self._main.get(key)
        was_ghost = key in self._ghost  # evictions below may remove it from there
        self.drop(key)
        self._evict_for(size)
        entry = _Entry(value, size)
        entry.frequency = before.frequency if before else 0
        if was_main or was_ghost or entry.frequency:
            self._ghost.pop(key, None)
            self._to_main(key, entry)
        else:
            self._small[key] = entry
            self._small_bytes += size
        return True

    def restore(self, key: str, value: Value, size: int) -> bool:
        """As `put`, but directly into the main queue, for values that an earlier process had stored."""
        if size > self.bytes_max:
            self.drop(key)
            return False
        self.drop(key)
        self._evict_for(size)
        self._to_main(key, _Entry(value, size))
        return True

    def drop(self, key: str) -> None:
        """Remove `key`."""
        if entry := self._small.pop(key, None):
            self._small_bytes -= entry.size
        elif entry := self._main.pop(key, None):
            self._main_bytes -= entry.size
        if entry:
            self._on_removed(key, entry.value)

    def limit(self, bytes_max: int) -> None:
        """Change the limit for the sum of sizes."""
        self.bytes_max = bytes_max
        self._evict_for(0, objects=0)

    def __len__(self) -> int:
        return len(self._small) + len(self._main)

    def _apply_pending_purge(self, key: str) -> None:
        """Apply the purge that is pending for `key`, if any. For subclasses."""

    def _on_used(self, key: str) -> None:
        """Called for uses that change the frequency of `key`. For subclasses."""

    def _on_removed(self, key: str, value: Value) -> None:
        """Called for each value that is removed, evicted or replaced. For subclasses."""

    def _to_main(self, key: str, entry: _Entry[Value]) -> None:
        self._main[key] = entry
        self._main_bytes += entry.size

    def _evict_for(self, size: int, objects: int = 1) -> None:
        """Evict until there is space for so many more bytes and objects."""
        self._spares_left = _SPARED_MAX
        while self.size_bytes + size > self.bytes_max or len(self) + objects > self._objects_max:
            small_is_full = (
                self._small_bytes > _SMALL_SHARE * self.bytes_max
                or len(self._small) > _SMALL_SHARE * self._objects_max
            )
            if self._small and (small_is_full or not self._main):
                self._evict_small()
            else:
                self._evict_main()

    def _is_spared(self, entry: _Entry[Value], uses: int) -> bool:
        """Whether an object stays, because it was used more than `uses` times."""
        if not self._spares_left or entry.frequency <= uses:
            return False
        self._spares_left -= 1
        return True

    def _evict_small(self) -> None:
        """Evict the oldest object of the small queue, or move it to the main queue."""
        key, entry = self._small.popitem(last=False)
        self._small_bytes -= entry.size
        if self._is_spared(entry, 1):
            entry.frequency = 0
            self._to_main(key, entry)
            return
        self.evictions += 1
        self._on_removed(key, entry.value)
        self._ghost[key] = None
        while len(self._ghost) > max(_GHOST_MIN, len(self)):
            self._ghost.popitem(last=False)

    def _evict_main(self) -> None:
        """Evict the oldest object of the main queue, or move it to the end."""
        key, entry = self._main.popitem(last=False)
        if self._is_spared(entry, 0):
            entry.frequency = max(0, entry.frequency - 1)
            self._main[key] = entry
            return
        self._main_bytes -= entry.size
        self.evictions += 1
        self._on_removed(key, entry.value)
