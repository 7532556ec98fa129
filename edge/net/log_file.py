"""Appends lines to a file or to standard output, from a thread, so that a slow disk or reader never stops the caller.

Several processes may share a file: each locks it while it writes or rotates. A file that another program has renamed
is opened again.
"""

import fcntl
import logging
import math
import os
import select
import shutil
import stat
import threading
import time
from collections import deque
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from edge.model import ConfigError

log = logging.getLogger(__name__)

STDOUT = "-"
WRITTEN, SLOW, ERROR = RESULTS = ("written", "slow", "error")
WAITING_MAX = 32_768  # lines, of about 350 bytes
OLDER_FILES = 4  # are always kept: NAME.1, the newest, to NAME.4
OLDER_FILES_MAX = 1000
FREE_SHARE = 0.25  # of the volume; further files are deleted to leave this much
MATCH_S = 4 * 3600.0  # deleting lines that are younger causes a warning
_WARN_EVERY_S = 600.0
_WRITE_EVERY_S = 0.1
_CLOSE_S = 0.5


def check_path(path: str, field: str) -> None:
    """Make sure that a file can be written, without creating it.

    Raises:
        ConfigError: it cannot.
    """
    file = Path(path)
    if path == STDOUT or (not file.is_dir() and os.access(file if file.exists() else file.parent, os.W_OK)):
        return
    hint = (
        f"name a file in a folder that exists and that this user may write, or {STDOUT} for standard output"
    )
    raise ConfigError(field, f"{path} cannot be written", hint)


@dataclass(eq=False, repr=False)
class LogFile:
    """One log."""

    path: str  # of the file, or `STDOUT`
    max_bytes: int  # a file is rotated before it would become larger; 0: never
    counts: dict[str, int]  # gets the numbers of lines, by `RESULTS`
    keep_s: float = 0  # for how long more than `OLDER_FILES` are kept, while the volume has room

    def __post_init__(self) -> None:
        self._waiting = deque[bytes]()
        self._closing = threading.Event()
        # Python does not wait for a daemon at the end; a write may block for ever.
        self._thread = threading.Thread(target=self._run, name="edge-log", daemon=True)
        self._fd = -1
        self._problem = ""
        self._warn_at = -math.inf

    def start(self) -> None:
        """Begin to write."""
        self._thread.start()

    def add(self, line: bytes) -> None:
        """Append a line, with its end. It is dropped if too many wait."""
        if len(self._waiting) < WAITING_MAX:
            self._waiting.append(line)
        else:
            self.counts[SLOW] += 1

    def close(self) -> None:
        """Write the last lines. It blocks for at most half a second."""
        self._closing.set()
        if self._thread.is_alive():
            self._thread.join(_CLOSE_S)

    def _run(self) -> None:
        is_last = False
        while not is_last:
            is_last = self._closing.wait(_WRITE_EVERY_S)
            if lines := [self._waiting.popleft() for _ in range(len(self._waiting))]:
                self._write(lines)
        self._close_file()

    def _write(self, lines: list[bytes]) -> None:
        left = len(lines)
        problem = ""
        try:
            for written in self._write_stream(1, lines) if self.path == STDOUT else self._write_file(lines):
                self.counts[WRITTEN] += written
                left -= written
        except OSError as error:
            self.counts[ERROR] += left
            self._close_file()
            problem = str(error.strerror)
        if problem != self._problem:
            self._problem = problem
            text = (
                f"cannot be written, and its lines are dropped: {problem}" if problem else "is written again"
            )
            log.warning("the access log %s %s", self.path, text)

    def _write_stream(self, fd: int, lines: list[bytes]) -> Iterator[int]:
        """Write pieces that a pipe does not mix with those of other processes. Yield their numbers of lines."""
        piece = list[bytes]()
        size = 0
        for line in lines:
            if piece and size + len(line) > select.PIPE_BUF:
                _write_all(fd, b"".join(piece))
                yield len(piece)
                piece = []
                size = 0
            piece.append(line)
            size += len(line)
        _write_all(fd, b"".join(piece))
        yield len(piece)

    def _write_file(self, lines: list[bytes]) -> Iterator[int]:
        data = b"".join(lines)
        found = self._lock()
        if stat.S_ISREG(found.st_mode) and found.st_size and 0 < self.max_bytes < found.st_size + len(data):
            with suppress(FileNotFoundError):  # somebody moves the files away; the next lines try again
                self._rotate()
            found = self._lock()
        if not stat.S_ISREG(found.st_mode):
            yield from self._write_stream(self._fd, lines)
        else:
            try:
                _write_all(self._fd, data)
            except OSError:
                os.ftruncate(self._fd, found.st_size)  # leaves no half line
                raise
            yield len(lines)
        fcntl.flock(self._fd, fcntl.LOCK_UN)

    def _lock(self) -> os.stat_result:
        """Open and lock the file that has the name now."""
        while True:
            if self._fd < 0:
                self._fd = os.open(self.path, os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o640)
            fcntl.flock(self._fd, fcntl.LOCK_EX)
            found = os.fstat(self._fd)
            with suppress(FileNotFoundError):
                if os.path.samestat(found, Path(self.path).stat()):
                    return found
            self._close_file()

    def _rotate(self) -> None:
        """Delete the oldest files that are not kept, and give each other one the next number."""
        files = [Path(self.path)]
        while (older := Path(f"{self.path}.{len(files)}")).exists():
            files.append(older)
        while len(files) > OLDER_FILES and not self._is_kept(files[-1], len(files)):
            files.pop().unlink()
        for number, file in reversed(list(enumerate(files, 1))):
            file.replace(f"{self.path}.{number}")

    def _is_kept(self, oldest: Path, files: int) -> bool:
        age_s = time.time() - oldest.stat().st_mtime
        volume = shutil.disk_usage(oldest)
        has_room = files <= OLDER_FILES_MAX and volume.free - self.max_bytes >= FREE_SHARE * volume.total
        if has_room and age_s < self.keep_s:
            return True
        if age_s < MATCH_S and time.monotonic() >= self._warn_at:
            self._warn_at = time.monotonic() + _WARN_EVERY_S
            remedy = (
                "raise log.access_keep_s" if has_room else "give it more room, or raise log.access_max_bytes"
            )
            log.warning("the access log %s keeps only the last %.0f min; %s", self.path, age_s / 60, remedy)
        return False

    def _close_file(self) -> None:
        fd, self._fd = self._fd, -1
        if fd >= 0:
            with suppress(OSError):
                os.close(fd)


def _write_all(fd: int, data: bytes) -> None:
    rest = memoryview(data)
    while rest:
        try:
            rest = rest[os.write(fd, rest) :]
        except BlockingIOError:  # another program has made standard output non-blocking
            select.select((), (fd,), (), _WRITE_EVERY_S)
