"""A dictionary with a limited number of entries."""

from collections import OrderedDict
from typing import TypeVar

Key = TypeVar("Key")
Value = TypeVar("Value")


class BoundedDict(OrderedDict[Key, Value]):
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
