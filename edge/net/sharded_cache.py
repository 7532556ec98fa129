"""A cache whose memory stays flat in a flood of new keys."""

from collections.abc import Callable
from functools import lru_cache

_SHARDS = 256


def sharded_cache[Key, Value](function: Callable[[Key], Value], size_max: int) -> Callable[[Key], Value]:
    """As `lru_cache`, for many keys that keep changing.

    Python rebuilds the table of a full cache again and again. One of several megabytes would fragment the heap.
    """
    shards = [lru_cache(size_max // _SHARDS)(function) for _ in range(_SHARDS)]
    return lambda key: shards[hash(key) % _SHARDS](key)
