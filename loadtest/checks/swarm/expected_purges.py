"""Which purges operators ordered in a run, which disks have them, and what each cache still holds.

Every URL is purged once. A cache has the old version of every URL that was purged after it last was empty or
revalidated everything, until it applies that purge.
"""

import math
from dataclasses import dataclass, field

from edge.gossip.purge_events import event_key
from edge.model import Durable, EventKind, PurgeRecord
from loadtest.simulations.gossip.world import World


@dataclass(slots=True)
class OrderedPurge:
    """A purge that a node accepted from an operator. Times are virtual."""

    name: str  # the beginning of its URL
    record: PurgeRecord
    ordered_at: float
    copy: Durable  # for members that the streams do not reach
    # Hosts that have acknowledged it, to the operator or to other nodes, and have not lost their disks since.
    stored_at: dict[str, float] = field(default_factory=dict)


@dataclass(slots=True)
class Cache:
    """What the cache of a host has recorded on its disk."""

    fresh_since: float = math.inf  # it has no object from before; infinity: it has none at all
    purged: set[str] = field(default_factory=set)


class ExpectedPurges:
    """The simulator's own books of purges."""

    def __init__(self, world: World) -> None:
        self.orders: dict[str, OrderedPurge] = {}
        self.caches = {name: Cache() for name in world.hosts}
        self._world = world

    def on_created(self, record: PurgeRecord) -> OrderedPurge:
        """Note a purge that a node has accepted."""
        copy = Durable(
            EventKind.PURGE, event_key(record.key), record.at, record.origin, record.ttl_s, record.body
        )
        order = OrderedPurge(_name_of(record.key), record, self._world.now, copy)
        self.orders[order.name] = order
        return order

    def find(self, key: str) -> OrderedPurge | None:
        """The purge with the key of a record or of its copy."""
        return self.orders.get(_name_of(key))

    def covered_by(self, record: PurgeRecord) -> list[OrderedPurge]:
        """The purge that a record is, or those that a gap stands for."""
        if not record.is_gap:
            return [self.orders[_name_of(record.key)]]
        return [
            one
            for one in self.orders.values()
            if one.record.stream == record.stream and one.record.number <= record.number
        ]

    def on_applied(self, host: str, key: str, applied_at: float) -> None:
        """Note that a cache has recorded a purge; or, if the key is empty, that it revalidates everything."""
        cache = self.caches[host]
        if not key:
            cache.fresh_since = max(cache.fresh_since, applied_at)
        elif order := self.find(key):
            cache.purged.add(order.name)

    def on_stored(self, host: str, record: PurgeRecord) -> None:
        """Note that a host has acknowledged a record."""
        for order in self.covered_by(record):
            order.stored_at.setdefault(host, self._world.now)

    def on_disk_lost(self, host: str) -> None:
        """Note that a host has no stored purges any more."""
        for order in self.orders.values():
            order.stored_at.pop(host, None)

    def is_stale(self, host: str, order: OrderedPurge) -> bool:
        """Whether the cache of a host has the version that a purge removes."""
        cache = self.caches[host]
        return order.ordered_at > cache.fresh_since and order.name not in cache.purged


def url_key(folder: int, number: int, size_bytes: int) -> str:
    """The key of a purge of a URL with at least `size_bytes`."""
    return "url:" + f"/{folder}/{number}/".ljust(size_bytes, "x")


def _name_of(key: str) -> str:
    return key.partition(":")[2].rstrip("x")
