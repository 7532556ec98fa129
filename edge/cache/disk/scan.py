"""Finds the responses that earlier processes stored, while the cache is already serving."""

import asyncio
from collections.abc import Callable

from edge.cache.disk.files import Files, ObjectHeader
from edge.cache.disk.layout import DamagedError
from edge.cache.disk.workers import Workers

_BATCH_FILES = 128
_THREADS = 4  # disks answer several reads at a time

OnHeader = Callable[[int, ObjectHeader | None], None]


async def scan(files: Files, serials: list[int], on_header: OnHeader) -> None:
    """Read the headers of all files, in order.

    Args:
        files: of the tier.
        serials: numbers of the files, the oldest first.
        on_header: called with each number and header; None if the file is damaged or cannot be read.
    """
    workers = Workers("edge-disk-scan", _THREADS, 2 * _THREADS)
    try:
        for first in range(0, len(serials), _BATCH_FILES * _THREADS):
            batches = [
                serials[start : start + _BATCH_FILES]
                for start in range(first, first + _BATCH_FILES * _THREADS, _BATCH_FILES)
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
