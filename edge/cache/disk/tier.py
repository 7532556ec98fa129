"""The disk tier: which responses are on disk, which are written, and what happens if the disk fails.

All state is on the event loop, and threads only carry out its orders. A response belongs to the tier as soon as `put`
returns, although its file is written later. Until then it is served from memory. If it is removed before, its file is
removed after it was written.

| problem | reaction |
| --- | --- |
| the disk is full | nothing is written for `disk_pause_s`; the size limit becomes a little less than what did fit |
| another error when writing | nothing is written for `disk_pause_s` |
| writing is too slow | while the backlog is full, new responses are stored in memory only |
| a file is damaged or missing | it is removed, and the origin is asked |
| reading is too slow | nothing is read for `disk_pause_s`, and the origin is asked |
"""

import asyncio
import logging
import os
from collections.abc import Callable, Coroutine
from functools import partial
from pathlib import Path

from edge.cache.disk.body import FileBody
from edge.cache.disk.entry import Clocks, DiskEntry, EntryIndex, to_meta
from edge.cache.disk.files import Files, ObjectHeader
from edge.cache.disk.journal import REMOVED, PurgeTable, Record
from edge.cache.disk.layout import encode_meta, size_on_disk
from edge.cache.disk.open import OpenedFolder, open_folder
from edge.cache.disk.purge_recorder import PurgeRecorder
from edge.cache.disk.reader import DiskContext, Reader, scan
from edge.cache.disk.workers import BusyError, Workers
from edge.cache.disk.writer import Job, Writer, failure_reason
from edge.cache.purge import Purge
from edge.http.keys import path_of
from edge.http.response import StoredResponse

log = logging.getLogger(__name__)

CLOSE_S = 2.0  # for pending writes when the process ends
STREAM_THREADS = 4
STREAMS_MAX = 65_536  # pieces of bodies that are being read: one for each viewer
_TOUCH_INTERVAL_S = 60.0
_FLUSH_TIMEOUT_S = 10.0
_FULL_LIMIT = 0.95  # new size limit after the disk was full, as a share of what did fit
_LIMIT_GROWTH = 0.1  # the limit then grows by this share of every write, up to the configured one
_LIMIT_MIN = 1 / 16  # of the configured limit


async def open_tier(context: DiskContext, wall: Callable[[], float]) -> DiskTier | None:
    """Open and start the configured disk tier; None if the disk is too full for it.

    Raises:
        ConfigError: the folder cannot be used, or another process uses it.
    """
    settings = context.settings
    root = Path(settings.disk_path)
    streams = Workers("edge-disk-stream", STREAM_THREADS, STREAMS_MAX)
    files = Files(root, streams)
    folder = await asyncio.to_thread(open_folder, root, files, wall(), settings.disk_away_max_s)
    if folder is None:
        context.counters.disk_errors["full"] += 1
        log.error("the disk of %s is full; objects are stored in memory only until this node restarts", root)
        return None
    tier = DiskTier(files, streams, folder, Clocks(wall() - context.clock()), context)
    await tier.start()
    return tier


