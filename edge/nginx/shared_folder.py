"""The folder that nginx and this process share, and how this process takes it over at start.

The functions block: call them in a thread.
"""

import fcntl
import os
import socket
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

from edge.model import ConfigError

FIELD = "nginx.folder"
# Purges in the event log last a day, so a cache that was unused for longer is emptied.
OFFLINE_MAX_S = 82_800.0
_ALIVE = "alive"


class SharedFolder(NamedTuple):
    """The paths in the shared folder."""

    root: Path

    @property
    def cache(self) -> Path:
        """The folder of nginx's cache. nginx deletes files there that it does not know."""
        return self.root / "cache"

    def access_log_of(self, worker: int) -> Path:
        """The log that nginx writes and a worker process reads."""
        return self.root / (f"access-{worker}.log" if worker else "access.log")

    def worker_socket(self, worker: int) -> str:
        """The name of the socket at which a worker process answers nginx."""
        return f"worker-{worker}.sock"

    @property
    def error_socket(self) -> str:
        """The name of the socket at which the main process gets nginx's errors."""
        return "errors.sock"

    @property
    def elsewhere(self) -> Path:
        """The part of nginx's configuration that `nginx.sh` writes while the node is silent."""
        return self.root / "elsewhere.conf"

    @property
    def large(self) -> Path:
        """The folder with an empty file for each large object."""
        return self.root / "large"

    @property
    def allowed(self) -> Path:
        """The folder with an empty file for each address that may watch a restricted service."""
        return self.root / "allowed"

    @property
    def revoked(self) -> Path:
        """The folder with an empty file for each revoked id."""
        return self.root / "revoked"

    @property
    def lock(self) -> Path:
        """The file that the main process locks."""
        return self.root / "lock"

    @property
    def pid(self) -> Path:
        """The file with the process id of nginx."""
        return self.root / "nginx.pid"

    @property
    def processor(self) -> Path:
        """The file in which `nginx.sh` says how busy nginx is."""
        return self.root / "processor"

    @property
    def flags(self) -> Path:
        """The folder of files whose existence nginx checks for each request."""
        return self.root / "flags"

    @property
    def services(self) -> Path:
        """The part of nginx's configuration that selects services."""
        return self.root / "services.conf"

    @property
    def secrets(self) -> Path:
        """The part of nginx's configuration with the secrets of seals."""
        return self.root / "secrets.conf"

    @property
    def certificates(self) -> Path:
        """The folder with copies of the services' certificates and keys."""
        return self.root / "certificates"

    @property
    def certificates_conf(self) -> Path:
        """The part of nginx's configuration that makes it use them."""
        return self.root / "certificates.conf"

    def ticket_key(self, name: str) -> Path:
        """The file with a key for TLS session tickets."""
        return self.root / f"ticket-{name}.key"

    @property
    def tickets_conf(self) -> Path:
        """The part of nginx's configuration that names these files."""
        return self.root / "tickets.conf"

    @property
    def response_headers(self) -> Path:
        """The file that says with which `response_headers` nginx has stored objects."""
        return self.root / "response-headers.json"

    def cache_file(self, name: str) -> str:
        """The path of a cache file (levels=1:2). A `Path` costs more than reading its header."""
        return f"{self.root}/cache/{name[-1]}/{name[-3:-1]}/{name}"


class OpenedSharedFolder(NamedTuple):
    """The result of `open_folder`."""

    lock_fd: int  # the kernel releases the lock when the process ends, however it ends
    has_files: bool  # in nginx's cache
    missed_purges: str  # why the cache may have missed purges; empty if it has not


def open_folder(folder: SharedFolder) -> OpenedSharedFolder:
    """Create the folder if it does not exist, and lock it for this process.

    Raises:
        ConfigError: the folder is not writable, or another process uses it.
    """
    try:
        folder.flags.mkdir(parents=True, exist_ok=True)
        lock_fd = os.open(folder.lock, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
        folder.access_log_of(0).touch(mode=0o600)
    except OSError as error:
        hint = "choose a folder that this user may write"
        raise ConfigError(FIELD, f"{folder.root} cannot be used: {error.strerror}", hint) from None
    try:
        fcntl.flock(lock_fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except OSError:
        os.close(lock_fd)
        hint = "give each node its own folder"
        raise ConfigError(FIELD, f"{folder.root} is used by another process", hint) from None
    has_files = folder.cache.is_dir() and any(folder.cache.iterdir())
    return OpenedSharedFolder(lock_fd, has_files, _missed_purges(folder) if has_files else "")


def bind_socket(folder: SharedFolder, name: str, kind: socket.SocketKind) -> socket.socket:
    """Create a socket in the folder that only this user may use.

    Raises:
        OSError: the folder cannot have it.
    """
    path = folder.root / name
    path.unlink(missing_ok=True)
    bound = socket.socket(socket.AF_UNIX, kind)
    try:
        with short_path(folder, name) as short:
            bound.bind(short)
        path.chmod(0o600)
    except OSError:
        bound.close()
        raise
    return bound


@contextmanager
def short_path(folder: SharedFolder, name: str) -> Iterator[str]:
    """A path for a socket in the folder. It may have at most 107 bytes."""
    parent = os.open(folder.root, os.O_PATH)
    try:
        yield f"/proc/self/fd/{parent}/{name}"
    finally:
        os.close(parent)


def touch_alive_file(folder: SharedFolder) -> None:
    """Record that a node that knows of all purges is running now.

    Raises:
        OSError: the folder is not writable.
    """
    path = folder.root / _ALIVE
    path.touch(mode=0o600)
    os.utime(path)


def _missed_purges(folder: SharedFolder) -> str:
    try:
        offline_s = time.time() - (folder.root / _ALIVE).stat().st_mtime
    except FileNotFoundError:
        return "it is not known when a node last used it"
    return f"no node used it for {offline_s / 3600:.0f} h" if offline_s > OFFLINE_MAX_S else ""
