"""Reads nginx's access log, because the node does not see the requests that nginx answers from its cache.

Each line is a JSON array. A file that has become large is read to its end and truncated at once. Lines from
before the reader started are skipped.

The file has space reserved, because on a full volume the node would otherwise count no viewers.
"""

import ctypes
import os
from collections import deque
from pathlib import Path

import msgspec

TRUNCATE_BYTES = 4 * 1024 * 1024  # a file of at least this size is truncated
BACKLOG_MAX_BYTES = 64 * 1024 * 1024  # a longer backlog is skipped: it would delay current data too much
_RESERVED_BYTES = 6 * 1024 * 1024
_KEEP_SIZE = 1  # FALLOC_FL_KEEP_SIZE: the space is beyond the end of the file, where nginx appends
_LIBC = ctypes.CDLL(None)
_READ_BYTES = 256 * 1024  # about 1,000 lines, which take some milliseconds
_DECODE_ERRORS = (msgspec.MsgspecError, UnicodeDecodeError, RecursionError)
HITS = frozenset({"HIT", "STALE", "UPDATING"})
CACHE_STATUSES = (*sorted(HITS), "MISS", "EXPIRED", "BYPASS", "REVALIDATED")


class LogLine(msgspec.Struct, gc=False, array_like=True):
    """One request. The fields are in the order of `log_format` in nginx.conf.j2."""

    status: int
    size_bytes: int
    cache_status: str  # empty if nginx did not look in its cache; or `protocol.SHED`
    path: str  # inside the cluster, decoded
    address: str  # of the sender
    user_agent: str
    cmcd: str  # CMCD query argument, encoded
    cmcd_session: str  # CMCD headers
    cmcd_object: str = ""
    cmcd_request: str = ""
    cmcd_status: str = ""
    query: str = ""  # the fields that name the object
    service: str = ""  # its name, perhaps after an @; -: none of the services; empty: there are no services
    forwarded: str = ""  # the header in which proxies name the viewer
    entry: str = ""  # not empty at /v1/route/<path>
    token_id: str = ""
    # This, `method` and the three after that have values only for the operators' log.
    is_counted: bool | int = True
    ended_s: float = 0.0  # since 1970
    duration_s: float = 0.0
    method: str = ""
    sent_cache_status: str = ""  # the field of the response
    subscriber_id: str = ""
    for_node: str = ""  # not empty if another node has sent it
    byte_range: str = ""  # the Range field
    key_reference: str = ""  # see `TokenUse.record`


_line_decoder = msgspec.json.Decoder(LogLine)
_lines_decoder = msgspec.json.Decoder(list[LogLine])


class AccessLog:
    """Follows one log."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._fd = -1
        self._offset = 0
        self._has_reserve = False
        self._backlog = deque[bytes]()  # read from the file, but not returned yet
        self._incomplete_line = b""
        self._lines = 0
        self._malformed_lines = 0
        self._skipped_bytes = 0

    @property
    def has_backlog(self) -> bool:
        """Whether `read_chunk` has more lines for certain."""
        return bool(self._backlog)

    @property
    def is_full(self) -> bool:
        """Whether nginx loses lines, because the volume has no space for them."""
        has_reserve = self._has_reserve and self._offset < _RESERVED_BYTES
        return not has_reserve and os.fstatvfs(self._fd).f_bavail == 0

    def open(self) -> None:
        """Open the log, and skip what it contains.

        Raises:
            OSError: the file cannot be opened.
        """
        self._fd = os.open(self._path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
        self._skipped_bytes += os.fstat(self._fd).st_size
        self._truncate()

    def close(self) -> None:
        """Close the log."""
        if self._fd >= 0:
            os.close(self._fd)
            self._fd = -1

    def read_chunk(self) -> list[LogLine]:
        """Some of the new lines."""
        if not self._backlog:
            self._read_file()
        if not self._backlog:
            return []
        *encoded, self._incomplete_line = (self._incomplete_line + self._backlog.popleft()).split(b"\n")
        lines = self._decode(encoded)
        self._lines += len(lines)
        return lines

    def take_counts(self) -> tuple[int, int, int]:
        """The lines, the malformed lines and the skipped bytes since the last call."""
        counts = (self._lines, self._malformed_lines, self._skipped_bytes)
        self._lines = 0
        self._malformed_lines = 0
        self._skipped_bytes = 0
        return counts

    def _read_file(self) -> None:
        """Move all new lines to the backlog. Counting them first would give nginx the time to write more."""
        size = os.fstat(self._fd).st_size
        if size < self._offset:  # another process truncated the file
            self._offset = 0
            self._incomplete_line = b""
            self._has_reserve = False
        if size - self._offset > BACKLOG_MAX_BYTES:
            self._skipped_bytes += size - self._offset
            self._offset = size
            self._incomplete_line = b""
        end = self._offset + BACKLOG_MAX_BYTES
        while self._offset < end and (chunk := os.pread(self._fd, _READ_BYTES, self._offset)):
            self._offset += len(chunk)
            self._backlog.append(chunk)
        if self._offset >= TRUNCATE_BYTES:
            # What nginx writes between these two calls is lost, so nothing else may happen between them.
            self._skipped_bytes += max(0, os.fstat(self._fd).st_size - self._offset)
            self._truncate()
        elif not self._has_reserve:
            self._has_reserve = _reserve(self._fd)

    def _truncate(self) -> None:
        os.ftruncate(self._fd, 0)
        self._offset = 0
        self._has_reserve = _reserve(self._fd)

    def _decode(self, encoded: list[bytes]) -> list[LogLine]:
        """Decode all lines at once, which is faster; one by one if any is malformed."""
        try:
            return _lines_decoder.decode(b"[%b]" % b",".join(encoded))
        except _DECODE_ERRORS:
            pass
        lines = []
        for text in encoded:
            try:
                lines.append(_line_decoder.decode(text.decode(errors="replace")))
            except _DECODE_ERRORS:
                self._malformed_lines += 1
        return lines


def _reserve(fd: int) -> bool:
    """Reserve space for a file, without changing its size; False if the volume is full or cannot do that."""
    fallocate = getattr(_LIBC, "fallocate64", None) or getattr(_LIBC, "fallocate", None)
    return fallocate is not None and not fallocate(fd, _KEEP_SIZE, *map(ctypes.c_int64, (0, _RESERVED_BYTES)))
