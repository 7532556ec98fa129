"""Reads nginx's access log, because this process does not see the requests that nginx answers from its cache.

Each line is a JSON array. A file that has become large is read to its end and truncated at once. Lines from
before this process started are skipped.
"""

import asyncio
import os
from collections import Counter, defaultdict, deque
from collections.abc import Callable
from pathlib import Path

import msgspec

from edge.http.cmcd import session_id
from edge.http.keys import Kind, kind_of
from edge.http.request import client_name
from edge.nginx.keys import encode_path
from edge.state.traffic import Batch

LOG_FORMAT = (  # with the variables of `edge.nginx.proxies`
    '[$status,$body_bytes_sent,"$upstream_cache_status","$edge_scope$uri",'
    '"{sender}","$http_user_agent","$arg_CMCD","$http_cmcd_session",'
    '"$http_cmcd_object","$http_cmcd_request","$http_cmcd_status","$edge_query","$edge_service","{forwarded}"]'
)
POLL_INTERVAL_S = 0.1
TRUNCATE_BYTES = 4 * 1024 * 1024  # a file of at least this size is truncated
BACKLOG_MAX_BYTES = 64 * 1024 * 1024  # a longer backlog is skipped: it would delay current data too much
_READ_BYTES = 256 * 1024  # about 1,000 lines, which take some milliseconds
_MEDIA_SENT = frozenset({200, 206})
_NOT_SERVED = frozenset({302, 503})  # redirected or refused: not a viewer of this node
_DECODE_ERRORS = (msgspec.MsgspecError, UnicodeDecodeError, RecursionError)
_CACHE_STATUSES = ("HIT", "STALE", "UPDATING", "MISS", "EXPIRED", "BYPASS", "REVALIDATED")

_HITS = frozenset({"HIT", "STALE", "UPDATING"})

OnCmcd = Callable[[str, tuple[str, ...], str], None]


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


_line_decoder = msgspec.json.Decoder(LogLine)
_lines_decoder = msgspec.json.Decoder(list[LogLine])


