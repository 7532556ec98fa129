"""Writes purges to the journal, several at a time, and says when they survive a restart.

If the journal cannot be written, a purge survives once all matching files are removed or marked as stale.
"""

import asyncio
import logging
import os
from collections.abc import Awaitable, Callable

from edge.cache.disk.journal import Contents, Journal, Record
from edge.cache.disk.workers import BusyError, Workers
from edge.cache.purge import Purge

log = logging.getLogger(__name__)

RECORDS_MAX = 8192  # in the journal; then the older half is dropped, once it is applied to all files
WAITING_MAX = 8192  # then all waiting purges are replaced by one that matches everything
RETRY_S = 1.0
_GATHER_S = 0.05
_JOBS_MAX = 4  # appending, and sometimes `touch`
_STARTS_SHIFT = 32

Callback = Callable[[], None]
Flush = Callable[[], Awaitable[bool]]


class PurgeRecorder:
    """Records the purges of this process in a journal that is open for appending, and had the contents `before`.

    `flush` waits until all purges so far are applied to the files; it returns False if that fails or takes too long.
    """

    def __init__(
        self, journal: Journal, before: Contents, flush: Flush, on_error: Callable[[OSError], None]
    ) -> None:
        self._journal = journal
        self._starts = before.starts
        self._records = before.records
        self._applied_before = frozenset(record.ident for record in before.records if record.ident)
        self._flush = flush
        self._on_error = on_error
        self._thread = Workers("edge-disk-record", 1, _JOBS_MAX)
        self._waiting: list[Record] = []
        self._callbacks: list[tuple[int, Callback]] = []  # with the number of the purge that each waits for
        self._wake = asyncio.Event()
        self.last_number = first_number(before.starts)  # of the latest purge
        self._recorded_number = self.last_number

    @property
    def done(self) -> bool:
        """Whether all purges so far are recorded."""
        return self._recorded_number == self.last_number

    @property
    def backlog(self) -> int:
        """Number of purges that are not recorded yet."""
        return len(self._waiting)

    def was_applied(self, ident: str) -> bool:
        """Whether an earlier process has applied the purge of this event to this disk."""
        return ident in self._applied_before

    def add(self, purge: Purge, at: float, ident: str) -> Record:
        """Number a purge and queue it for the journal."""
        self.last_number += 1
        record = Record(self.last_number, purge.what, purge.value, purge.soft, at, ident)
        if len(self._waiting) >= WAITING_MAX:
            self._waiting = [_purge_of_everything(self.last_number, at)]
        else:
            self._waiting.append(record)
        self._wake.set()
        return record

    def when_done(self, callback: Callback) -> None:
        """Call `callback` as soon as all purges so far are recorded."""
        if self.done:
            callback()
        else:
            self._callbacks.append((self.last_number, callback))

    async def run(self) -> None:
        """Write purges to the journal, until cancelled or closed."""
        try:
            while True:
                await self._wake.wait()
                self._wake.clear()
                await self._record()
                if len(self._records) >= RECORDS_MAX:
                    await self._compact()
        except BusyError:
            return

    async def touch(self) -> None:
        """Note that a process uses this disk."""
        try:
            await self._thread.run(self._journal.touch)
        except OSError as error:
            self._on_error(error)
        except BusyError:
            return

    async def finish(self, timeout_s: float) -> bool:
        """Wait until no thread uses the journal, as one may after `run` was cancelled; False if one still does."""
        try:
            async with asyncio.timeout(timeout_s):
                await self._thread.run(lambda: None)
        except TimeoutError, BusyError:
            return False
        return True

    def close(self) -> None:
        """Write no more."""
        self._thread.close()

    async def _record(self) -> None:
        while self._waiting:
            batch = tuple(self._waiting)
            number = self.last_number
            try:
                await self._thread.run(self._journal.append, batch)
            except OSError as error:
                self._on_error(error)
                log.warning(
                    "purges cannot be recorded on disk (%s); they are confirmed once all purged files are removed",
                    error.strerror,
                )
                if not await self._flush():
                    await asyncio.sleep(RETRY_S)
                    continue
            else:
                self._records += batch
            self._waiting = [record for record in self._waiting if record.number > number]
            self._on_recorded(number)
            if len(batch) > 1:  # more will follow, and each sync costs as much as many purges
                await asyncio.sleep(_GATHER_S)
            return  # further purges have woken `run` again, which compacts the journal in between

    def _on_recorded(self, number: int) -> None:
        self._recorded_number = number
        ready = [callback for wanted, callback in self._callbacks if wanted <= number]
        self._callbacks = [waiting for waiting in self._callbacks if waiting[0] > number]
        for callback in ready:
            callback()

    async def _compact(self) -> None:
        """Drop the older half of the journal once it is applied, or replace it by one purge of everything."""
        older = self._records[: -RECORDS_MAX // 2]
        kept = self._records[-RECORDS_MAX // 2 :]
        try:
            if await self._flush():
                await self._thread.run(os.sync)  # so that the applied purges survive a power failure
            elif len(self._records) >= 2 * RECORDS_MAX:
                kept = [_purge_of_everything(older[-1].number, older[-1].at), *kept]
            else:
                return
            await self._thread.run(self._journal.begin, self._starts, kept)
            self._records = kept
        except OSError as error:
            self._on_error(error)


def _purge_of_everything(number: int, at: float) -> Record:
    return Record(number, "prefix", "/", soft=False, at=at, ident="")


def first_number(starts: int) -> int:
    """The number from which the purges of a start are counted. Those of earlier starts are lower."""
    return starts << _STARTS_SHIFT
