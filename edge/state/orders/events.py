"""Durable events (schedules, overrides, user events, copies of purges): the newest of each key, until it expires.

This is a last-writer-wins map with hybrid logical clocks (Kulkarni et al. 2014). Merging is commutative, associative
and idempotent, so events may arrive in any order and repeatedly. Nodes compare digests of their maps and exchange the
differences; so an event that one node accepted reaches every node, even one that was away.
"""

import hashlib
from typing import NamedTuple

from edge.model import Durable, EventKind

TICK_BITS = 16
AHEAD_MAX_MS = 60_000  # events with a date further in the future come from a wrong clock and are rejected
DIGEST_BYTES = 8
NEVER_EVICTED = (EventKind.PURGE, EventKind.OVERRIDE)  # kept until they expire, even if the log is full


class HybridClock:
    """Dates for new events: Unix time in milliseconds, shifted by `TICK_BITS`, and later than any event seen."""

    def __init__(self) -> None:
        self._last = 0

    def next(self, wall_ms: int) -> int:
        """Return the date of a new event."""
        self._last = max(self._last + 1, wall_ms << TICK_BITS)
        return self._last

    def observe(self, at: int) -> None:
        """Note the date of a received event."""
        self._last = max(self._last, at)


class LogEntry(NamedTuple):
    """An event and its digest."""

    event: Durable
    digest: int


def digest_of(event: Durable) -> int:
    """Return the digest that identifies an event."""
    text = f"{int(event.kind)}\0{event.key}\0{event.at}\0{event.origin}\0{event.body}"
    return int.from_bytes(hashlib.blake2b(text.encode(), digest_size=DIGEST_BYTES).digest(), "big")


def bucket_of(event: Durable, buckets: int) -> int:
    """Return the bucket of an event, which depends on its kind and key."""
    digest = hashlib.blake2b(f"{int(event.kind)}\0{event.key}".encode(), digest_size=2).digest()
    return digest[0] % buckets


class EventLog:
    """The newest event of each kind and key.

    Args:
        events_max: maximum number of events. A full log evicts the least important event, in an order that is the
            same on all nodes, so that full logs converge. Purges and overrides are never evicted.
        buckets: into how many buckets a hash divides the keys. Nodes compare one digest for each bucket.
    """

    def __init__(self, events_max: int, buckets: int) -> None:
        self._events_max = events_max
        self._buckets = buckets
        self._entries: dict[tuple[EventKind, str], LogEntry] = {}
        self._by_digest: dict[int, tuple[EventKind, str]] = {}  # digest of an event → its key in `_entries`
        self._digests = [0] * buckets  # for each bucket, the XOR of the digests of its events
        self._events_by_bucket: list[dict[int, Durable]] = [{} for _ in range(buckets)]  # digest → event
        self._removed: list[LogEntry] = []  # since the last `take_removed`
        self.digest = 0  # XOR of the digests of all events
        self.refused = 0  # events that did not fit into the full log
        self.evicted = 0  # events that were removed for more important ones

    @property
    def full(self) -> bool:
        """Whether an event with a new key would replace another event."""
        return len(self._entries) >= self._events_max

    def merge(self, event: Durable, wall_ms: int) -> bool:
        """Add an event. Return False if it is outdated, expired or from the future, or does not fit.

        An event that is newer than the known one of its key removes that one, even if it has expired itself.
        """
        key = (event.kind, event.key)
        known = self._entries.get(key)
        if known is not None and event.rank <= known.event.rank:  # the higher rank is the later event
            return False
        if event.at >> TICK_BITS > wall_ms + AHEAD_MAX_MS:
            return False
        if event.expires_ms <= wall_ms:
            if known is not None:  # the expired event has replaced it
                self._remove(key)
            return False
        if known is None and self.full and not self._evict_for(event):
            self.refused += 1
            return False
        if known is not None:
            self._remove(key)
        entry = LogEntry(event, digest_of(event))
        self._entries[key] = entry
        self._by_digest[entry.digest] = key
        bucket = self._toggle_digest(entry)
        self._events_by_bucket[bucket][entry.digest] = event
        return True

    def expire(self, wall_ms: int) -> list[Durable]:
        """Remove the expired events and return them."""
        expired = [entry.event for entry in self._entries.values() if entry.event.expires_ms <= wall_ms]
        for event in expired:
            self.remove(event)
        return expired

    def remove(self, event: Durable) -> None:
        """Remove an event that the log has."""
        self._remove((event.kind, event.key))

    def get(self, kind: EventKind, key: str) -> Durable | None:
        """Return the event of a key."""
        entry = self._entries.get((kind, key))
        return entry.event if entry else None

    def find(self, digest: int) -> Durable | None:
        """Return the event with a digest."""
        key = self._by_digest.get(digest)
        return self._entries[key].event if key else None

    def events(self) -> list[Durable]:
        """Return all events, oldest first."""
        return sorted(
            (entry.event for entry in self._entries.values()),
            key=lambda event: (*event.rank, event.kind, event.key),
        )

    def bucket(self, index: int) -> dict[int, Durable]:
        """Return the events of one bucket by digest, in order of arrival."""
        return self._events_by_bucket[index]

    def take_removed(self) -> list[LogEntry]:
        """Return the events that were replaced, expired or evicted since the last call."""
        removed, self._removed = self._removed, []
        return removed

    @property
    def digests(self) -> list[int]:
        """For each bucket the XOR of the digests of its events."""
        return self._digests

    def __len__(self) -> int:
        return len(self._entries)

    def _remove(self, key: tuple[EventKind, str]) -> None:
        entry = self._entries.pop(key)
        del self._by_digest[entry.digest]
        self._removed.append(entry)
        bucket = self._toggle_digest(entry)
        del self._events_by_bucket[bucket][entry.digest]

    def _toggle_digest(self, entry: LogEntry) -> int:
        """Add an event to the digests, or remove it from them. Return its bucket."""
        index = bucket_of(entry.event, self._buckets)
        self.digest ^= entry.digest
        self._digests[index] ^= entry.digest
        return index

    def _evict_for(self, event: Durable) -> bool:
        """Remove the least important event. Return False if `event` is less important or none can be evicted."""
        least = min((entry.event for entry in self._entries.values()), key=_importance)
        if least.kind in NEVER_EVICTED or _importance(least) > _importance(event):
            return False
        self._remove((least.kind, least.key))
        self.evicted += 1
        return True


def _importance(event: Durable) -> tuple[int, tuple[int, str, str], str]:
    """Order for eviction: user events first, then schedules, and older events before newer ones."""
    weight = 0 if event.kind is EventKind.USER else 1 if event.kind is EventKind.SCHEDULE else 2
    return (weight, event.rank, event.key)
