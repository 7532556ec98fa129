"""Writes files so that nobody reads half of one. By default only their owner can read new ones, as keys need."""

import base64
import contextlib
import fcntl
import os
import pathlib
import secrets
import tempfile
from collections.abc import Iterator

from edge.model import ConfigError
from edge.wire.keys import KEY_BYTES


def new_gossip_key() -> str:
    """A random key for the file of `gossip.keys_file`."""
    return base64.b64encode(secrets.token_bytes(KEY_BYTES)).decode()


def create_key_file(path: str, content: bytes, field: str, mode: int = 0o600) -> None:
    """Write a new file. It appears complete or not at all.

    Raises:
        ConfigError: the file exists or cannot be written. Names `field`.
    """
    file = pathlib.Path(path)
    part = file.with_name(f".{file.name}.{secrets.token_hex(4)}")
    try:
        with os.fdopen(os.open(part, os.O_WRONLY | os.O_CREAT | os.O_EXCL, mode), "wb") as out:
            out.write(content)
            out.flush()
            os.fsync(out.fileno())
        os.link(part, file)  # atomic, and fails if the file exists
    except OSError as error:
        hint = (
            "name a new file"
            if isinstance(error, FileExistsError)
            else "check its folder's permissions and free space"
        )
        raise ConfigError(field, f"{path} cannot be created: {error.strerror}", hint) from None
    finally:
        with contextlib.suppress(OSError):
            part.unlink()


def replace_file(path: pathlib.Path, content: bytes) -> None:
    """Write a file that only this user may read. A reader never sees half of it.

    Raises:
        OSError: the folder is not writable.
    """
    new = path.with_suffix(".new")
    with open(new, "wb", opener=lambda path, flags: os.open(path, flags, 0o600)) as file:
        file.write(content)
    new.replace(path)


def rewrite_file(path: pathlib.Path, content: bytes) -> None:
    """Replace an operator's file atomically, and keep its permissions and, if possible, its owner.

    Raises:
        OSError: the file cannot be written.
    """
    before = path.stat()
    number, name = tempfile.mkstemp(prefix=f".{path.name}-", dir=path.parent)
    try:
        with os.fdopen(number, "wb") as file:
            file.write(content)
            file.flush()
            with contextlib.suppress(OSError):
                os.fchown(number, before.st_uid, before.st_gid)
            os.fchmod(number, before.st_mode & 0o777)
            os.fsync(number)
        pathlib.Path(name).replace(path)
    finally:
        with contextlib.suppress(OSError):
            pathlib.Path(name).unlink()


def write_output(path: str, text: str, field: str) -> None:
    """Write the result of a command. After a failure, a plain file has its former content.

    Raises:
        ConfigError: it cannot be written. Names `field`.
    """
    file = pathlib.Path(path)
    try:
        with file.open("ab"):
            is_plain = file.is_file() and not (file.is_symlink() or os.path.ismount(file))
            if is_plain and os.access(file.parent, os.W_OK):
                rewrite_file(file, text.encode())
            else:  # such as /dev/stdout
                file.write_text(text, "utf-8")
    except OSError as error:
        hint = "use sudo, or choose a file in a writable folder"
        raise ConfigError(field, f"{path} cannot be written: {error.strerror}", hint) from None


@contextlib.contextmanager
def lock_folder(folder: pathlib.Path, field: str) -> Iterator[None]:
    """Keep other commands from writing into a folder.

    Raises:
        ConfigError: another one does. Names `field`.
        OSError: the folder cannot be opened.
    """
    number = os.open(folder, os.O_RDONLY)
    try:
        try:
            fcntl.flock(number, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            raise ConfigError(
                field, f"another command writes into {folder}", "run this again after it"
            ) from None
        yield
    finally:
        os.close(number)


def is_linked(path: pathlib.Path) -> bool:
    """Whether a file or its folder is a symbolic link, as in a mounted Secret. Nodes do not replace such a file."""
    return path.is_symlink() or path.parent.is_symlink()
