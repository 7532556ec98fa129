"""Reads the files that users name. Text is UTF-8; parsers get it without a byte order mark."""

import io
import pathlib
from collections.abc import Iterator
from contextlib import contextmanager

from edge.model import ConfigError

SAVE_AS_UTF8 = 'save it as UTF-8 (Excel: "CSV UTF-8"; PowerShell: Set-Content -Encoding utf8)'
FILE_MAX_BYTES = 32 * 1024 * 1024
SMALL_MAX_BYTES = 1024 * 1024  # of files with keys, tokens or header fields
LINE_MAX = 65_536  # characters


def read_bytes(path: str, field: str, bytes_max: int = SMALL_MAX_BYTES) -> bytes:
    """Read the file that the setting `field` names.

    Raises:
        ConfigError: it cannot be read, or is too large. Then the rest is not read.
    """
    with _opened(path, field) as file:
        content = file.read(bytes_max + 1)
    if len(content) > bytes_max:
        raise ConfigError(
            field, f"{path} has more than {bytes_max:,} bytes", "name the right file, or shorten it"
        )
    return content


def read_text(path: str, field: str, bytes_max: int = FILE_MAX_BYTES) -> str:
    """As `read_bytes`, for text."""
    try:
        return decode_text(read_bytes(path, field, bytes_max))
    except UnicodeDecodeError:
        raise _not_text(path, field) from None


def read_lines(path: str, field: str) -> Iterator[tuple[str, str]]:
    """As `read_text`, for a file of any size: each line after its place, only when it is asked for."""
    with _opened(path, field) as file, io.TextIOWrapper(file, "utf-8-sig") as text:
        for number, line in enumerate(iter(lambda: text.readline(LINE_MAX + 1), ""), 1):
            where = f"{path}, line {number}"
            if len(line) > LINE_MAX:
                raise ConfigError(
                    where, f"has more than {LINE_MAX:,} characters", "write one value on each line"
                )
            yield where, line


def decode_text(raw: bytes) -> str:
    """The text of a file, without a byte order mark, and with a line feed for each kind of line end.

    Raises:
        UnicodeDecodeError: it is not UTF-8.
    """
    return raw.decode("utf-8-sig").replace("\r\n", "\n").replace("\r", "\n")


@contextmanager
def _opened(path: str, field: str) -> Iterator[io.BufferedReader]:
    try:
        with pathlib.Path(path).open("rb") as file:
            yield file
    except OSError as error:
        raise ConfigError(field, f"{path} cannot be read: {error.strerror}", "name a readable file") from None
    except UnicodeDecodeError:
        raise _not_text(path, field) from None


def _not_text(path: str, field: str) -> ConfigError:
    return ConfigError(field, f"{path} cannot be read: it is not UTF-8 text", SAVE_AS_UTF8)
