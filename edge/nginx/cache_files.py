"""Lists, reads and purges nginx's cache files. The functions block: call them in a thread."""

import io
import os
import re
import time
from collections.abc import Collection, Sequence
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from edge.nginx.cache_file_header import READ_BYTES, CacheFileHeader, ResponseId, mark_stale, read_header
from edge.nginx.shared_folder import SharedFolder

_NAME_LENGTH = 32
_PARTIAL_FILE = re.compile(r"[0-9a-f]{32}\.[0-9]{10}")
PARTIAL_FILE_MIN_AGE_S = 60.0  # nginx completes or deletes a partial file much sooner


class CacheFileNames(NamedTuple):
    """The names of all files in the cache."""

    complete: list[str]
    partial: list[str]  # responses that nginx is receiving, or was receiving when it was killed


class VolumeUsage(NamedTuple):
    """Usage of a file system."""

    used_bytes: int
    usable_bytes: int  # used or free


class PurgeResult(NamedTuple):
    """The files that could not be purged."""

    failed: list[str]  # names
    error: str = ""  # of the last one


def list_files(folder: SharedFolder) -> CacheFileNames:
    """List the files in the cache.

    Raises:
        OSError: a folder cannot be read. A folder that does not exist counts as empty.
    """
    names = CacheFileNames([], [])
    root = str(folder.cache)  # a `Path` costs more than listing a folder
    for first in _list_folder(root):
        for second in _list_folder(f"{root}/{first}"):
            files = _list_folder(f"{root}/{first}/{second}")
            names.complete.extend(name for name in files if len(name) == _NAME_LENGTH)
            names.partial.extend(name for name in files if _PARTIAL_FILE.fullmatch(name))
    return names


def remove_partial_files(folder: SharedFolder, names: Sequence[str]) -> int:
    """Remove those partial files that an nginx left behind when it was killed, and return their number.

    nginx itself never removes them. A file that cannot be removed is tried again at the next scan.
    """
    removed = 0
    created_before = time.time() - PARTIAL_FILE_MIN_AGE_S
    for name in names:
        path = Path(folder.cache_file(name[:_NAME_LENGTH])).with_name(name)
        with suppress(OSError):
            if path.stat().st_mtime < created_before:
                path.unlink()
                removed += 1
    return removed


def read_headers(folder: SharedFolder, names: Sequence[str]) -> list[tuple[str, CacheFileHeader | None]]:
    """Read the headers of some files; None for a file that does not exist or cannot be read."""
    paths = [folder.cache_file(name) for name in names]
    if len(paths) > 1 and hasattr(os, "posix_fadvise"):  # the disk then reads all at once
        for path in paths:
            with suppress(OSError), io.FileIO(path) as file:
                os.posix_fadvise(file.fileno(), 0, READ_BYTES, os.POSIX_FADV_WILLNEED)
    return list(zip(names, map(_read_header, paths), strict=True))


def read_response_ids(folder: SharedFolder, names: Collection[str]) -> dict[str, ResponseId | None]:
    """From which response each file was created. Files that do not exist are left out."""
    return {name: header.response_id for name, header in read_headers(folder, list(names)) if header}


def purge_files(
    folder: SharedFolder, names: Sequence[str], stale_from: float | None, while_updating: bool = True
) -> PurgeResult:
    """Remove files, or make them stale from `stale_from`, in seconds since 1970. They need not exist.

    Files of an unknown version are always removed. For `while_updating`, see `mark_stale`.
    """
    failed = []
    error = ""
    for name in names:
        path = folder.cache_file(name)
        try:
            if stale_from is None or not mark_stale(path, stale_from, while_updating):
                os.unlink(path)  # noqa: PTH108
        except FileNotFoundError:
            pass
        except OSError as problem:
            failed.append(name)
            error = problem.strerror or str(problem)
    return PurgeResult(failed, error)


def volume_usage(folder: SharedFolder) -> VolumeUsage:
    """Usage of the volume that contains the folder, without the blocks that are reserved for root.

    Raises:
        OSError: the folder cannot be accessed.
    """
    stats = os.statvfs(folder.root)
    used = stats.f_blocks - stats.f_bfree
    return VolumeUsage(stats.f_frsize * used, stats.f_frsize * (used + stats.f_bavail))


def _read_header(path: str) -> CacheFileHeader | None:
    try:
        return read_header(path)
    except OSError:
        return None


def _list_folder(folder: str) -> list[str]:
    try:
        return os.listdir(folder)  # noqa: PTH208
    except FileNotFoundError, NotADirectoryError:
        return []
