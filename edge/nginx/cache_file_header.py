"""Reads and changes the header of nginx's cache files.

A file begins with a binary part, a line `KEY: …` and the response headers as the node sent them; then comes the
body. Of the binary part only the version and the expiry times are used (`ngx_http_file_cache_header_t`, which has
version 5 since nginx 1.11.10).
"""

import os
import re
import struct
from typing import NamedTuple

VERSION = 5
READ_BYTES = 4096
HEADER_MAX_BYTES = 65_536  # nginx accepts no more response headers than fit into proxy_buffer_size
_KEY = b"\nKEY: "
_HEADERS_END = b"\r\n\r\n"
_FIELD = re.compile(rb"\r\n(edge-fill|surrogate-key):([^\r]*)", re.IGNORECASE)
_RESPONSE_ID = re.compile(r"([^-]+)-([0-9]+)-([0-9]+)")
_START = struct.Struct("=Qq")  # version, valid_sec
_VALID_SEC = struct.Struct("=q")  # time_t
_VALID_SEC_OFFSET = 8
# For so many seconds after `valid_sec`, nginx serves the file while it fetches a newer one.
_UPDATING_SEC_OFFSET = 16


class ResponseId(NamedTuple):
    """Identifies the response of a node from which nginx created a cache file. It is sent as `Edge-Fill`."""

    session: str  # of the process that sent the response
    serial: int  # number of the response in that process
    created_at: int  # when the origin created the object, seconds since 1970

    def __str__(self) -> str:
        return f"{self.session}-{self.serial}-{self.created_at}"


class CacheFileHeader(NamedTuple):
    """The header of a cache file."""

    key: bytes
    response_id: ResponseId | None  # None: not a response of this product
    tags: tuple[str, ...]
    body_bytes: int


def parse_response_id(text: str) -> ResponseId | None:
    """Parse an `Edge-Fill` header; None if it is malformed."""
    found = _RESPONSE_ID.fullmatch(text)
    return ResponseId(found[1], int(found[2]), int(found[3])) if found else None


def parse_header(start: bytes, size_bytes: int) -> CacheFileHeader | None:
    """Parse the first bytes of a cache file of `size_bytes`; None if they do not contain a complete header."""
    key_at = start.find(_KEY, _VALID_SEC_OFFSET)
    key_end = start.find(b"\n", key_at + len(_KEY))
    headers_end = start.find(_HEADERS_END, key_end)
    if key_at < 0 or key_end < 0 or headers_end < 0:
        return None
    fields = {
        name.lower(): value.decode("latin-1") for name, value in _FIELD.findall(start, key_end, headers_end)
    }
    response_id = parse_response_id(fields.get(b"edge-fill", "").strip())
    tags = tuple(fields.get(b"surrogate-key", "").split())
    body_bytes = size_bytes - headers_end - len(_HEADERS_END)
    return CacheFileHeader(start[key_at + len(_KEY) : key_end], response_id, tags, body_bytes)


def read_header(path: str) -> CacheFileHeader | None:
    """Read the header of a cache file; None if the file does not exist or is not a cache file.

    Raises:
        OSError: the file cannot be read.
    """
    try:
        fd = os.open(path, os.O_RDONLY | os.O_CLOEXEC)
    except FileNotFoundError:
        return None
    try:
        size_bytes = os.fstat(fd).st_size
        header = parse_header(os.pread(fd, READ_BYTES, 0), size_bytes)
        if header is None and size_bytes > READ_BYTES:
            header = parse_header(os.pread(fd, HEADER_MAX_BYTES, 0), size_bytes)
        return header
    finally:
        os.close(fd)


def mark_stale(path: str, now: float, while_updating: bool = True) -> bool:
    """Make a cache file stale in place: nginx reads the header for each request.

    The file need not exist. `now` is in seconds since 1970. Without `while_updating`, nginx serves the file only if it
    cannot get a newer one.

    Returns:
        False if the file has an unknown version, and was not changed.

    Raises:
        OSError: the file cannot be written.
    """
    try:
        fd = os.open(path, os.O_RDWR | os.O_CLOEXEC)
    except FileNotFoundError:
        return True
    try:
        start = os.pread(fd, _START.size, 0)
        if len(start) < _START.size:
            return False
        version, valid_sec = _START.unpack(start)
        if version != VERSION:
            return False
        if not while_updating:
            os.pwrite(fd, _VALID_SEC.pack(0), _UPDATING_SEC_OFFSET)
        os.pwrite(fd, _VALID_SEC.pack(min(valid_sec, int(now) - 1)), _VALID_SEC_OFFSET)
        return True
    finally:
        os.close(fd)
