"""Reads the text files that users write. All of them are UTF-8; parsers get text without a byte order mark."""

import pathlib

from edge.model import ConfigError

SAVE_AS_UTF8 = 'save it as UTF-8 (Excel: "CSV UTF-8"; PowerShell: Set-Content -Encoding utf8)'


def read_text(path: str, field: str) -> str:
    """Read the text file that the setting `field` names.

    Raises:
        ConfigError: it cannot be read.
    """
    try:
        return decode_text(pathlib.Path(path).read_bytes())
    except OSError as error:
        problem = f"{path} cannot be read: {error.strerror}"
        raise ConfigError(field, problem, "name a readable text file") from None
    except UnicodeDecodeError:
        raise ConfigError(field, f"{path} cannot be read: it is not UTF-8 text", SAVE_AS_UTF8) from None


def decode_text(raw: bytes) -> str:
    """The text of a file, without a byte order mark, and with a line feed for each kind of line end.

    Raises:
        UnicodeDecodeError: it is not UTF-8.
    """
    return raw.decode("utf-8-sig").replace("\r\n", "\n").replace("\r", "\n")
