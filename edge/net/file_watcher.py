"""Reads files at start and again when they change.

Kubernetes replaces all files of a Secret at once; other tools write one after the other. Files that do not fit together
are therefore logged, counted, and read again at their next change. Until then the previous contents stay in use.
"""

import asyncio
import logging
import pathlib
from collections.abc import Callable, Sequence
from contextlib import suppress

from edge.model import ConfigError

log = logging.getLogger(__name__)

CHECK_EVERY_S = 2.0
Version = tuple[tuple[int, ...], ...]


class WatchedFiles:
    """Files that one call of `read` reads together."""

    def __init__(self, names: Sequence[str], read: Callable[[], None]) -> None:
        self.names = tuple(names)
        self.read = read
        self.error = ""  # why the present contents are not used
        self._paths = [pathlib.Path(name) for name in names]
        self._version = self._current_version()

    def __str__(self) -> str:
        return ", ".join(map(str, self._paths))

    @property
    def changed(self) -> bool:
        """Whether a file differs from its version at the last `accept`."""
        return self._current_version() != self._version

    def accept(self) -> None:
        """Take the files as they are now for read."""
        self._version = self._current_version()

    def _current_version(self) -> Version:
        return tuple(_version(path) for path in self._paths)


class FileWatcher:
    """Reads groups of files again when they change.

    With `retry`, it reads rejected files again at each check, because they name other files, which may be right by
    then.
    """

    def __init__(self, retry: bool = False) -> None:
        self._retry = retry
        self._groups: list[WatchedFiles] = []
        self.reloads = 0
        self.failures = 0  # changed files that could not be used

    @property
    def rejected(self) -> set[str]:
        """Names of the files whose present contents are not used because they, or files read with them, are wrong."""
        return {name for group in self._groups if group.error for name in group.names}

    def successor(self) -> FileWatcher:
        """A watcher without files, which goes on with the counts of this one."""
        watcher = FileWatcher(self._retry)
        watcher.reloads = self.reloads
        watcher.failures = self.failures
        return watcher

    def add(self, names: Sequence[str], read: Callable[[], None], *, must_exist: bool = True) -> WatchedFiles:
        """Read files now, and again whenever one of them changes.

        Empty names are left out, and `read` is not called if none remains. Without `must_exist`, files that cannot be
        used are no error, and are read again when they change.

        Raises:
            ConfigError: the files cannot be used.
        """
        group = WatchedFiles([name for name in names if name], read)
        if any(names):
            with suppress(*(() if must_exist else (ConfigError,))):
                read()
            self._groups.append(group)
        return group

    async def run(self) -> None:
        """Check for changes every `CHECK_EVERY_S`, in a thread, until cancelled."""
        while True:
            await asyncio.sleep(CHECK_EVERY_S)
            await asyncio.to_thread(self.reload_changed)

    def reload_changed(self) -> None:
        """Read the files that have changed."""
        for group in self._groups:
            if group.changed:
                self._reload(group)
            elif self._retry and group.error:
                self._reload(group, group.error)

    def reload_all(self) -> None:
        """Read all files."""
        for group in self._groups:
            self._reload(group)

    def _reload(self, group: WatchedFiles, known_error: str = "") -> None:
        """Read files. A known error is neither counted nor logged again."""
        group.accept()
        try:
            group.read()
        except ConfigError as error:
            group.error = str(error)
            if group.error != known_error:
                self.failures += 1
                log.warning("the previous contents of %s stay in use: %s", group, error)
        else:
            group.error = ""
            self.reloads += 1
            log.info("read the new contents of %s", group)


def _version(path: pathlib.Path) -> tuple[int, ...]:
    """What changes with the contents, or with who may read them.

    If `path` is a symbolic link, as in a mounted Secret, this is about its target.
    """
    try:
        status = path.stat()
    except OSError:
        return ()
    contents = (status.st_mtime_ns, status.st_ino, status.st_size)
    return (*contents, status.st_mode, status.st_uid, status.st_gid)
