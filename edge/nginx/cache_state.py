"""What nginx stores, and what it is about to store.

nginx creates a cache file only when it has received the whole response. A purge in the meantime must apply to that file
as well, so this module keeps a list of the responses that nginx may still store.
"""

import asyncio
import secrets
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from itertools import islice

from edge.cache.purge import Purge, matches
from edge.http.response import StoredResponse
from edge.nginx.cache_file_header import ResponseId
from edge.nginx.cache_index import CacheEntry, NginxCacheIndex
from edge.nginx.keys import cache_file_name
from edge.nginx.shared_folder import SharedFolder

PENDING_MAX_S = 10.0  # after that, nginx will not store a response any more
PENDING_WRITES_MAX = 65_536
HEADER_BYTES = 1024  # approximate size of what precedes the body in a cache file


@dataclass(eq=False, slots=True)
class PendingWrite:
    """A response that nginx may store."""

    key: str
    file_name: str  # of the cache file
    tags: tuple[str, ...]
    response_id: ResponseId
    size_bytes: int  # of the cache file, as far as it was known when the headers were sent
    sent_at: float | None = None  # the node's clock; None while the response is being sent
    is_removed: bool = False  # nginx stored it, and a purge removed the file

    def is_pending(self, now: float, within_s: float = PENDING_MAX_S) -> bool:
        """Whether nginx may still store it, if nginx needs at most `within_s` for that."""
        return not self.is_removed and (self.sent_at is None or now < self.sent_at + within_s)


class PendingWrites:
    """The responses that nginx may still store, by serial number; at most `PENDING_WRITES_MAX`."""

    def __init__(self) -> None:
        self._writes: dict[int, PendingWrite] = {}
        self.last_serial = 0
        self.forgotten = 0  # removed because there were too many; a purge may miss them

    def next_serial(self) -> int:
        """Return the serial number for a new response."""
        self.last_serial += 1
        return self.last_serial

    def add(self, write: PendingWrite, now: float) -> None:
        """Add a response, and remove some of the oldest ones that are not pending any more."""
        oldest = list(islice(self._writes.items(), 4))
        for serial in [serial for serial, old in oldest if not old.is_pending(now)]:
            del self._writes[serial]
        if len(self._writes) >= PENDING_WRITES_MAX:
            del self._writes[next(iter(self._writes))]
            self.forgotten += 1
        self._writes[write.response_id.serial] = write

    def is_pending(self, serial: int, now: float) -> bool:
        """Whether nginx may still store the response with this serial number."""
        write = self._writes.get(serial)
        return write is not None and write.is_pending(now)

    def matching(self, purge: Purge, now: float) -> list[PendingWrite]:
        """The pending responses that a purge matches."""
        return [
            write
            for write in self._writes.values()
            if write.is_pending(now) and matches(purge, write.key, write.tags)
        ]

    def __len__(self) -> int:
        return len(self._writes)


@dataclass(frozen=True, slots=True)
class NginxCacheState:
    """What this process knows about nginx's cache."""

    folder: SharedFolder
    index: NginxCacheIndex
    clock: Callable[[], float]  # monotonic, seconds
    pending_writes: PendingWrites = field(default_factory=PendingWrites)
    # Identifies this process in cache files.
    session: str = field(default_factory=lambda: secrets.token_hex(8))
    was_scanned: asyncio.Event = field(default_factory=asyncio.Event)  # the index contains all files

    def expect_write(self, key: str, size_bytes: int, stored: StoredResponse | None = None) -> PendingWrite:
        """Enter a response that nginx will store.

        Args:
            key: this process's cache key.
            size_bytes: of the cache file, as far as it is known.
            stored: the object; None: this process has just created the response.
        """
        serial = self.pending_writes.next_serial()
        tags, age_s = (stored.tags, stored.age_s(self.clock())) if stored else ((), 0.0)
        may_be_stale = stored is not None and stored.lifetime.stale_if_error_s > 0
        response_id = ResponseId(self.session, serial, int(time.time() - age_s))
        write = PendingWrite(key, cache_file_name(key), tags, response_id, size_bytes)
        self.pending_writes.add(write, self.clock())
        entry = CacheEntry(write.file_name, tags, serial, may_be_stale)
        self.index.put(key, entry, size_bytes)
        return write
