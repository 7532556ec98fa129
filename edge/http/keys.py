"""Cache keys: the normalised path of a request, and the fields of its query that name the object.

The origin is asked for the same target. Fields that name a viewer or a player are in neither, and HLS delivery
directives (RFC 8216bis §6.2.5) count only if they are valid and the object can be a playlist. The others stay as they
are, in their order, because the origin may distinguish them.

Stores, files on disk and purges use the text of a key:

| text | stands for |
| --- | --- |
| `/a.ts?n=1` | the object; if it has variants, the one that was received first |
| `/a.ts?#en,hi;digest` | a variant, for these languages and forwarded header fields |
| `/a.mp4?##number,size,validator` | a slice of one version of a large object, or of a variant |
"""

import re
import string
from enum import Enum
from functools import lru_cache
from typing import NamedTuple
from urllib.parse import parse_qsl, quote, unquote, urlencode, urljoin

from msgspec import Struct
from msgspec.structs import replace

from edge.config import TOKEN_FIELD
from edge.config.services import Service
from edge.config.spellings import plain_path
from edge.playlists import variables

TARGET_MAX_BYTES = 4096
SLICE_BYTES = 2 * 1024 * 1024
_PLAYLIST_SUFFIXES = frozenset({"m3u8", "mpd"})
MEDIA_SUFFIXES = frozenset(
    {"m4s", "mp4", "m4v", "m4a", "m4f", "cmfv", "cmfa", "cmft", "ts", "webm"}
    | {"aac", "ac3", "ac4", "ec3", "mp3", "vtt", "webvtt"}
)
_SLICE_MARK = "##"
_VIEWER_FIELDS = rf"CMCD|{TOKEN_FIELD}|edge-moved|edge-shard|_HLS_pathway|_HLS_throughput|_DASH_[^=&]*"
# A query field, from its name on, that does not name an object. nginx uses it as well.
IGNORED_FIELD = (
    rf"(?:(?:{_VIEWER_FIELDS})(?![^=&])"
    r"|_HLS_(?:msn|part)(?![^=&])(?!=\d{1,18}(?![^&]))"
    r"|_HLS_skip(?![^=&])(?!=(?:YES|v2)(?![^&])))[^&]*"
)
_is_ignored = re.compile(f"{IGNORED_FIELD}|{variables.FIELD}=", re.ASCII).match
_is_directive = re.compile(r"_HLS_(?:msn|part|skip)=").match
_WANTED_SEGMENT = re.compile(r"[?&]_HLS_msn=([0-9]{1,18})")
_UNRESERVED = frozenset(string.ascii_letters + string.digits + "-._~")
_ESCAPE = re.compile(r"%([0-9A-Fa-f]{2})?")
_NOT_IN_PATH = re.compile(r"[^\x21-\x7e]|[?#]")
_PLAIN_NAME = re.compile(r"[\w-][\w.-]*", re.ASCII)
_PLAIN_FOLDER = re.compile(r"(/(?:[\w@-][\w.@-]*/)*)[\w.-]*(?:\?|\Z)", re.ASCII)
_CONTROL = re.compile(r"[\x00-\x1f\x7f\\]")


class BadTargetError(ValueError):
    """The target of a request is invalid; `status` is that of the response."""

    def __init__(self, status: int, problem: str) -> None:
        super().__init__(problem)
        self.status = status


class Kind(Enum):
    """What a path names. It decides default lifetimes and which requests count for popularity."""

    PLAYLIST = "playlist"
    INIT = "init"
    SEGMENT = "segment"
    OTHER = "other"


MEDIA = (Kind.SEGMENT, Kind.INIT)


class Slice(NamedTuple):
    """One slice of a large object."""

    number: int
    size: int  # of the object, bytes
    validator: str  # of the object, so that slices of two versions are never mixed

    @property
    def range(self) -> tuple[int, int]:
        """Offsets of its first and last byte."""
        first = self.number * SLICE_BYTES
        return first, min(first + SLICE_BYTES, self.size) - 1


