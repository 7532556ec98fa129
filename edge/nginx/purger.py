"""Purges nginx's cache files, one purge after another; one that has to wait for the disk does not delay the others.

A purge applies to all responses that the node began to send before it. nginx may not have stored some of them yet,
so the purger watches for their files and purges those too. Purges wait for the first scan, because until then the files
of earlier processes are not known.
"""

import asyncio
import logging
import time
from collections import deque
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from edge.cache.disk.workers import BusyError, Workers
from edge.cache.purge import Purge
from edge.http.keys import target_of
from edge.net.tasks import cancel_and_wait, wait_at_most
from edge.nginx import cache_files
from edge.nginx.cache_file_header import ResponseId
from edge.nginx.cache_index import EVERYTHING
from edge.nginx.cache_state import NginxCacheState, PendingWrite, next_serial

log = logging.getLogger(__name__)

QUEUE_MAX = 8192  # a longer queue is replaced by one purge of everything
# Nginx stores a response sooner than this after it was sent; purges are not complete before.
STORE_MAX_S = 1.0
RETRY_S = 1.0
_POLL_S = 0.01  # while a purge is not complete
_POLL_COMPLETE_S = 0.5
# A purge is complete after this time although a response is still being sent, to a slow viewer. If nginx stores it in
# the end, it is purged then.
_COMPLETE_AFTER_S = 30.0
_SENDING_MAX_S = 3600.0
_PATIENCE_S = 0.5  # after which the next purge begins
_CONCURRENT_MAX = 64
_JOBS_MAX = 16_384
_SLICE_OBJECTS = 512

Callback = Callable[[], None]


class QueuedPurge(NamedTuple):
    """A purge that was started."""

    number: int
    purge: Purge
    serial_max: int  # of the responses that the node had begun
    pending_writes: list[PendingWrite]  # matching responses that nginx had not stored by then


