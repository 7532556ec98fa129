"""Writes files with keys. Only their owner can read new ones."""

import base64
import contextlib
import os
import pathlib
import secrets
import tempfile

from edge.model import ConfigError
from edge.wire.keys import KEY_BYTES


def new_gossip_key() -> str:
    """A random key for the file of `gossip.keys_file`."""
    return base64.b64encode(secrets.token_bytes(KEY_BYTES)).decode()


def create_key_file(path: str, content: bytes, field: str) -> None:
    """Write a new file with mode 0600. It appears complete or not at all.

    Raises:
        ConfigError: the file exists or cannot be written. Names `field`.
    """
    file = pathlib.Path(path)
    part = file.with_name(f".{file.name}.{secrets.token_hex(4)}")
    try:
        with os.fdopen(os.open(part, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "wb") as out:
            out.write(content)
            out.flush()
            os.fsync(out.fileno())
        os.link(part, file)  # atomic, and fails if the file exists
    except OSError as error:
        raise ConfigError(field, f"{path} cannot be created: {error.strerror}", "name a new file") from None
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
    """Replace an operator's file atomically, and keep its permissions.

    Raises:
        OSError: the file cannot be written.
    """
    mode = path.stat().st_mode & 0o777
    number, name = tempfile.mkstemp(prefix=".keys-", dir=path.parent)
    try:
        with os.fdopen(number, "wb") as file:
            file.write(content)
            file.flush()
            os.fsync(file.fileno())
        pathlib.Path(name).chmod(mode)
        pathlib.Path(name).replace(path)
    except OSError:
        with contextlib.suppress(OSError):
            pathlib.Path(name).unlink()
        raise


def is_linked(path: pathlib.Path) -> bool:
    """Whether a file or its folder is a symbolic link, as in a mounted Secret. Nodes do not replace such a file."""
    return path.is_symlink() or path.parent.is_symlink()
