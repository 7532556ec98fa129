"""The SQLite file with a node's records. Everything here blocks, and raises as `StateFile.read` does."""

import sqlite3
from collections.abc import Iterable
from pathlib import Path

from edge.node.sqlite_file import SqliteFile
from edge.report.records import BLOCK_S, Row

NAME = "report.db"
FORMAT = 1
KEPT_DAYS = 8
BLOCKS_MAX = KEPT_DAYS * 86_400 // BLOCK_S
USED_MAX_BYTES = 56 * 1024 * 1024  # SQLite's write-ahead log takes about 4 MiB more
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
_READ = """
SELECT block, id, CAST(notes AS BLOB), CAST(sums AS BLOB) FROM records WHERE block = ? AND cluster = ? ORDER BY rowid
"""
# By number and not by age, so that a wrong clock removes nothing. SQLite 3.40 would ignore an OFFSET here.
_REMOVE_OLD = """
DELETE FROM records WHERE block < (
    SELECT min(block) FROM (SELECT DISTINCT block FROM records ORDER BY block DESC LIMIT ?)
)
"""
_USED_BYTES = """
SELECT (page_count - freelist_count) * page_size FROM pragma_page_count, pragma_freelist_count, pragma_page_size
"""


class ReportFile(SqliteFile):
    """The file in a folder. Records of another cluster are not read."""

    def __init__(self, folder: Path, cluster: str) -> None:
        super().__init__(folder / NAME, _SCHEMA, FORMAT)
        self._cluster = cluster

    def blocks(self) -> list[int]:
        """The blocks that have records."""
        with self._errors():
            return [block for (block,) in self._connection().execute("SELECT DISTINCT block FROM records")]

    def read(self, block: int) -> list[Row]:
        """The records of a block, the oldest first."""
        with self._errors():
            return [Row(*row) for row in self._connection().execute(_READ, (block, self._cluster))]

    def write(self, rows: Iterable[Row]) -> None:
        """Add or replace records, each in a synced transaction, and remove the oldest beyond the bounds."""
        with self._errors():
            db = self._connection()
            for row in rows:
                db.execute("BEGIN")
                db.execute(_WRITE, (*row, self._cluster))
                db.execute(_REMOVE_OLD, (BLOCKS_MAX,))
                while db.execute(_USED_BYTES).fetchone()[0] > USED_MAX_BYTES:
                    if not db.execute(
                        "DELETE FROM records WHERE block = (SELECT min(block) FROM records)"
                    ).rowcount:
                        break
                db.execute("COMMIT")

    def _connection(self) -> sqlite3.Connection:
        return self._db or self._open()
