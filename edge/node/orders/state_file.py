"""The SQLite file in which a node stores orders: durable events, purges and revocations (docs/compatibility.md).

Every value is JSON with a CRC-32, because SQLite checks only its own structure. The purges of one transaction share one
row, to save statements: after each statement the thread needs the GIL again, and waits for it while the node is busy.
Purges are numbered in the order of their arrival (their serial), and a row's key is the serial of its last purge.

Everything here blocks, and runs in a thread.
"""

import sqlite3
import zlib
from contextlib import closing, suppress
from pathlib import Path
from typing import NamedTuple

import msgspec

from edge.model import Address, Durable, EventKind, Head, PurgeRecord
from edge.node.sqlite_file import DamagedStateError, SqliteFile, UnusableStateError, format_of
from edge.state.orders.revocations import Id, Revocation

NAME = "state.db"
FORMAT = 1
_SCHEMA = f"""
BEGIN;
CREATE TABLE node (id INTEGER PRIMARY KEY CHECK (id = 1), json BLOB NOT NULL, crc INTEGER NOT NULL);
CREATE TABLE events (kind INTEGER, key TEXT, json BLOB NOT NULL, crc INTEGER NOT NULL, PRIMARY KEY (kind, key));
CREATE TABLE purges (last INTEGER PRIMARY KEY, json BLOB NOT NULL, crc INTEGER NOT NULL);
PRAGMA user_version = {FORMAT};
COMMIT;
"""
# Files from before there were revocations have the same format.
_REVOCATIONS = """
CREATE TABLE IF NOT EXISTS revocations (id INTEGER PRIMARY KEY, json BLOB NOT NULL, crc INTEGER NOT NULL)
"""

Row = tuple[PurgeRecord, float]  # with the time at which it was ordered at the latest


class StoredNode(msgspec.Struct, frozen=True):
    """The row of table `node`. `now` and `trimmed_at` count the seconds for which nodes have run with this file."""

    cluster: str
    caches: list[str]  # folders to which the purges were applied
    peers: list[Address]  # some other members
    heads: list[Head]
    applied: int  # serial of the last purge that is applied to the caches
    now: float
    trimmed_at: float | None  # see `edge.state.orders.purges.PurgeStreams`
    # The last hour in which the node was in its cluster with others, since 1970; 0: never; None: not noted.
    contact_s: int | None = None


class Contents(NamedTuple):
    """What the file holds."""

    summary: StoredNode
    events: list[Durable]
    purges: list[Row]
    last: int  # serial of the last one; the others precede it without a gap
    revocations: list[dict[str, Revocation]]  # by id; an id may be in several


class Changes(NamedTuple):
    """One transaction."""

    added: Contents
    removed_events: list[tuple[EventKind, str]]
    oldest: int  # purges with a lower serial may be removed
    replaces_all: bool  # whether all stored events and purges are deleted first
    replaces_revocations: bool  # whether all stored revocations are


class StateFile(SqliteFile):
    """The file in a folder. While it is open, no other process can use it."""

    def __init__(self, folder: Path) -> None:
        super().__init__(folder / NAME, _SCHEMA, FORMAT)

    def read(self) -> Contents | None:
        """Open the file, or create it. Return its contents, if it has any.

        Raises:
            DamagedStateError, UnusableStateError: as their names say.
            ConfigError: another process uses it.
        """
        with self._errors():
            return _read(self._open())

    def read_only(self) -> Contents | None:
        """Read a file that cannot be written, as far as possible. Its latest transactions may be missing."""
        uri = f"{self.path.absolute().as_uri()}?immutable=1"
        with suppress(DamagedStateError, UnusableStateError), self._errors():
            if self.path.is_file():
                with closing(sqlite3.connect(uri, uri=True)) as db:
                    return _read(db) if format_of(db) == FORMAT else None
        return None

    def write(self, changes: Changes) -> None:
        """Write changes in one transaction, and sync them to the disk. Raises as `read` does."""
        added = changes.added
        with self._errors():
            db = self._db or self._open()
            db.execute("BEGIN")
            if changes.replaces_all:
                db.execute("DELETE FROM events")
                db.execute("DELETE FROM purges")
            if changes.replaces_revocations:
                db.execute("DELETE FROM revocations")
            for revocations in added.revocations:
                db.execute("INSERT INTO revocations VALUES (NULL, ?, ?)", _encode(revocations))
            db.execute("REPLACE INTO node VALUES (1, ?, ?)", _encode(added.summary))
            if changes.removed_events:
                db.executemany("DELETE FROM events WHERE kind = ? AND key = ?", changes.removed_events)
            if added.events:
                rows = [(int(event.kind), event.key, *_encode(event)) for event in added.events]
                db.executemany("REPLACE INTO events VALUES (?, ?, ?, ?)", rows)
            if added.purges:
                db.execute("INSERT INTO purges VALUES (?, ?, ?)", (added.last, *_encode(added.purges)))
                db.execute("DELETE FROM purges WHERE last < ?", (changes.oldest,))
            db.execute("COMMIT")

    def _open(self) -> sqlite3.Connection:
        db = super()._open()
        db.execute(_REVOCATIONS)
        return db


def _read(db: sqlite3.Connection) -> Contents | None:
    """Check and read all tables; None if nothing was ever written. Raises `DamagedStateError`."""
    if db.execute("PRAGMA quick_check(1)").fetchone()[0] != "ok":
        raise DamagedStateError("its pages do not fit together")
    if (row := db.execute("SELECT json, crc FROM node").fetchone()) is None:
        return None
    events = [_decode(event_row, Durable) for event_row in db.execute("SELECT json, crc FROM events")]
    purges = list[Row]()
    last = 0
    for serial, data, crc in db.execute("SELECT last, json, crc FROM purges ORDER BY last"):
        batch = _decode((data, crc), list[Row])
        if purges and serial != last + len(batch):
            raise DamagedStateError(f"purges before number {serial} are missing")
        purges += batch
        last = serial
    # An older file that is opened read-only lacks this table.
    has_revocations = db.execute("SELECT 1 FROM sqlite_master WHERE name = 'revocations'").fetchone()
    stored = db.execute("SELECT json, crc FROM revocations") if has_revocations else ()
    revocations = [_decode(revocation_row, dict[Id, Revocation]) for revocation_row in stored]
    return Contents(_decode(row, StoredNode), events, purges, last, revocations)


def _encode(value: object) -> tuple[bytes, int]:
    data = msgspec.json.encode(value)
    return data, zlib.crc32(data)


def _decode[Value](row: tuple[object, ...], kind: type[Value]) -> Value:
    data, crc = row
    with suppress(msgspec.DecodeError):
        if isinstance(data, bytes) and zlib.crc32(data) == crc:
            return msgspec.json.decode(data, type=kind)
    raise DamagedStateError("a row has a wrong checksum")
