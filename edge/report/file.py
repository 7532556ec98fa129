"""The SQLite file with a node's records. Everything here blocks, and raises as `StateFile.read` does."""

import sqlite3
from collections.abc import Iterable
from pathlib import Path

from edge.node.sqlite_file import DamagedStateError, SqliteFile
from edge.report.records import BLOCK_S, Row
from edge.report.salvage import find_rows

NAME = "report.db"
FORMAT = 1
KEPT_DAYS = 8
BLOCKS_MAX = KEPT_DAYS * 86_400 // BLOCK_S
USED_MAX_BYTES = 56 * 1024 * 1024  # SQLite's write-ahead log takes about 4 MiB more
_COMMIT_BYTES = 512 * 1024
_SCHEMA = f"""
BEGIN;
CREATE TABLE records (
    block INTEGER, id INTEGER, cluster TEXT, notes BLOB NOT NULL, sums BLOB NOT NULL, PRIMARY KEY (block, id)
);
PRAGMA user_version = {FORMAT};
COMMIT;
"""
_WRITE = """
INSERT INTO records (block, id, notes, sums, cluster) VALUES (?, ?, ?, ?, ?)
ON CONFLICT (block, id) DO UPDATE SET notes = excluded.notes, sums = excluded.sums
"""
_BLOCKS = "SELECT DISTINCT block FROM records WHERE typeof(block) = 'integer'"
_READ = """
SELECT id, CAST(notes AS BLOB), CAST(sums AS BLOB), cluster = ?3
FROM records WHERE block = ?1 AND cluster IN (?2, ?3) ORDER BY rowid
"""
# By number and not by age, so that a wrong clock removes nothing. SQLite 3.40 would ignore an OFFSET here.
_REMOVE_OLD = """
DELETE FROM records WHERE block < (
    SELECT min(block) FROM (SELECT DISTINCT block FROM records ORDER BY block DESC LIMIT ?)
)
"""
_REMOVE_ONE = """
DELETE FROM records WHERE rowid = coalesce(
    (SELECT rowid FROM records WHERE cluster = ? ORDER BY block), (SELECT rowid FROM records ORDER BY block)
)
"""
_USED_BYTES = """
SELECT (page_count - freelist_count) * page_size FROM pragma_page_count, pragma_freelist_count, pragma_page_size
"""


class ReportFile(SqliteFile):
    """The file in a folder. Records of another cluster are not read."""

    def __init__(self, folder: Path, cluster: str) -> None:
        super().__init__(folder / NAME, _SCHEMA, FORMAT)
        self._clusters = (cluster, f"copy of {cluster}")  # by `Row.is_copy`
        self._is_checked = False

    def blocks(self) -> list[int]:
        """The blocks that have records."""
        with self._errors():
            return [block for (block,) in self._connection().execute(_BLOCKS)]

    def read(self, block: int) -> list[Row]:
        """The records of a block, the oldest first."""
        with self._errors():
            rows = self._connection().execute(_READ, (block, *self._clusters))
            return [Row(block, ident, notes, sums, bool(is_copy)) for ident, notes, sums, is_copy in rows]

    def write(self, rows: Iterable[Row]) -> None:
        """Add or replace records, and sync them. Beyond the bounds, remove the oldest, and copies first."""
        with self._errors():
            db = self._connection()
            size_bytes = 0
            for row in rows:
                if not db.in_transaction:
                    db.execute("BEGIN")
                db.execute(_WRITE, (*row.key, row.notes, row.sums, self._clusters[row.is_copy]))
                size_bytes += row.size_bytes
                if size_bytes >= _COMMIT_BYTES:
                    self._commit(db)
                    size_bytes = 0
            if db.in_transaction:
                self._commit(db)

    def salvage(self) -> list[Row]:
        """Delete the damaged file, and return the records of it that are whole."""
        damaged = self.set_aside()
        with self._errors():
            data = damaged.read_bytes()
            damaged.unlink()
        return find_rows(data, self._clusters)

    def _commit(self, db: sqlite3.Connection) -> None:
        db.execute(_REMOVE_OLD, (BLOCKS_MAX,))
        while db.execute(_USED_BYTES).fetchone()[0] > USED_MAX_BYTES:
            if not db.execute(_REMOVE_ONE, self._clusters[1:]).rowcount:
                break
        db.execute("COMMIT")

    def _connection(self) -> sqlite3.Connection:
        db = self._db or self._open()
        # A damaged index hides records without an error.
        if not self._is_checked and db.execute("PRAGMA integrity_check(1)").fetchone() != ("ok",):
            raise DamagedStateError("SQLite's check fails")
        self._is_checked = True
        return db
