"""Opens the folder of the disk tier at the start of the process: locks it, reads the journal, and starts a new one.

This blocks, and runs in a thread.
"""

import errno
import fcntl
import logging
import os
from dataclasses import dataclass
from pathlib import Path

from edge.cache.disk.files import Files
from edge.cache.disk.journal import Contents, Journal, Record, read_journal
from edge.cache.disk.layout import DamagedError
from edge.cache.disk.purge_recorder import first_number
from edge.cache.disk.writer import failure_reason
from edge.model import ConfigError

log = logging.getLogger(__name__)

FIELD = "cache.disk_path"
_SERIAL_STARTS_SHIFT = 40


@dataclass(frozen=True, slots=True)
class OpenedFolder:
    """A folder that this process has locked."""

    journal: Journal  # open for appending
    contents: Contents  # the purges in it
    serials: list[int]  # numbers of the files, in ascending order
    junk: int  # number of other files among them
    serial: int  # greater than the numbers of all files; new ones are numbered from the next one
    lock: int  # descriptor of the lock. The system releases it when the process ends, even after a crash.


def open_folder(root: Path, files: Files, wall: float, away_max_s: float) -> OpenedFolder | None:
    """Open or create the folder; None if the disk is too full for a journal.

    If no process has used it for `away_max_s`, its contents are dropped.

    Raises:
        ConfigError: the folder cannot be used, or another process uses it.
    """
    lock = -1
    try:
        root.mkdir(parents=True, exist_ok=True)
        lock = _lock(root)
        files.prepare()
        serials, junk = files.list_objects()
        contents = _read_contents(root, serials, wall, away_max_s)
        journal = _start_journal(root, files, contents, serials)
    except OSError as error:
        if lock >= 0:
            os.close(lock)
        if failure_reason(error) == "full":
            (root / "journal").unlink(missing_ok=True)  # so that the next start drops all files
            return None
        problem = f"{root} cannot be used: {error.strerror}"
        raise ConfigError(FIELD, problem, "name a folder that this process may write to") from None
    return OpenedFolder(journal, contents, serials, junk, contents.starts << _SERIAL_STARTS_SHIFT, lock)


def _lock(root: Path) -> int:
    fd = os.open(root / "lock", os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
    try:
        fcntl.flock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except OSError as error:
        os.close(fd)
        if error.errno != errno.EWOULDBLOCK:
            raise
        hint = "give each process a folder of its own"
        raise ConfigError(FIELD, f"{root} is used by another process", hint) from None
    return fd


def _read_contents(root: Path, serials: list[int], wall: float, away_max_s: float) -> Contents:
    """The purges for this start. If some may be missing, there is one purge that matches everything."""
    path = root / "journal"
    past = Contents(0, [])
    problem = ""
    try:
        if contents := read_journal(path):
            past = contents
            if wall - path.stat().st_mtime > away_max_s:
                problem = "no process has used it for so long that it may have missed purges"
        elif serials:
            problem = "the journal of purges is missing"
    except DamagedError as error:
        problem = f"purges may be missing: {error}"
    starts = max(past.starts, (serials[-1] >> _SERIAL_STARTS_SHIFT) if serials else 0) + 1
    if not problem:
        return Contents(starts, past.records)
    log.warning("dropping all objects in %s: %s", root, problem)
    return Contents(starts, [Record(first_number(starts), "prefix", "/", soft=False, at=wall, ident="")])


def _start_journal(root: Path, files: Files, contents: Contents, serials: list[int]) -> Journal:
    """Write the new journal. If the disk is full, remove the oldest files first, twice as many at each attempt."""
    journal = Journal(root / "journal")
    removed = 1
    while True:
        try:
            journal.begin(contents.starts, contents.records)
        except OSError as error:
            if failure_reason(error) != "full" or not serials:
                raise
            for serial in serials[:removed]:
                files.remove(serial)
            del serials[:removed]
            removed *= 2
        else:
            return journal
