"""The journal of purges on disk, so that purged responses do not come back after a restart.

Purges are numbered, and each file has the number of the latest purge when it was written. At the start, a purge with a
greater number that matches a response removes it or makes it stale, even if a crash had prevented that. The upper
digits of these numbers, and of those of files, are the number of the start. It is on disk before anything else is
written, so a number that was lost in a crash is never used again.

A line consists of the CRC-32 of its JSON, a space, and the JSON. New lines are synced before a purge counts as
recorded. So an incomplete last line can be ignored, but any other damaged line means that purges may be missing.

`Journal` and `read_journal` block, and run in threads.
"""

import os
import zlib
from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple

import msgspec

from edge.cache.disk.files import write_all
from edge.cache.disk.layout import DamagedError
from edge.cache.purge import Name, PurgeNames, What

REMOVED = float("-inf")
UNTOUCHED = float("inf")
_FORMAT = 1


class Record(msgspec.Struct, frozen=True, array_like=True):
    """A purge."""

    number: int
    what: What
    value: str
    soft: bool
    at: float  # wall clock
    ident: str  # of the event that ordered it, which may be received again after a restart; or ""


class Contents(NamedTuple):
    """The contents of a journal."""

    starts: int
    records: list[Record]


class _Header(msgspec.Struct, frozen=True, array_like=True):
    format: int
    starts: int


_encoder = msgspec.json.Encoder()
_records = msgspec.json.Decoder(Record)
_headers = msgspec.json.Decoder(_Header)


def read_journal(path: Path) -> Contents | None:
    """Read the journal at `path`; None if there is no file.

    Raises:
        DamagedError: a line is damaged, so purges may be missing.
        OSError: the file cannot be read.
    """
    try:
        text = path.read_bytes()
    except FileNotFoundError:
        return None
    header, *rest = [_check_line(line) for line in text.split(b"\n")[:-1]] or [None]
    if header is None or None in rest:
        raise DamagedError("a line of the journal is damaged")
    try:
        parsed = _headers.decode(header)
        records = [_records.decode(line) for line in rest if line is not None]
    except msgspec.MsgspecError, UnicodeDecodeError, RecursionError:
        raise DamagedError("a line of the journal has another format") from None
    if parsed.format != _FORMAT:
        raise DamagedError("the journal was written by an incompatible version")
    return Contents(parsed.starts, records)


class Journal:
    """Writes the journal. Only one process does."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._fd = -1
        self._size = 0
        self._torn = False  # an incomplete line may follow after that size

    def begin(self, starts: int, records: Iterable[Record]) -> None:
        """Replace the file by a new one with these records, and sync it.

        Raises:
            OSError: the disk is full or fails. The old file is still there.
        """
        lines = b"".join(_line(record) for record in (_Header(_FORMAT, starts), *records))
        temporary = self._path.with_suffix(".new")
        fd = os.open(temporary, os.O_WRONLY | os.O_CREAT | os.O_TRUNC | os.O_CLOEXEC, 0o600)
        try:
            _append(fd, lines)
            temporary.rename(self._path)
            _sync_folder(self._path.parent)
        except BaseException:
            os.close(fd)
            raise
        self.close()
        self._fd = fd
        self._size = len(lines)
        self._torn = False

    def append(self, records: Iterable[Record]) -> None:
        """Append records and sync them.

        Raises:
            OSError: the disk is full or fails. The call may be repeated.
        """
        lines = b"".join(_line(record) for record in records)
        if self._torn:
            os.ftruncate(self._fd, self._size)
            os.lseek(self._fd, self._size, os.SEEK_SET)
        self._torn = True
        _append(self._fd, lines)
        self._size += len(lines)
        self._torn = False

    def touch(self) -> None:
        """Update the modification time of the file, which says when a process last used this disk.

        Raises:
            OSError: the disk fails.
        """
        os.utime(self._path)

    def close(self) -> None:
        """Close the file."""
        if self._fd >= 0:
            os.close(self._fd)
            self._fd = -1


class PurgeTable:
    """The purges of the journal, by what they match."""

    def __init__(self, records: Iterable[Record] = ()) -> None:
        self._hard: dict[Name, int] = {}  # number of the latest one
        self._soft: dict[Name, list[tuple[int, float]]] = {}  # numbers and times
        self._names = PurgeNames()
        for record in records:
            self.add(record)

    def add(self, record: Record) -> None:
        """Add a purge. Numbers have to ascend."""
        name = (record.what, record.value)
        if record.soft:
            self._soft.setdefault(name, []).append((record.number, record.at))
        else:
            self._hard[name] = record.number
        self._names.add(name)

    def stale_from(self, key: str, tags: Iterable[str], purges: int) -> float:
        """Since when a response is stale (wall clock), by the purges with a number above `purges`.

        It is `REMOVED` after a hard purge, and `UNTOUCHED` if none matches.
        """
        stale_from = UNTOUCHED
        for name in self._names.matching(key, tags):
            if self._hard.get(name, 0) > purges:
                return REMOVED
            for number, at in self._soft.get(name, ()):
                if number > purges:
                    stale_from = min(stale_from, at)
        return stale_from


def _line(record: msgspec.Struct) -> bytes:
    text = _encoder.encode(record)
    return b"%08x %s\n" % (zlib.crc32(text), text)


def _check_line(line: bytes) -> bytes | None:
    crc, _, text = line.partition(b" ")
    return text if crc == b"%08x" % zlib.crc32(text) else None


def _append(fd: int, lines: bytes) -> None:
    write_all(fd, lines)
    os.fdatasync(fd)


def _sync_folder(folder: Path) -> None:
    fd = os.open(folder, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        os.fsync(fd)
    finally:
        os.close(fd)
