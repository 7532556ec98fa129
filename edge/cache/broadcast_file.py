"""Keeps what playlists have listed beside the stored objects, so that a new broadcast is noticed after a restart.

Each process that fills writes `broadcasts-NUMBER`, and reads the files of all, because their number may change.
Playlists with a query are left out: it may be a secret of one viewer.
"""

import asyncio
import logging
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import msgspec
from msgspec import Struct

from edge.cache.broadcasts import Broadcast, Broadcasts
from edge.decide.origins.timelines import Timeline

log = logging.getLogger(__name__)

FORMAT = 1
SAVE_EVERY_S = 10.0
_Name = tuple[str, str]  # of a playlist: its path, and the digest of its variant


class _Entry(Struct):
    """A `Broadcast`, with Unix times."""

    name: _Name
    timeline: dict[str, Any]
    origin: str
    advanced_at: float
    seen_at: float
    unseen_s: float
    has_stopped: bool
    uris: dict[str, str]


class _Content(Struct):
    format: int
    entries: list[_Entry]


@dataclass(eq=False, repr=False)
class BroadcastFile:
    """The file of one process."""

    path: Path
    broadcasts: Broadcasts  # what it keeps
    clock: Callable[[], float]  # that of the cache

    def __post_init__(self) -> None:
        self._saved = 0  # changes
        self._has_failed = False
        self._closed = asyncio.Event()
        self._task: asyncio.Task[None] | None = None

    async def open(self) -> None:
        """Read all files, and begin to save. Of each playlist, the latest version counts."""
        entries = await asyncio.to_thread(self._read_all)
        now = self.clock()
        offset_s = time.time() - now
        for entry, timeline in sorted(entries, key=lambda pair: pair[0].seen_at):
            advanced_at, seen_at = (min(now, at - offset_s) for at in (entry.advanced_at, entry.seen_at))
            broadcast = Broadcast(
                timeline, entry.origin, advanced_at, seen_at, entry.unseen_s, entry.has_stopped
            )
            broadcast.uris.update(entry.uris)
            self.broadcasts.plain.put(entry.name, broadcast)
        self._task = asyncio.create_task(self._run())

    async def close(self) -> None:
        """Save for the last time."""
        self._closed.set()
        if self._task:
            await self._task

    async def _run(self) -> None:
        while not self._closed.is_set():
            with suppress(TimeoutError):
                async with asyncio.timeout(SAVE_EVERY_S):
                    await self._closed.wait()
            await self._save()

    async def _save(self) -> None:
        if (changes := self.broadcasts.changes) == self._saved:
            return
        try:
            await asyncio.to_thread(
                self._write, list(self.broadcasts.plain.items()), time.time() - self.clock()
            )
        except OSError as error:
            if not self._has_failed:
                log.warning("%s cannot be written: %s", self.path, error.strerror)
            self._has_failed = True
        else:
            self._saved = changes
            self._has_failed = False

    def _write(self, broadcasts: list[tuple[_Name, Broadcast]], offset_s: float) -> None:
        entries = [
            _Entry(
                name=name,
                timeline=one.timeline._asdict(),
                origin=one.origin,
                advanced_at=one.advanced_at + offset_s,
                seen_at=one.seen_at + offset_s,
                unseen_s=one.unseen_s,
                has_stopped=one.has_stopped,
                uris=dict(one.uris),
            )
            for name, one in broadcasts
        ]
        new = self.path.with_suffix(".new")
        new.write_bytes(msgspec.msgpack.encode(_Content(FORMAT, entries)))
        new.replace(self.path)

    def _read_all(self) -> list[tuple[_Entry, Timeline]]:
        entries = list[tuple[_Entry, Timeline]]()
        for path in self.path.parent.glob("broadcasts-*[0-9]"):
            try:
                content = msgspec.msgpack.decode(path.read_bytes(), type=_Content)
                if content.format == FORMAT:
                    entries += [(entry, _timeline_of(entry)) for entry in content.entries]
            except (OSError, msgspec.DecodeError) as error:
                log.warning("%s is ignored: %s", path, error)
        return entries


def broadcast_path(folders: list[str], process: int) -> Path | None:
    """The file of a process, by the folders whose objects outlive it; None without any."""
    return Path(folders[0], f"broadcasts-{process}") if folders else None


def _timeline_of(entry: _Entry) -> Timeline:
    """The file names the fields, so that they can change."""
    values = [entry.timeline.get(name, default) for name, default in Timeline._field_defaults.items()]
    return msgspec.convert(values, Timeline)
