"""A dictionary with a limited number of entries."""

from collections import OrderedDict


class BoundedDict[Key, Value](OrderedDict[Key, Value]):
    """Has at most `size_max` entries, if they are added with `put`."""

    def __init__(self, size_max: int) -> None:
        super().__init__()
        self._size_max = size_max

    def put(self, key: Key, value: Value) -> None:
        """Add or replace an entry. If there are too many, remove the one that was put longest ago."""
        self[key] = value
        self.move_to_end(key)
        if len(self) > self._size_max:
            self.popitem(last=False)


class TrackedDict[Key, Value](BoundedDict[Key, Value]):
    """Also remembers what was put, so that a copy in another process can follow."""

    def __init__(self, size_max: int) -> None:
        super().__init__(size_max)
        self._changes = BoundedDict[Key, Value](size_max)

    def put(self, key: Key, value: Value) -> None:
        """See `BoundedDict.put`."""
        super().put(key, value)
        self._changes.put(key, value)

    def take_changes(self) -> dict[Key, Value]:
        """The entries that were put since the last call."""
        changes = dict(self._changes)
        self._changes.clear()
        return changes


class Cooldown[Key]:
    """Lets something happen at most once in `pause_s` for each of the last `size_max` keys."""

    def __init__(self, pause_s: float, size_max: int) -> None:
        self._pause_s = pause_s
        self._until = BoundedDict[Key, float](size_max)

    def begin(self, key: Key, now: float) -> bool:
        """Whether it may happen now. If so, the pause begins."""
        if now < self._until.get(key, now):
            return False
        self._until.put(key, now + self._pause_s)
        return True
