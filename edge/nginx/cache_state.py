"""What nginx stores, and what it is about to store.

nginx creates a cache file only when it has received the whole response. A purge in the meantime must apply to that file
as well, so this module keeps a list of the responses that nginx may still store.
"""

import asyncio
import secrets
import time
from collections import OrderedDict
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field

import msgspec

from edge.cache.purge import Purge, matches
from edge.config.sizing import WORKERS_MAX
from edge.nginx.cache_file_header import ResponseId
from edge.nginx.cache_index import CacheEntry, NginxCacheIndex
from edge.nginx.keys import cache_file_name
from edge.nginx.shared_folder import SharedFolder

PENDING_MAX_S = 10.0  # after that, nginx will not store a response any more
_PROCESSES = WORKERS_MAX + 1
PENDING_WRITES_MAX = 65_536
HEADER_BYTES = 1024  # approximate size of what precedes the body in a cache file


class Write(msgspec.Struct, array_like=True, gc=False):
    """A response that a process is about to let nginx store."""

    key: str
    size_bytes: int  # of the cache file, as far as it is known
    response_id: ResponseId
    tags: tuple[str, ...] = ()
    may_be_stale: bool = False


def next_serial(process: int = WORKERS_MAX) -> int:
    """A number for a response of the main process or of a worker. It grows with the time, which all of them share."""
    return time.monotonic_ns() // _PROCESSES * _PROCESSES + process


@dataclass(eq=False, slots=True)
class PendingWrite:
    """A response that nginx may store."""

    key: str
    file_name: str  # of the cache file
    tags: tuple[str, ...]
    response_id: ResponseId
    sent_at: float | None = None  # the node's clock; None while the response is being sent
    is_removed: bool = False  # nginx stored it, and a purge removed the file

    def is_pending(self, now: float, within_s: float = PENDING_MAX_S) -> bool:
        """Whether nginx may still store it, if nginx needs at most `within_s` for that."""
        return not self.is_removed and (self.sent_at is None or now < self.sent_at + within_s)


class PendingWrites:
    """The responses that nginx may still store, by serial number; at most `PENDING_WRITES_MAX`."""

    def __init__(self) -> None:
        self._writes = OrderedDict[int, PendingWrite]()
        self.forgotten = 0  # removed because there were too many; a purge may miss them

    def on_sent(self, serials: Iterable[int], now: float) -> None:
        """Some responses have ended."""
        for write in filter(None, map(self._writes.get, serials)):
            write.sent_at = now

    def on_worker_end(self, worker: int, now: float) -> None:
        """All responses of a worker have ended."""
        unsent = [serial for serial, write in self._writes.items() if write.sent_at is None]
        self.on_sent([serial for serial in unsent if serial % _PROCESSES == worker], now)

    def add(self, write: PendingWrite, now: float) -> None:
        """Add a response, and remove some of the oldest ones that are not pending any more."""
        for _ in range(min(2, len(self._writes))):
            serial, oldest = next(iter(self._writes.items()))
            if oldest.sent_at is None:  # a slow one must not keep those after it
                self._writes.move_to_end(serial)
            elif oldest.is_pending(now):
                break
            else:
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
    # Identifies this run of the node in cache files.
    session: str = field(default_factory=lambda: secrets.token_hex(8))
    was_scanned: asyncio.Event = field(default_factory=asyncio.Event)  # the index contains all files

    def may_be_stale(self, key: str) -> bool:
        """Whether nginx may have an object, and serve it stale."""
        entry = self.index.peek(key)
        return entry.may_be_stale if entry else not self.was_scanned.is_set()

    def expect_write(self, key: str, size_bytes: int) -> PendingWrite:
        """Enter a response that this process has just created, and that nginx will store."""
        return self.add(Write(key, size_bytes, ResponseId(self.session, next_serial(), int(time.time()))))

    def add(self, write: Write) -> PendingWrite:
        """Enter a response that nginx will store."""
        pending = PendingWrite(write.key, cache_file_name(write.key), write.tags, write.response_id)
        self.pending_writes.add(pending, self.clock())
        entry = CacheEntry(pending.file_name, write.tags, write.response_id.serial, write.may_be_stale)
        self.index.put(write.key, entry, write.size_bytes)
        return pending