class DiskTier:
    """The stored responses in one folder. `streams` are the threads that read the bodies that stay on disk."""

    def __init__(
        self, files: Files, streams: Workers, folder: OpenedFolder, clocks: Clocks, context: DiskContext
    ) -> None:
        settings = self._settings = context.settings
        self._files = files
        self._streams = streams
        self._opened = folder
        self._clocks = clocks
        self._counters = context.counters
        self._health = context.health
        # It includes responses that are not written yet. Its limit is lower than configured after the disk was full.
        self.index = EntryIndex(settings, self._on_left, self._on_stale)
        self._writer = Writer(files, settings.disk_backlog_bytes, self._health.failed)
        self._reader = Reader(files, self.index, clocks, context)
        self.recorder = PurgeRecorder(
            folder.journal, folder.contents, self._flush_purges, self._health.failed
        )
        self._serial = folder.serial
        self.had_files = bool(folder.serials)  # at the start
        self._purges: PurgeTable | None = PurgeTable(folder.contents.records)  # only until the scan ends
        self._tasks: list[asyncio.Task[None]] = []
        self._scanned = asyncio.Event()
        self._counters.disk_junk += folder.junk
        self.load = self._reader.load
        self.sweep = self.index.sweep
        self.touch = self.index.touch

    def holds(self, key: str) -> bool:
        """Whether there is a response for `key`, fresh or stale."""
        return self.index.peek(key) is not None

    async def start(self) -> None:
        """Start background tasks, and wait a short time for the scan of existing files."""
        for work in (self._writer.run(), self.recorder.run(), self._touch_regularly(), self._scan()):
            self._tasks.append(_start_task(work))
        try:
            async with asyncio.timeout(self._settings.disk_start_s):
                await self._scanned.wait()
        except TimeoutError:
            log.info("still scanning %s; the node starts in the meantime", self._settings.disk_path)

    async def close(self) -> None:
        """Finish pending writes, for at most `CLOSE_S`, and release the folder."""
        writing, recording, *others = self._tasks
        for task in others:
            task.cancel()
        finished = await self._finish_writes()
        for task in (writing, recording):
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)
        finished = finished and await self.recorder.finish(CLOSE_S)
        await self._reader.close()
        for part in (self._writer, self.recorder, self._streams):
            part.close()
        if finished:  # otherwise a thread may still use them; the system closes them with the process
            self._opened.journal.close()
            os.close(self._opened.lock)

    def put(self, response: StoredResponse) -> bool:
        """Write a response soon. If it should not be on disk, return False and remove the previous one."""
        assert isinstance(response.body, bytes | FileBody), "only complete responses are stored"
        reason = self._reason_to_skip(response)
        try:
            meta = b"" if reason else encode_meta(to_meta(response, self._clocks, self.recorder.last_number))
        except ValueError:
            reason = "unwritable"
            meta = b""
        entry = DiskEntry(self._serial + 1, response.tags, len(response.body), pending=response)
        if not reason and not self.index.put(
            response.key, entry, size_on_disk(len(meta), len(response.body))
        ):
            reason = "too_large"
        if reason:
            self._counters.disk_skipped[reason] += 1
            self.drop(response.key)
            return False
        self._serial += 1
        on_written = partial(self._on_written, response.key, entry)
        self._writer.add(Job(entry.serial, meta, response.body, done=on_written))
        return True

    def drop(self, key: str) -> None:
        """Remove the response for `key`, also if the scan has not reached it yet."""
        self.index.drop(key)
        if self._purges:
            number = self.recorder.last_number  # greater than those in the files of earlier processes
            self._purges.add(Record(number, "url", path_of(key), soft=False, at=0.0, ident=""))

    def purge(self, purge: Purge, now: float, ident: str) -> dict[str, float | None]:
        """As `IndexedStore.purge`. Files that the scan has not reached yet are purged then, and not in the result."""
        record = self.recorder.add(purge, self._clocks.to_wall(now), ident)
        if self._purges:
            self._purges.add(record)
        return self.index.purge(purge, now)

    def _reason_to_skip(self, response: StoredResponse) -> str:
        """Why a response is stored in memory only; "" if it is written."""
        if response.status != 200 or response.lifetime.fresh_s < self._settings.disk_fresh_min_s:
            return "short"
        if not self._health.writable:
            return "paused"
        return "backlog" if self._writer.backlog_full else ""

    def _on_written(self, key: str, entry: DiskEntry, error: OSError | None) -> None:
        entry.pending = None
        if error is None:
            self._counters.disk_written += 1
            self._counters.disk_written_bytes += entry.body_bytes
            if (limit := self.index.bytes_max) < self._settings.disk_max_bytes:
                raised = limit + int(_LIMIT_GROWTH * entry.body_bytes)
                self.index.limit(min(self._settings.disk_max_bytes, raised))
            return
        if self.index.peek(key) is entry:
            self.index.drop(key)
        if self._health.write_failed(error) and failure_reason(error) == "full":
            # Queued responses are newer than written ones. Let their writes fail before older files are evicted.
            self._writer.add(Job(0, done=self._lower_limit))

    def _lower_limit(self, _: OSError | None) -> None:
        """Use a little less space than what did fit on the disk."""
        limit = int(_FULL_LIMIT * (self.index.size_bytes - self._writer.waiting_bytes))
        limit_min = int(_LIMIT_MIN * self._settings.disk_max_bytes)
        self.index.limit(min(self.index.bytes_max, max(limit, limit_min)))

    def _on_left(self, key: str, entry: DiskEntry) -> None:
        self._reader.forget(key)
        self._writer.remove(entry.serial)

    def _on_stale(self, entry: DiskEntry) -> None:
        self._writer.add(Job(entry.serial, stale_from=self._clocks.to_wall(entry.stale_from)))

    async def _flush_purges(self) -> bool:
        """Wait until all purges so far are applied to the files; False if that fails or takes too long."""
        try:
            async with asyncio.timeout(_FLUSH_TIMEOUT_S):
                await self._scanned.wait()
                more = True
                while more:
                    more = self.sweep()
                    await asyncio.sleep(0)
                return await self._writer.flush()
        except TimeoutError:
            return False

    async def _finish_writes(self) -> bool:
        """Wait until everything is written and recorded; False if that takes too long."""
        try:
            async with asyncio.timeout(CLOSE_S):
                await self._writer.drain()
                recorded = asyncio.Event()
                self.recorder.when_done(recorded.set)
                await recorded.wait()
        except TimeoutError:
            return False
        return True

    async def _touch_regularly(self) -> None:
        while True:
            await asyncio.sleep(_TOUCH_INTERVAL_S)
            await self.recorder.touch()
            self._writer.retry()

    async def _scan(self) -> None:
        """Take over the files of earlier processes, the newest ones if there are too many."""
        serials = self._opened.serials
        excess = max(0, len(serials) - self._settings.disk_objects_max)
        for serial in serials[:excess]:
            self._writer.remove(serial)
        try:
            await scan(self._files, serials[excess:], self._restore)
        except BusyError:
            return
        self._purges = None
        serials.clear()
        self._scanned.set()
        log.info(
            "%s has %d objects, %d bytes", self._settings.disk_path, len(self.index), self.index.size_bytes
        )

    def _restore(self, serial: int, header: ObjectHeader | None) -> None:
        """Add a file to the index, unless it is damaged, purged or replaced by a newer one."""
        if header is None:
            self._counters.disk_errors["damaged"] += 1
            self._writer.remove(serial)
            return
        assert self._purges is not None
        meta = header.meta
        stale_from = self._purges.stale_from(meta.key, meta.tags, meta.purges)
        newer = self.index.peek(meta.key)
        if stale_from == REMOVED or (newer and newer.serial > serial):
            self._writer.remove(serial)
            return
        entry_stale_from = self._clocks.to_cache(min(stale_from, header.stale_from))
        entry = DiskEntry(serial, meta.tags, header.body_bytes, entry_stale_from)
        if not self.index.restore(meta.key, entry, header.size_bytes):
            self._writer.remove(serial)
            return
        if stale_from < header.stale_from:
            self._on_stale(entry)
        self._counters.disk_restored += 1


def _start_task(work: Coroutine[None, None, None]) -> asyncio.Task[None]:
    task = asyncio.create_task(work)
    task.add_done_callback(_log_error)
    return task


def _log_error(task: asyncio.Task[None]) -> None:
    if not task.cancelled() and (error := task.exception()):
        log.error("a background task of the disk cache failed; restart this node", exc_info=error)
