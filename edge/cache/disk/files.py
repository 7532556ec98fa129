"""One file for each stored response. It is written under a temporary name and then renamed, so it is never incomplete.

A kill -9 therefore loses no file that has its final name, and leaves at most temporary files. Files are not synced:
after a power failure, one may be truncated or contain zeros. Lengths and digests detect that. The length and the digest
of the header are checked whenever a file is opened. The digest of a body is checked when it is read into memory, and
for bodies that stay on disk, at the first read in each process.

Everything here blocks, and runs in threads. Paths of files are plain strings, because pathlib interns all parts of a
path. With new names all the time, that table would grow by a megabyte within an hour.
"""

import contextlib
import os
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from edge.cache.disk import layout
from edge.cache.disk.body import FileBody
from edge.cache.disk.workers import Workers

_FIRST_READ_BYTES = 4096  # enough for most headers
_PIECE_BYTES = 1024 * 1024
_FOLDERS = 256
_NAME_DIGITS = 16


class ObjectHeader(NamedTuple):
    """The part of a file before the body, with its digest checked."""

    meta: layout.Meta
    stale_from: float  # wall clock; infinite unless a soft purge matched it
    body_at: int  # offset
    body_bytes: int
    body_digest: bytes

    @property
    def size_bytes(self) -> int:
        """The space that the file takes on disk."""
        return layout.size_on_disk(self.body_at - layout.META_OFFSET, self.body_bytes)


class Files:
    """The files of one tier, by serial number. `streams` are the threads that read the bodies that stay on disk."""

    def __init__(self, root: Path, streams: Workers) -> None:
        self._streams = streams
        self._objects = root / "objects"
        self._folders = [str(self._objects / f"{number:02x}") for number in range(_FOLDERS)]
        self._temporary = root / "tmp"

    def path(self, serial: int) -> str:
        """The path of a file."""
        return f"{self._folders[serial % _FOLDERS]}/{serial:0{_NAME_DIGITS}x}"

    def prepare(self) -> None:
        """Create the folders, and remove temporary files of earlier processes.

        Raises:
            OSError: the folder cannot be used.
        """
        for folder in (self._temporary, self._objects):
            folder.mkdir(parents=True, exist_ok=True)
        for left in self._temporary.iterdir():
            if not left.is_dir():
                left.unlink()

    def list_objects(self) -> tuple[list[int], int]:
        """The numbers of all files in ascending order, and how many files with other names there are.

        Raises:
            OSError: a folder cannot be read.
        """
        serials = []
        others = 0
        for folder in filter(os.path.isdir, self._folders):
            for entry in os.scandir(folder):
                serial = _parse_name(entry.name)
                if serial is not None and self.path(serial) == entry.path:
                    serials.append(serial)
                else:
                    others += 1
        return sorted(serials), others

    def write(self, serial: int, meta: bytes, body: bytes | FileBody) -> None:
        """Write a file.

        Raises:
            OSError: the disk is full or fails. Nothing is left of the file.
        """
        temporary = f"{self._temporary}/{serial:0{_NAME_DIGITS}x}"
        body_digest = body.digest if isinstance(body, FileBody) else layout.digest((body,))
        fd = os.open(temporary, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, 0o600)
        try:
            try:
                write_all(fd, layout.build_header(meta, len(body), body_digest) + meta)
                for piece in _pieces(body) if isinstance(body, FileBody) else (body,):
                    write_all(fd, piece)
            finally:
                os.close(fd)
            _rename(temporary, self.path(serial))
        except BaseException:
            _unlink(temporary)
            raise

    def mark_stale(self, serial: int, stale_from: float) -> None:
        """Note in a file since when the response is stale, wall clock. If that fails, remove the file.

        Raises:
            OSError: neither was possible.
        """
        try:
            fd = os.open(self.path(serial), os.O_WRONLY | os.O_CLOEXEC)
        except FileNotFoundError:
            return
        try:
            os.pwrite(fd, layout.stale_field(stale_from), layout.STALE_OFFSET)
        except OSError:
            self.remove(serial)
        finally:
            os.close(fd)

    def remove(self, serial: int) -> None:
        """Remove a file, if it exists.

        Raises:
            OSError: the disk fails.
        """
        _unlink(self.path(serial))

    def read_header(self, serial: int) -> ObjectHeader:
        """Read and check the header of a file, and check its length.

        Raises:
            DamagedError: the file is damaged.
            OSError: it does not exist, or the disk fails.
        """
        fd = os.open(self.path(serial), os.O_RDONLY | os.O_CLOEXEC)
        try:
            return _read_header(fd)
        finally:
            os.close(fd)

    def load(self, serial: int, stream_from: int, verify: bool) -> tuple[ObjectHeader, bytes | FileBody]:
        """Read a file. A body of `stream_from` bytes or more stays on disk; with `verify`, its digest is checked.

        Raises:
            DamagedError: the file is damaged.
            OSError: it does not exist, or the disk fails.
        """
        fd = os.open(self.path(serial), os.O_RDONLY | os.O_CLOEXEC)
        try:
            header = _read_header(fd)
            if header.body_bytes < stream_from:
                body = _read(fd, header.body_bytes, header.body_at)
                if layout.digest((body,)) != header.body_digest:
                    raise layout.DamagedError("the body is damaged")
                return header, body
            on_disk = FileBody(
                os.dup(fd), header.body_at, header.body_bytes, header.body_digest, self._streams
            )
        finally:
            os.close(fd)
        if verify and layout.digest(_pieces(on_disk)) != header.body_digest:
            raise layout.DamagedError("the body is damaged")
        return header, on_disk


def _rename(temporary: str, path: str) -> None:
    try:
        os.rename(temporary, path)  # noqa: PTH104  # see above
    except FileNotFoundError:  # the first file in its folder
        Path(path).parent.mkdir(exist_ok=True)
        os.rename(temporary, path)  # noqa: PTH104  # see above


def _unlink(path: str) -> None:
    with contextlib.suppress(FileNotFoundError):
        os.unlink(path)  # noqa: PTH108  # see above


def _parse_name(name: str) -> int | None:
    try:
        return int(name, 16) if len(name) == _NAME_DIGITS else None
    except ValueError:
        return None


def _read_header(fd: int) -> ObjectHeader:
    start = os.pread(fd, _FIRST_READ_BYTES, 0)
    fixed = layout.parse_fixed_header(start)
    if os.fstat(fd).st_size != fixed.file_bytes:
        raise layout.DamagedError("the file has the wrong length")
    meta = start[layout.META_OFFSET : layout.META_OFFSET + fixed.meta_bytes]
    if len(meta) < fixed.meta_bytes:
        meta = _read(fd, fixed.meta_bytes, layout.META_OFFSET)
    body_at = layout.META_OFFSET + fixed.meta_bytes
    return ObjectHeader(
        layout.parse_meta(start, meta), fixed.stale_from, body_at, fixed.body_bytes, fixed.body_digest
    )


def _pieces(body: FileBody) -> Iterator[bytes]:
    first = 0
    while first < len(body):
        piece = body.read(first, _PIECE_BYTES)
        first += len(piece)
        yield piece


def _read(fd: int, size: int, first: int) -> bytes:
    """Exactly `size` bytes from offset `first`."""
    content = os.pread(fd, size, first)
    while len(content) < size:
        more = os.pread(fd, size - len(content), first + len(content))
        if not more:
            raise layout.DamagedError("the file has the wrong length")
        content += more
    return content


def write_all(fd: int, content: bytes) -> None:
    """Write to a file, also if the system takes only a part at a time."""
    left = memoryview(content)
    while left:
        left = left[os.write(fd, left) :]