@dataclass(eq=False, repr=False)
class Purger:
    """Purges the files of nginx's cache."""

    cache: NginxCacheState  # state of nginx's cache
    # Is called as each purge starts, to enter the latest responses of workers and end their leases.
    on_start: Callback = lambda: None

    def __post_init__(self) -> None:
        self._threads = Workers("edge-nginx-purge", 2, _JOBS_MAX)
        self._queue: deque[QueuedPurge] = deque()
        self._has_queued = asyncio.Event()
        self._last_number = 0
        self._incomplete: dict[int, None] = {}  # numbers of purges, ascending
        self._callbacks: list[tuple[int, Callback]] = []  # each with the last purge that it waits for
        self._watches: set[asyncio.Task[None]] = set()
        self._applying: set[asyncio.Task[None]] = set()
        self.removed_files = 0
        self.expired_files = 0  # made stale by soft purges
        self.failed_files = 0  # could not be purged at the first attempt

    @property
    def is_idle(self) -> bool:
        """Whether all purges so far are complete."""
        return not self._incomplete

    @property
    def backlog(self) -> int:
        """Number of purges that have not begun."""
        return len(self._queue)

    def start(self, purge: Purge) -> int:
        """Start a purge and return how many objects it matches, as far as is known."""
        self.on_start()
        if len(self._queue) >= QUEUE_MAX:
            for queued in self._queue:
                self._incomplete.pop(queued.number, None)
            self._queue.clear()
            self._callbacks = [(self._last_number + 1, callback) for _, callback in self._callbacks]
            purge = EVERYTHING
        self._last_number += 1
        pending_writes = self.cache.pending_writes
        pending = pending_writes.matching(purge, self.cache.clock())
        self._queue.append(QueuedPurge(self._last_number, purge, next_serial(), pending))
        self._incomplete[self._last_number] = None
        self._has_queued.set()
        return len({target_of(key) if "#" in key else key for key in self.cache.index.find(purge)})

    def call_when_idle(self, callback: Callback) -> None:
        """Call `callback` once all purges so far are complete; at once if they are."""
        if self.is_idle:
            callback()
        else:
            self._callbacks.append((self._last_number, callback))

    async def wait_until_idle(self, timeout_s: float) -> None:
        """Wait until all purges so far are complete, or the time is over."""
        idle = asyncio.Event()
        self.call_when_idle(idle.set)
        await wait_at_most(timeout_s, idle.wait())

    async def run(self) -> None:
        """Apply purges until cancelled or closed."""
        await self.cache.was_scanned.wait()
        while True:
            await self._has_queued.wait()
            self._has_queued.clear()
            while self._queue:
                task = asyncio.create_task(self._apply(self._queue.popleft()))
                self._applying.add(task)
                task.add_done_callback(self._applying.discard)
                await asyncio.wait((task,), timeout=_PATIENCE_S)
                while len(self._applying) >= _CONCURRENT_MAX:
                    await asyncio.wait(self._applying, return_when=asyncio.FIRST_COMPLETED)

    async def remove_files(self, names: Sequence[str]) -> None:
        """Remove files whose index entries were evicted."""
        if names:
            await self._threads.run(cache_files.purge_files, self.cache.folder, names, None)

    async def close(self) -> None:
        """Stop. Purges that have not begun are dropped."""
        await cancel_and_wait(*self._watches, *self._applying)
        self._threads.close()

    async def _apply(self, queued: QueuedPurge) -> None:
        keys = self.cache.index.find(queued.purge)
        try:
            pending = await self._purge_written(queued.pending_writes, queued.purge)
            for first in range(0, len(keys), _SLICE_OBJECTS):  # all at once would block the event loop
                await self._apply_to(keys[first : first + _SLICE_OBJECTS], queued)
        except BusyError:  # this process ends
            return
        if not pending:
            self._complete(queued.number)
            return
        task = asyncio.create_task(self._watch(queued, pending))
        self._watches.add(task)
        task.add_done_callback(self._watches.discard)

    async def _apply_to(self, keys: list[str], queued: QueuedPurge) -> None:
        """Purge the files of some keys, and of newer entries whose file on disk is still an older one."""
        index = self.cache.index
        soft = queued.purge.soft
        purged, newer = index.match(keys, queued.serial_max)
        on_disk = await self._read_response_ids(newer)
        older = [name for name, found in on_disk.items() if self._is_older(found, queued.serial_max)]
        if not soft:
            for key in purged:
                index.remove(key)
        await self._purge_files([*purged.values(), *older], queued.purge)

    async def _watch(self, queued: QueuedPurge, pending: list[PendingWrite]) -> None:
        """Purge pending responses when nginx stores them. The purge is complete when nginx has had the time to.

        A newer file does not prove that an older response will not be stored any more: nginx's workers store
        responses for one key independently, so the older one can replace the newer one.
        """
        started_at = self.cache.clock()
        while pending and self.cache.clock() < started_at + _SENDING_MAX_S:
            await asyncio.sleep(_POLL_S if queued.number in self._incomplete else _POLL_COMPLETE_S)
            try:
                pending = await self._purge_written(pending, queued.purge)
            except BusyError:
                break
            now = self.cache.clock()
            pending = [write for write in pending if write.is_pending(now)]
            is_overdue = now >= started_at + _COMPLETE_AFTER_S
            if is_overdue or not any(write.is_pending(now, STORE_MAX_S) for write in pending):
                self._complete(queued.number)
        self._complete(queued.number)

    async def _purge_written(self, pending: list[PendingWrite], purge: Purge) -> list[PendingWrite]:
        """Purge those responses that nginx has stored by now, and return the others."""
        on_disk = await self._read_response_ids([write.file_name for write in pending])
        written = list[PendingWrite]()
        others = list[PendingWrite]()
        for write in pending:
            (written if on_disk.get(write.file_name) == write.response_id else others).append(write)
        await self._purge_files([write.file_name for write in written], purge)
        for write in written:
            write.is_removed = not purge.soft
        return others

    def _is_older(self, response_id: ResponseId | None, serial_max: int) -> bool:
        return (
            response_id is None
            or response_id.session != self.cache.session
            or response_id.serial <= serial_max
        )

    async def _read_response_ids(self, names: list[str]) -> dict[str, ResponseId | None]:
        if not names:
            return {}
        return await self._threads.run(cache_files.read_response_ids, self.cache.folder, dict.fromkeys(names))

    async def _purge_files(self, names: list[str], purge: Purge) -> None:
        """Purge files. Retry until all are purged: a purge must not be acknowledged before."""
        soft = purge.soft
        stale_from = time.time() if soft else None
        while names:
            result = await self._threads.run(
                cache_files.purge_files, self.cache.folder, names, stale_from, not purge.for_gap
            )
            purged = len(names) - len(result.failed)
            self.expired_files += purged if soft else 0
            self.removed_files += 0 if soft else purged
            if names := result.failed:
                self.failed_files += len(names)
                log.warning(
                    "%d files in %s cannot be purged: %s; next attempt in %g s",
                    *(len(names), self.cache.folder.cache, result.error, RETRY_S),
                )
                await asyncio.sleep(RETRY_S)

    def _complete(self, number: int) -> None:
        """Mark a purge as complete, and call the callbacks that wait for nothing else."""
        self._incomplete.pop(number, None)
        first = next(iter(self._incomplete), self._last_number + 1)
        ready = [callback for last, callback in self._callbacks if last < first]
        self._callbacks = [waiting for waiting in self._callbacks if waiting[0] >= first]
        for callback in ready:
            callback()