class CacheKey(Struct, frozen=True, eq=False, gc=False):
    """Names a stored response. `ServiceIndex` creates the key of an object."""

    service: Service
    path: str  # normal, inside the cluster
    target: str  # with the query
    kind: Kind
    text: str
    # Whether the origin may delay its response until the requested playlist exists (RFC 8216bis §6.2.5.2)
    is_blocking_reload: bool
    languages: str = ""  # of a variant
    slice: Slice | None = None

    def of_variant(self, languages: str, digest: str) -> CacheKey:
        """The key of a variant of the object; without languages and digest, that of the object."""
        variant = f"{languages};{digest}" if digest else languages
        text = f"{_with_query_mark(self.target)}#{variant}" if variant else self.target
        return replace(self, text=text, languages=languages)

    def of_slice(self, part: Slice) -> CacheKey:
        """The key of a slice of this object or variant, or of the one whose slice this is."""
        name = f"{part.number},{part.size},{quote(part.validator, safe='')}"
        whole = self.text.partition(_SLICE_MARK)[0]
        return replace(self, text=f"{_with_query_mark(whole)}{_SLICE_MARK}{name}", slice=part)


def _with_query_mark(target: str) -> str:
    return target if "?" in target else f"{target}?"


def path_of(text: str) -> str:
    """The path in the text of a key."""
    return text.partition("?")[0]


def target_of(text: str) -> str:
    """The path and query in the text of a key."""
    return text.partition("#")[0].removesuffix("?") if "#" in text else text


def digest_of(text: str) -> str:
    """The digest in the text of a variant's key; "" if it has none."""
    return text.partition("#")[2].partition(";")[2]


def is_slice(text: str) -> bool:
    """Whether a text is that of a slice's key."""
    return _SLICE_MARK in text


@lru_cache(maxsize=1024)  # this runs for every line of nginx's log, and several times for a miss
def kind_of(path: str) -> Kind:
    """The kind of an object, by its name. Some packagers call a playlist just `.m3u8`."""
    stem, dot, suffix = path_of(path).rpartition("/")[2].lower().rpartition(".")
    if stem and suffix in MEDIA_SUFFIXES:
        return Kind.INIT if stem.startswith("init") else Kind.SEGMENT
    return Kind.PLAYLIST if dot and suffix in _PLAYLIST_SUFFIXES else Kind.OTHER


def object_query(query: str) -> str:
    """A raw query without the fields that name a viewer or a player. This runs for every request."""
    if not query or (query.startswith("CMCD=") and "&" not in query):  # most requests end here
        return ""
    return "&".join([field for field in query.split("&") if not _is_ignored(field)])


def object_target(path: str, query: str) -> str:
    """A raw path with the fields of a raw query that name the object."""
    target = f"{path}?{query}" if (query := object_query(query)) else path
    return without_directives(target) if kind_of(path) in MEDIA else target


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
    if _PLAIN_NAME.fullmatch(uri) and (folder := _PLAIN_FOLDER.match(key)):  # faster than `urljoin`
        return folder[1] + uri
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


def has_one_spelling(target: str) -> bool:
    """Whether all players request a URI as it is listed. To add CMCD, those in browsers encode its query anew."""
    if not (query := target.partition("?")[2]):
        return True
    return query == urlencode(parse_qsl(query, keep_blank_values=True), safe="*").replace("~", "%7E")


def wanted_segment(key: str) -> int | None:
    """The number of the segment that a blocking reload waits for."""
    return int(found[1]) if (found := _WANTED_SEGMENT.search(key)) else None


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
    if ("/." in path or "%" in path) and not {".", ".."}.isdisjoint(plain_path(path).split("/")):
        raise BadTargetError(400, "the path must not have dot segments")
    return path


def _normal_escape(escape: re.Match[str]) -> str:
    if not escape[1]:
        raise BadTargetError(400, "% must be followed by two hexadecimal digits")
    character = chr(int(escape[1], 16))
    return character if character in _UNRESERVED else f"%{escape[1].upper()}"