class AccessLogReader:
    """Follows the access log.

    Args:
        path: of the log.
        own_user_agent: of requests that this process sends to nginx; they are not counted.
        on_requests: called with the viewers' requests since the last call.
        on_cmcd: called for each request with CMCD data: query argument, headers (Object, Request, Session, Status) and
            the viewer's address.
        on_hits: called with the name of a service and the number and bytes of its hits since the last call.
        viewer_address: finds it from that of the sender and the header of proxies.
    """

    def __init__(
        self,
        path: Path,
        own_user_agent: str,
        on_requests: Callable[[Batch], None],
        on_cmcd: OnCmcd,
        on_hits: Callable[[str, int, int], None],
        *,
        viewer_address: Callable[[str, str], str] = lambda sender, _: sender,
    ) -> None:
        self._path = path
        self._own_user_agent = own_user_agent
        self._on_requests = on_requests
        self._on_cmcd = on_cmcd
        self._on_hits = on_hits
        self._viewer_address = viewer_address
        self._fd = -1
        self._offset = 0
        self._backlog = deque[bytes]()  # read from the file, but not counted yet
        self._incomplete_line = b""
        self.lines = 0
        self.malformed_lines = 0
        self.skipped_bytes = 0
        self.cache_statuses = dict.fromkeys(_CACHE_STATUSES, 0)  # number of lines

    def open(self) -> None:
        """Open the log, and skip what it contains.

        Raises:
            OSError: the file cannot be opened.
        """
        self._fd = os.open(self._path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
        self.skipped_bytes += os.fstat(self._fd).st_size
        os.ftruncate(self._fd, 0)

    def close(self) -> None:
        """Close the log."""
        if self._fd >= 0:
            os.close(self._fd)
            self._fd = -1

    async def run(self) -> None:
        """Read new lines until cancelled."""
        while True:
            has_more = self.read_chunk()
            await asyncio.sleep(0 if has_more else POLL_INTERVAL_S)

    def read_chunk(self) -> bool:
        """Read and count some lines. Return whether there may be more."""
        if not self._backlog:
            self._read_file()
        if self._backlog:
            *lines, self._incomplete_line = (self._incomplete_line + self._backlog.popleft()).split(b"\n")
            self._count(lines)
        return bool(self._backlog)

    def _read_file(self) -> None:
        """Move all new lines to the backlog. Counting them first would give nginx the time to write more."""
        size = os.fstat(self._fd).st_size
        if size < self._offset:  # another process truncated the file
            self._offset, self._incomplete_line = 0, b""
        if size - self._offset > BACKLOG_MAX_BYTES:
            self.skipped_bytes += size - self._offset
            self._offset, self._incomplete_line = size, b""
        end = self._offset + BACKLOG_MAX_BYTES
        while self._offset < end and (chunk := os.pread(self._fd, _READ_BYTES, self._offset)):
            self._offset += len(chunk)
            self._backlog.append(chunk)
        if self._offset >= TRUNCATE_BYTES:
            # What nginx writes between these two calls is lost, so nothing else may happen between them.
            self.skipped_bytes += max(0, os.fstat(self._fd).st_size - self._offset)
            os.ftruncate(self._fd, 0)
            self._offset = 0

    def _count(self, encoded: list[bytes]) -> None:
        lines = self._decode(encoded)
        self.lines += len(lines)
        for status, count in Counter([line.cache_status for line in lines]).items():
            if status in self.cache_statuses:
                self.cache_statuses[status] += count
        served = [
            line
            for line in lines
            if line.status not in _NOT_SERVED and line.user_agent != self._own_user_agent
        ]
        if not served:
            return
        objects = Counter([(line.path, line.query) for line in served if line.status in _MEDIA_SENT])
        viewers, received_bytes = dict[str, str](), Counter[str]()
        clients = defaultdict[tuple[str, str], set[str]](set)
        for line in served:
            if line.forwarded:
                line.address = self._viewer_address(line.address, line.forwarded)
            session = session_id(line.cmcd, line.cmcd_session) if line.cmcd or line.cmcd_session else ""
            viewers[session or client_name(line.address, line.user_agent)] = line.address
            received_bytes[line.address] += line.size_bytes
            if line.query and line.status in _MEDIA_SENT:
                clients[line.path, line.query].add(client_name(line.address, line.user_agent))
        batch = Batch(
            requests=len(served),
            size_bytes=received_bytes.total(),
            viewers=viewers,
            received_bytes=received_bytes,
            segments={
                encode_path(path) + (f"?{query}" if query else ""): count
                for (path, query), count in objects.items()
                if kind_of(path) is Kind.SEGMENT
            },
            clients={f"{encode_path(path)}?{query}": names for (path, query), names in clients.items()},
        )
        self._on_requests(batch)
        self._count_hits([line for line in served if line.service and line.cache_status in _HITS])
        for line in served:
            has_cmcd = line.cmcd or line.cmcd_request or line.cmcd_session
            if has_cmcd and line.status in _MEDIA_SENT and kind_of(line.path) is Kind.SEGMENT:
                headers = (line.cmcd_object, line.cmcd_request, line.cmcd_session, line.cmcd_status)
                self._on_cmcd(line.cmcd, headers, line.address)

    def _count_hits(self, hits: list[LogLine]) -> None:
        sizes: dict[str, list[int]] = {}
        for line in hits:
            sizes.setdefault(line.service.removeprefix("@"), []).append(line.size_bytes)
        for service, size_bytes in sizes.items():
            self._on_hits(service, len(size_bytes), sum(size_bytes))

    def _decode(self, encoded: list[bytes]) -> list[LogLine]:
        """Decode all lines at once, which is faster; one by one if any is malformed."""
        try:
            return _lines_decoder.decode(b"[%b]" % b",".join(encoded))
        except _DECODE_ERRORS:
            pass
        lines = []
        for text in encoded:
            try:
                lines.append(_line_decoder.decode(text))
            except _DECODE_ERRORS:
                self.malformed_lines += 1
        return lines
