"""Reads nginx's access log, because the node does not see the requests that nginx answers from its cache.

Each line is a JSON array. A file that has become large is read to its end and truncated at once. Lines from
before the reader started are skipped.
"""

import os
from collections import deque
from pathlib import Path

import msgspec

LOG_FORMAT = (  # with the variables of `edge.nginx.proxies`
    '[$status,$body_bytes_sent,"$upstream_cache_status","$edge_scope$uri",'
    '"{sender}","$http_user_agent","$arg_CMCD","$http_cmcd_session",'
    '"$http_cmcd_object","$http_cmcd_request","$http_cmcd_status","$edge_query","$edge_service","{forwarded}",'
    '"$edge_entry","$edge_token_id"{more}]'
)
# More fields for the operators' access log. Then nginx logs all requests, and says which of them count.
MORE_FORMAT = (
    ',{is_counted},$msec,$request_time,"$request_method","$sent_http_cache_status","$edge_subscriber_id",'
    '"$upstream_http_edge_for_node"'
)
TRUNCATE_BYTES = 4 * 1024 * 1024  # a file of at least this size is truncated
BACKLOG_MAX_BYTES = 64 * 1024 * 1024  # a longer backlog is skipped: it would delay current data too much
_READ_BYTES = 256 * 1024  # about 1,000 lines, which take some milliseconds
_DECODE_ERRORS = (msgspec.MsgspecError, UnicodeDecodeError, RecursionError)
HITS = frozenset({"HIT", "STALE", "UPDATING"})
CACHE_STATUSES = (*sorted(HITS), "MISS", "EXPIRED", "BYPASS", "REVALIDATED")
METRICS = ("nginx_log_lines", "nginx_log_junk", "nginx_log_skipped_bytes")


class LogLine(msgspec.Struct, gc=False, array_like=True):
    """One request. The fields are in the order of `LOG_FORMAT`."""

    status: int
    size_bytes: int
    cache_status: str  # empty if nginx did not look in its cache
    path: str  # inside the cluster, decoded
    address: str  # of the sender, until it is replaced by that of the viewer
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
    is_counted: bool = True  # this and the rest: `MORE_FORMAT`
    ended_s: float = 0.0  # since 1970
    duration_s: float = 0.0
    method: str = ""
    sent_cache_status: str = ""  # the field of the response
    subscriber_id: str = ""
    for_node: str = ""  # not empty if another node has sent it
    session: str = ""  # of CMCD; the reader sets it


_line_decoder = msgspec.json.Decoder(LogLine)
_lines_decoder = msgspec.json.Decoder(list[LogLine])


class AccessLog:
    """Follows one log.

    Args:
        path: of the log.
    """

    def __init__(self, path: Path) -> None:
        self._path = path
        self._fd = -1
        self._offset = 0
        self._backlog = deque[bytes]()  # read from the file, but not returned yet
        self._incomplete_line = b""
        self._lines = self._malformed_lines = self._skipped_bytes = 0

    @property
    def has_backlog(self) -> bool:
        """Whether `read_chunk` has more lines for certain."""
        return bool(self._backlog)

    def open(self) -> None:
        """Open the log, and skip what it contains.

        Raises:
            OSError: the file cannot be opened.
        """
        self._fd = os.open(self._path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
        self._skipped_bytes += os.fstat(self._fd).st_size
        os.ftruncate(self._fd, 0)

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

    def take_counts(self) -> dict[str, int]:
        """What was read and skipped since the last call, by the names of the metrics."""
        counts = (self._lines, self._malformed_lines, self._skipped_bytes)
        self._lines = self._malformed_lines = self._skipped_bytes = 0
        return dict(zip(METRICS, counts, strict=True))

    def _read_file(self) -> None:
        """Move all new lines to the backlog. Counting them first would give nginx the time to write more."""
        size = os.fstat(self._fd).st_size
        if size < self._offset:  # another process truncated the file
            self._offset, self._incomplete_line = 0, b""
        if size - self._offset > BACKLOG_MAX_BYTES:
            self._skipped_bytes += size - self._offset
            self._offset, self._incomplete_line = size, b""
        end = self._offset + BACKLOG_MAX_BYTES
        while self._offset < end and (chunk := os.pread(self._fd, _READ_BYTES, self._offset)):
            self._offset += len(chunk)
            self._backlog.append(chunk)
        if self._offset >= TRUNCATE_BYTES:
            # What nginx writes between these two calls is lost, so nothing else may happen between them.
            self._skipped_bytes += max(0, os.fstat(self._fd).st_size - self._offset)
            os.ftruncate(self._fd, 0)
            self._offset = 0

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
