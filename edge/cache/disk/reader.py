"""Reads stored responses from disk, once for all requests that wait. Large bodies stay in files that are kept open."""

import asyncio
import errno
from collections import OrderedDict
from collections.abc import Callable
from dataclasses import dataclass

from edge.cache.counters import CacheCounters
from edge.cache.disk.body import FileBody
from edge.cache.disk.entry import Clocks, DiskEntry, EntryIndex, to_stored_response
from edge.cache.disk.files import Files, ObjectHeader
from edge.cache.disk.health import DiskHealth
from edge.cache.disk.layout import DamagedError
from edge.cache.disk.workers import BusyError, Workers
from edge.cache.settings import CacheSettings
from edge.http.body import BrokenBodyError
from edge.http.response import StoredResponse

THREADS = 4  # disks answer several reads at a time
READS_MAX = 256  # queued and running
OPEN_MAX = 64  # files
_BATCH_FILES = 128  # of a scan
_SLOWEST_BYTES_S = 20e6  # a large body takes longer, because its digest is checked first
_PROCESS_LIMITS = frozenset({errno.EMFILE, errno.ENFILE, errno.ENOMEM})  # errors that do not concern the file


@dataclass(frozen=True, slots=True)
class DiskContext:
    """What the disk tier shares with the rest of the cache."""

    settings: CacheSettings  # limits and timeouts
    counters: CacheCounters
    health: DiskHealth  # pauses after errors
    clock: Callable[[], float]  # the cache's clock, seconds
    # Stores a response in memory that was read from disk and is current
    promote: Callable[[StoredResponse], None]


@dataclass(eq=False, repr=False)
class Reader:
    """Reads stored responses."""

    files: Files
    index: EntryIndex  # the responses on disk
    clocks: Clocks  # converts times
    context: DiskContext

    def __post_init__(self) -> None:
        self._workers = Workers("edge-disk-read", THREADS, READS_MAX)
        self._reads: dict[int, asyncio.Task[StoredResponse | None]] = {}  # in progress, by number of the file
        self._open: OrderedDict[str, StoredResponse] = OrderedDict()  # those whose body stays on disk

    async def load(self, key: str) -> StoredResponse | None:
        """The current response for `key`; None if there is none, or it cannot be read."""
        entry = self.index.get(key)
        if entry is None:
            return None
        if entry.pending and not isinstance(entry.pending.body, FileBody):
            self.context.promote(entry.pending)  # evicted from memory before it was written
        response = entry.pending or self._open.get(key)
        if response is None:
            response = await self._read_once(key, entry)
            if self.index.peek(key) is not entry:  # purged or replaced in the meantime
                return None
        if response:
            response.expire(entry.stale_from)
        return response

    def forget(self, key: str) -> None:
        """Close the file of a removed response, as soon as nobody reads it."""
        self._open.pop(key, None)

    async def close(self) -> None:
        """Cancel reads and close files."""
        tasks = list(self._reads.values())
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
        self._open.clear()
        self._workers.close()

    async def _read_once(self, key: str, entry: DiskEntry) -> StoredResponse | None:
        """Start reading a file, or wait for a read in progress."""
        task = self._reads.get(entry.serial)
        if task is None:
            if not self.context.health.readable:
                return None
            task = self._reads[entry.serial] = asyncio.create_task(self._read(key, entry))
            task.add_done_callback(lambda _: self._reads.pop(entry.serial, None))
        await asyncio.wait((task,))
        return None if task.cancelled() else task.result()

    async def _read(self, key: str, entry: DiskEntry) -> StoredResponse | None:
        content = await self._read_file(key, entry)
        if content is None or self.index.peek(key) is not entry:
            return None
        header, body = content
        response = to_stored_response(header, body, self.clocks, self.context.clock())
        response.expire(entry.stale_from)
        if isinstance(body, FileBody):
            entry.verified = True
            self._open[key] = response
            if len(self._open) > OPEN_MAX:
                self._open.popitem(last=False)
        else:
            self.context.promote(response)
        return response

    async def _read_file(self, key: str, entry: DiskEntry) -> tuple[ObjectHeader, bytes | FileBody] | None:
        """The contents of a file. Errors are counted, and the entry of a damaged file is removed."""
        context = self.context
        settings = self.context.settings
        try:
            async with asyncio.timeout(settings.disk_timeout_s + entry.body_bytes / _SLOWEST_BYTES_S):
                arguments = (entry.serial, settings.disk_stream_bytes, not entry.verified)
                header, body = await self._workers.run(self.files.load, *arguments)
            if header.meta.key == key:
                return header, body
            self._on_damaged(key, entry)
        except TimeoutError:
            context.health.read_late()
        except BusyError:
            context.counters.disk_errors["busy"] += 1
        except DamagedError, BrokenBodyError, FileNotFoundError:
            self._on_damaged(key, entry)
        except OSError as error:
            context.health.failed(error)
            if error.errno not in _PROCESS_LIMITS and self.index.peek(key) is entry:
                self.index.drop(key)
        return None

    def _on_damaged(self, key: str, entry: DiskEntry) -> None:
        if self.index.peek(key) is entry:  # otherwise the file was removed on purpose
            self.context.counters.disk_errors["damaged"] += 1
            self.index.drop(key)


async def scan(
    files: Files, serials: list[int], on_header: Callable[[int, ObjectHeader | None], None]
) -> None:
    """Read the headers of the files that earlier processes stored, in order, while the cache is already serving.

    `on_header` gets the number and the header of each; None if the file is damaged or cannot be read.
    """
    workers = Workers("edge-disk-scan", THREADS, 2 * THREADS)
    try:
        for first in range(0, len(serials), _BATCH_FILES * THREADS):
            batches = [
                serials[start : start + _BATCH_FILES]
                for start in range(first, first + _BATCH_FILES * THREADS, _BATCH_FILES)
            ]
            results = await asyncio.gather(*(workers.run(_read_headers, files, batch) for batch in batches))
            for batch, headers in zip(batches, results, strict=True):
                for serial, header in zip(batch, headers, strict=True):
                    on_header(serial, header)
                await asyncio.sleep(0)
    finally:
        workers.close()


def _read_headers(files: Files, serials: list[int]) -> list[ObjectHeader | None]:
    return [_read_header(files, serial) for serial in serials]


def _read_header(files: Files, serial: int) -> ObjectHeader | None:
    try:
        return files.read_header(serial)
    except DamagedError, OSError:
        return None
