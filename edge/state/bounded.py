"""A dictionary and a cache with a limited number of entries."""

from collections import OrderedDict
from collections.abc import Callable
from functools import lru_cache
from typing import TypeVar

Key = TypeVar("Key")
Value = TypeVar("Value")
_SHARDS = 256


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


def sharded_cache(function: Callable[[Key], Value], size_max: int) -> Callable[[Key], Value]:
    """As `lru_cache`, for many keys that keep changing.

    Python rebuilds the table of a full cache again and again. One of several megabytes would fragment the heap.
    """
    shards = [lru_cache(size_max // _SHARDS)(function) for _ in range(_SHARDS)]
    return lambda key: shards[hash(key) % _SHARDS](key)
