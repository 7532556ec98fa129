"""Revocations for nginx and the workers: an empty file for each revoked id, so that nobody needs a reload or a copy.

A seal does not count if one of its ids has a file, so nginx asks a worker, which refuses the token for the same reason.
nginx also has stored answers about tokens whose ids it does not know. It leaves all of these unused for as long as one
from before the latest revocation may exist.
"""

import asyncio
import logging
import os
import time
from collections.abc import Callable
from contextlib import suppress
from itertools import islice
from pathlib import Path

from edge.net.tasks import wait_at_most
from edge.nginx.flags import FlagFiles
from edge.nginx.protocol import ANSWER_CACHED_S, REVOKED_FLAG, REVOKING_FLAG
from edge.nginx.shared_folder import SharedFolder
from edge.state.orders.revocations import Revocations

log = logging.getLogger(__name__)

_BYPASS_S = ANSWER_CACHED_S + 2.0
_RETRY_S = 1.0
_AT_ONCE = 1000
# Files of an earlier process stay for so long, because this one may yet have to fetch their revocations.
_ADOPT_AFTER_S = 30.0


class RevokedIds:
    """The revoked ids, for a worker."""

    def __init__(self, folder: SharedFolder) -> None:
        self._prefix = f"{folder.revoked}/"

    def __contains__(self, ident: object) -> bool:
        return bool(ident) and os.access(f"{self._prefix}{ident}", os.F_OK)


class RevokedFiles:
    """Keeps the files equal to the table.

    `flag_files` tell nginx whether to look for files, and whether to use stored answers.
    """

    def __init__(self, folder: SharedFolder, table: Revocations, flag_files: FlagFiles) -> None:
        self._folder = folder.revoked
        self._table = table
        self._flags = flag_files
        self._pending: dict[str, None] = {}  # ids whose files may be wrong; the table bounds them
        self._is_writing = False
        self._changed = asyncio.Event()
        self._callbacks: list[Callable[[], None]] = []
        self._bypass_until = float("-inf")
        self.errors = 0
        table.subscribe(self._on_change)

    @property
    def is_current(self) -> bool:
        """Whether all revocations so far have their files."""
        return not (self._pending or self._is_writing)

    def when_current(self, callback: Callable[[], None]) -> None:
        """Call `callback` once `is_current`."""
        if self.is_current:
            callback()
        else:
            self._callbacks.append(callback)

    async def run(self) -> None:
        """Write changes until cancelled."""
        adopt_at = time.monotonic() + _ADOPT_AFTER_S
        problem = ""
        earlier = await asyncio.to_thread(_list_files, self._folder)
        while True:
            self._changed.clear()
            try:
                if time.monotonic() >= adopt_at:
                    self._pending |= {ident: None for ident in earlier if ident not in self._table}
                    adopt_at = float("inf")
                    earlier = []
                await self._write()
                if adopt_at == float("inf"):
                    self._flags.set(REVOKED_FLAG, self._table.revoked > 0)
                    self._flags.set(REVOKING_FLAG, time.monotonic() < self._bypass_until)
                problem = ""
            except OSError as error:
                self.errors += 1
                if problem != (problem := str(error.strerror)):
                    log.error(
                        "nginx may serve revoked tokens: %s cannot be written: %s", self._folder, problem
                    )
                await asyncio.sleep(_RETRY_S)
                continue
            callbacks, self._callbacks = self._callbacks, []
            for callback in callbacks:
                callback()
            await wait_at_most(_RETRY_S, self._changed.wait())

    def _on_change(self, ident: str) -> None:
        self._pending[ident] = None
        self._changed.set()

    async def _write(self) -> None:
        while self._pending:
            wanted = {ident: ident in self._table for ident in islice(reversed(self._pending), _AT_ONCE)}
            if adds := any(wanted.values()):
                self._flags.set(REVOKED_FLAG, True)
                self._flags.set(REVOKING_FLAG, True)
            for ident in wanted:
                del self._pending[ident]
            self._is_writing = True
            try:
                await asyncio.to_thread(_write_files, self._folder, wanted)
            except OSError:
                self._pending |= dict.fromkeys(wanted)
                raise
            finally:
                self._is_writing = False
                if adds:
                    self._bypass_until = time.monotonic() + _BYPASS_S


def _list_files(folder: Path) -> list[str]:
    with suppress(OSError):
        return os.listdir(folder)  # noqa: PTH208  (six times faster)
    return []


def _write_files(folder: Path, wanted: dict[str, bool]) -> None:
    folder.mkdir(exist_ok=True)
    for ident, is_revoked in wanted.items():
        with suppress(FileExistsError if is_revoked else FileNotFoundError):
            if is_revoked:
                os.close(os.open(f"{folder}/{ident}", os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600))
            else:
                (folder / ident).unlink()
