"""The latest purges, to reject responses of other nodes that are older than a purge.

Another node may receive a purge later than this one. Without this check, this node could purge an object, get the old
version back from the other node, and store it again.
"""

import math
from collections import OrderedDict
from collections.abc import Iterable

from edge.cache.purge import Name, Purge, PurgeNames

LOG_MAX = 32_768
_AGE_ERROR_S = 60.0  # of the age of a purge


class PurgeLog:
    """The last `LOG_MAX` different purges of this node. Times are those of the cache's clock."""

    def __init__(self) -> None:
        # Responses from before this time are purged.
        self._issued_at: OrderedDict[Name, float] = OrderedDict()
        self._names = PurgeNames()
        self._dropped_at = -math.inf  # the same for the purges that are no longer in the log
        self._latest_at = -math.inf  # of all purges

    def add(self, purge: Purge, now: float, issued_s: float = 0.0) -> None:
        """Note a purge that is applied now, and was issued `issued_s` ago.

        A node that was unreachable or has restarted applies purges late. They must not match much newer responses.
        """
        name = (purge.what, purge.value)
        issued_at = min(now, now - issued_s + _AGE_ERROR_S)
        self._issued_at[name] = max(issued_at, self._issued_at.pop(name, -math.inf))
        self._latest_at = max(self._latest_at, issued_at)
        self._names.add(name)
        if len(self._issued_at) > LOG_MAX:
            name, issued_at = self._issued_at.popitem(last=False)
            self._names.discard(name)
            self._dropped_at = max(self._dropped_at, issued_at)

    def take_over(self, other: PurgeLog) -> None:
        """Begin with the log of another process."""
        vars(self).update(vars(other))

    def purged_since(self, key: str, tags: Iterable[str], generated_at: float) -> bool:
        """Whether a response was purged after it was generated. If the log does not reach back so far, it was."""
        if generated_at > self._latest_at:
            return False
        return generated_at <= self._dropped_at or any(
            generated_at <= self._issued_at.get(name, -math.inf) for name in self._names.matching(key, tags)
        )
