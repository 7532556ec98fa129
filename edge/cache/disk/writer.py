"""Changes files in a thread, in the order in which the event loop queued the changes.

Because of this order, a response can be removed while its file is still being written: the removal comes later.
"""

import asyncio
import errno
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass

from edge.cache.disk.body import FileBody
from edge.cache.disk.files import Files
from edge.cache.disk.workers import BusyError, Workers

BATCH_JOBS = 256
BATCH_BYTES = 4 * 1024 * 1024
WAITING_MAX = 4096  # responses to be written; other changes are limited by the number of files
FAILED_MAX = 65_536
_FULL = frozenset({errno.ENOSPC, errno.EDQUOT})


@dataclass(slots=True, eq=False)
class Job:
    """One change of one file. Without `meta`, `stale_from` and `remove`, it only marks a position in the queue."""

    serial: int  # number of the file
    meta: bytes = b""  # encoded metadata; write the file, with `body`
    body: bytes | FileBody = b""  # of the response
    stale_from: float | None = None  # mark the response as stale since this time, wall clock
    remove: bool = False  # remove the file
    # Called on the event loop afterwards, with the error if there was one
    done: Callable[[OSError | None], None] | None = None


@dataclass(eq=False, repr=False)
class Writer:
    """The queue of changes, and the thread that carries them out."""

    files: Files
    backlog_bytes: int  # limit for queued bodies
    on_error: Callable[[OSError], None]  # called when marking or removing a file failed

    def __post_init__(self) -> None:
        self._thread = Workers("edge-disk-write", 1, 1)
        self._jobs: deque[Job] = deque()
        self._wake = asyncio.Event()
        self.waiting_bytes = 0  # of queued bodies
        self.waiting_objects = 0
        self._failed: dict[int, Job] = {}  # marks and removals to be repeated, by number of the file
        self._too_many_failed = False

    @property
    def backlog_full(self) -> bool:
        """Whether no more responses should be queued."""
        return self.waiting_bytes >= self.backlog_bytes or self.waiting_objects >= WAITING_MAX

    def add(self, job: Job) -> None:
        """Queue a change."""
        if job.meta:
            self.waiting_bytes += len(job.body)
            self.waiting_objects += 1
        self._jobs.append(job)
        self._wake.set()

    def remove(self, serial: int) -> None:
        """Queue the removal of a file."""
        self.add(Job(serial, remove=True))

    async def drain(self) -> None:
        """Wait until all changes in the queue are carried out."""
        reached = asyncio.Event()
        self.add(Job(0, done=lambda _: reached.set()))
        await reached.wait()

    async def flush(self) -> bool:
        """Repeat failed changes and wait for all in the queue; return whether all have succeeded."""
        self.retry()
        await self.drain()
        return not self._failed and not self._too_many_failed

    def retry(self) -> None:
        """Queue failed changes again."""
        failed, self._failed = self._failed, {}
        for job in failed.values():
            self.add(job)

    async def run(self) -> None:
        """Carry out changes, until cancelled or closed."""
        while True:
            await self._wake.wait()
            batch = self._next_batch()
            if not batch:
                self._wake.clear()
                continue
            try:
                errors = await self._thread.run(_carry_out, self.files, batch)
            except BusyError:
                return
            for job, error in zip(batch, errors, strict=True):
                self._on_done(job, error)

    def close(self) -> None:
        """Start no more changes."""
        self._thread.close()

    def _next_batch(self) -> list[Job]:
        batch: list[Job] = []
        size = 0
        while self._jobs and len(batch) < BATCH_JOBS and size < BATCH_BYTES:
            batch.append(self._jobs.popleft())
            size += len(batch[-1].body)
        return batch

    def _on_done(self, job: Job, error: OSError | None) -> None:
        if job.meta:
            self.waiting_bytes -= len(job.body)
            self.waiting_objects -= 1
        if job.done:
            job.done(error)
        elif error:
            self.on_error(error)
            self._too_many_failed |= len(self._failed) >= FAILED_MAX
            if not self._too_many_failed:
                self._failed[job.serial] = job


def failure_reason(error: OSError) -> str:
    """The reason under which a disk error is counted."""
    return "full" if error.errno in _FULL else "io"


def _carry_out(files: Files, batch: list[Job]) -> list[OSError | None]:
    return [_carry_out_job(files, job) for job in batch]


def _carry_out_job(files: Files, job: Job) -> OSError | None:
    try:
        if job.meta:
            files.write(job.serial, job.meta, job.body)
        elif job.stale_from is not None:
            files.mark_stale(job.serial, job.stale_from)
        elif job.remove:
            files.remove(job.serial)
    except OSError as error:
        return error
    return None
