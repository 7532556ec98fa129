"""What the SQLite files in a node's state folder have in common. Everything here blocks, and runs in a thread."""

import sqlite3
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from edge.model import ConfigError

# SQLITE_ERROR means that a table is missing.
_DAMAGED = (
    sqlite3.SQLITE_CORRUPT,
    sqlite3.SQLITE_NOTADB,
    sqlite3.SQLITE_ERROR,
)
_FORMATS = range(10_000)  # no version will write another number


class DamagedStateError(Exception):
    """The file is not as a node has written it."""


class UnusableStateError(Exception):
    """The file cannot be read or written now. The text gives the reason."""


class SqliteFile:
    """A file that no other process can use while it is open.

    Args:
        path: of the file.
        schema: the script that fills a new file.
        file_format: the `user_version` that this script sets. A file with a higher one is left alone.
    """

    def __init__(self, path: Path, schema: str, file_format: int) -> None:
        self.path = path
        self._schema = schema
        self._format = file_format
        self._db: sqlite3.Connection | None = None

    def set_aside(self) -> Path:
        """Rename the file, so that a new one can be created. Return its new name.

        Raises:
            UnusableStateError: the folder cannot be written.
        """
        self.close()
        with self._errors():
            self.path.with_name(f"{self.path.name}-wal").unlink(missing_ok=True)
            return self.path.replace(self.path.with_name(f"{self.path.name}.unused"))

    def close(self) -> None:
        """Close the file, if it is open."""
        db, self._db = self._db, None
        if db:
            with suppress(sqlite3.Error):
                db.close()

    def _open(self) -> sqlite3.Connection:
        self.path.parent.mkdir(parents=True, exist_ok=True)
        if not self.path.exists():
            self.path.touch(mode=0o600)
        db = self._db = sqlite3.connect(self.path, timeout=0, isolation_level=None, check_same_thread=False)
        # In this mode SQLite needs no shared memory, which network disks lack.
        db.execute("PRAGMA locking_mode = EXCLUSIVE")
        if (found := format_of(db)) not in _FORMATS:
            raise DamagedStateError("its header is malformed")
        if found > self._format:
            raise UnusableStateError(f"it has format {found}, which needs a newer version")
        db.execute("PRAGMA journal_mode = WAL")
        db.execute("PRAGMA synchronous = FULL")
        db.executescript("BEGIN IMMEDIATE; COMMIT;" if found else self._schema)  # fails if it is read-only
        return db

    @contextmanager
    def _errors(self) -> Iterator[None]:
        """Close the file after an error, and tell the kinds of errors apart."""
        try:
            try:
                yield
            except BaseException:
                self.close()
                raise
        except sqlite3.Error as error:
            code = getattr(error, "sqlite_errorcode", sqlite3.SQLITE_CORRUPT) & 0xFF
            if code == sqlite3.SQLITE_BUSY:
                problem = f"{self.path} is used by another process"
                raise ConfigError("node.state_path", problem, "give each node a folder of its own") from None
            raise (DamagedStateError if code in _DAMAGED else UnusableStateError)(str(error)) from None
        except OSError as error:
            raise UnusableStateError(error.strerror) from None
        except UnicodeDecodeError:  # in SQLite's message about a damaged schema
            raise DamagedStateError("its schema is malformed") from None


def format_of(db: sqlite3.Connection) -> int:
    """The number of a file's format; 0 if the file is new."""
    return int(db.execute("PRAGMA user_version").fetchone()[0])
