"""How lenient origins read a path. A guard must hold for each spelling that leads to the same object."""

import re
import unicodedata
from urllib.parse import unquote

_DECODINGS = 2  # a proxy in front of an origin may decode a path, and the origin again
_PARAMETERS = re.compile(";[^/]*")
_SLASHES = re.compile(r"[/\\]+")
_IS_PLAIN = re.compile(r"(?:/[\w~.-]*[\w~-])*/?", re.ASCII).fullmatch


def plain_path(path: str) -> str:
    """A raw path decoded, and without empty segments or the parts of names that some servers ignore."""
    if _IS_PLAIN(path):
        return path
    for _ in range(_DECODINGS):
        path = unquote(_PARAMETERS.sub("", path))
    path = unicodedata.normalize("NFKC", _PARAMETERS.sub("", path))
    return _SLASHES.sub("/", "/".join(map(_windows_name, _SLASHES.split(path))))


def fold(path: str) -> str:
    """As `plain_path`, in one case. Some letters outside ASCII have an upper case within it."""
    return plain_path(path).upper().lower()


def _windows_name(name: str) -> str:
    """Windows ignores a stream, as in `live::$INDEX_ALLOCATION`, and dots and spaces at the end."""
    name = name.partition(":")[0].rstrip(" ")
    return name if name in (".", "..") else name.rstrip(". ")
