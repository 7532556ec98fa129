"""Cache keys: the normalised path of a request, and the fields of its query that name the object.

The origin is asked for the same target. Fields that name a viewer or a player are in neither, and HLS delivery
directives (RFC 8216bis §6.2.5) count only if they are valid and the object can be a playlist. The others stay as they
are, in their order, because the origin may distinguish them.
"""

import re
import string
from urllib.parse import quote, unquote, urljoin

from edge.cache.lifetime import Kind, kind_of
from edge.config import PACKAGE

TARGET_MAX_BYTES = 4096
_VIEWER_FIELDS = rf"CMCD|{PACKAGE}|edge-moved|edge-shard|_HLS_pathway|_HLS_throughput|_DASH_[^=&]*"
# A query field, from its name on, that does not name an object. nginx uses it as well.
IGNORED_FIELD = (
    rf"(?:(?:{_VIEWER_FIELDS})(?![^=&])"
    r"|_HLS_(?:msn|part)(?![^=&])(?!=\d{1,18}(?![^&]))"
    r"|_HLS_skip(?![^=&])(?!=(?:YES|v2)(?![^&])))[^&]*"
)
_is_ignored = re.compile(IGNORED_FIELD, re.ASCII).match
_is_directive = re.compile(r"_HLS_(?:msn|part|skip)=").match
_MEDIA = frozenset({Kind.SEGMENT, Kind.INIT})
_UNRESERVED = frozenset(string.ascii_letters + string.digits + "-._~")
_ESCAPE = re.compile(r"%([0-9A-Fa-f]{2})?")
_NOT_IN_PATH = re.compile(r"[^\x21-\x7e]|[?#]")
_CONTROL = re.compile(r"[\x00-\x1f\x7f\\]")


class BadTargetError(ValueError):
    """The target of a request is invalid; `status` is that of the response."""

    def __init__(self, status: int, problem: str) -> None:
        super().__init__(problem)
        self.status = status


def object_target(path: str, query: str) -> str:
    """A raw path with the fields of a raw query that name the object. This runs for every request."""
    if not query or (query.startswith("CMCD=") and "&" not in query):  # most requests end here
        return path
    fields = [field for field in query.split("&") if not _is_ignored(field)]
    if "_HLS_" in query and kind_of(path) in _MEDIA:
        fields = [field for field in fields if not _is_directive(field)]
    query = "&".join(fields)
    return f"{path}?{query}" if query else path


def normal_target(target: str) -> str:
    """The cache key of a raw path and query.

    Raises:
        BadTargetError: the path is invalid, or the key is longer than `TARGET_MAX_BYTES`.
    """
    path, _, query = target.partition("?")
    key = object_target(normal_path(path), query)
    if not (key.isascii() and key.isprintable() and " " not in key and "#" not in key):
        key = quote(key, safe=string.punctuation.replace("#", ""), errors="replace")
    if len(key) > TARGET_MAX_BYTES:
        raise BadTargetError(414, f"the target is longer than {TARGET_MAX_BYTES} bytes")
    return key


def linked_target(key: str, uri: str) -> str:
    """The target that a URI in the playlist of `key` leads to; with scheme and host if it names these."""
    if uri.startswith("//"):  # a host; the result could be mistaken for a path
        return f"http:{uri}"
    try:
        path, _, query = urljoin(key, uri).partition("#")[0].partition("?")
    except ValueError:  # e.g. a bracket that is not closed
        return uri
    return object_target(path, query)


def without_directives(key: str) -> str:
    """A cache key without delivery directives, which is the same for all versions of a playlist."""
    if "_HLS_" not in key:
        return key
    path, _, query = key.partition("?")
    query = "&".join(field for field in query.split("&") if not _is_directive(field))
    return f"{path}?{query}" if query else path


def normal_path(path: str) -> str:
    """A raw path in the normal form of RFC 3986 §6.2.2: percent-encoded only where needed, with upper-case digits.

    Raises:
        BadTargetError: it is relative, malformed or too long, or has dot segments or control characters,
            percent-encoded or not.
    """
    if len(path) > TARGET_MAX_BYTES:
        raise BadTargetError(414, f"the path is longer than {TARGET_MAX_BYTES} bytes")
    if not path.startswith("/"):
        raise BadTargetError(400, "a path starts with a slash")
    if _NOT_IN_PATH.search(path):
        raise BadTargetError(400, "the path must be printable ASCII; percent-encode other characters")
    plain = path
    if "%" in path:
        path = _ESCAPE.sub(_normal_escape, path)
        plain = unquote(path, errors="replace")
    if _CONTROL.search(plain):
        raise BadTargetError(400, "the path must not have control characters or backslashes")
    if not {".", ".."}.isdisjoint(segment.partition(";")[0] for segment in plain.split("/")):
        raise BadTargetError(400, "the path must not have dot segments")
    return path


def _normal_escape(escape: re.Match[str]) -> str:
    if not escape[1]:
        raise BadTargetError(400, "% must be followed by two hexadecimal digits")
    character = chr(int(escape[1], 16))
    return character if character in _UNRESERVED else f"%{escape[1].upper()}"
