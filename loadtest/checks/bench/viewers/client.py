"""The HTTP client of one viewer. Thousands of new sessions a second need one that costs even less than libcurl."""

import asyncio
import gzip
import time
from pathlib import Path
from typing import NamedTuple, cast
from urllib.parse import urljoin

from edge.player.access import Access, Ticket

_TIMEOUT_S = 10.0
_IDLE_S = 60.0  # servers close a connection soon after, perhaps just when a request is sent
_REDIRECTS_MAX = 4
_BROWSER = (
    "User-Agent: Mozilla/5.0 (Linux; Android 14; SM-A155F) AppleWebKit/537.36 (KHTML, like Gecko) "
    "Chrome/141.0.0.0 Mobile Safari/537.36\r\nAccept: */*\r\nAccept-Encoding: gzip\r\nAccept-Language: hi-IN\r\n"
    "Origin: https://tv.example.com\r\nReferer: https://tv.example.com/\r\n"
)
_RECEIVED = memoryview(bytearray(1 << 20))  # for all connections: media are not kept


class Reply(NamedTuple):
    """A response."""

    status: int
    location: str
    body: bytes  # empty for media


class _Connection(asyncio.BufferedProtocol):
    """Reads responses that have a Content-Length or come in chunks, one at a time."""

    def __init__(self) -> None:
        self.transport: asyncio.Transport | None = None  # None once it is closed
        self._reply: asyncio.Future[Reply] | None = None
        self._keeps_body = self._is_chunked = False
        self._head, self._data, self._missing_bytes = b"", b"", 0

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = cast(asyncio.Transport, transport)

    def connection_lost(self, exc: Exception | None) -> None:
        self.transport = None
        if self._reply and not self._reply.done():
            self._reply.set_exception(exc or ConnectionError("the connection was closed"))

    async def exchange(self, request: str, *, keeps_body: bool) -> Reply:
        assert self.transport
        loop = asyncio.get_running_loop()
        self._reply, self._keeps_body, self._head, self._data = loop.create_future(), keeps_body, b"", b""
        timer = loop.call_later(_TIMEOUT_S, self.transport.abort)
        self.transport.write(request.encode())
        try:
            return await self._reply
        finally:
            timer.cancel()

    def get_buffer(self, sizehint: int) -> memoryview:  # noqa: ARG002  (asyncio's signature)
        return _RECEIVED

    def buffer_updated(self, nbytes: int) -> None:
        if self._head:
            self._missing_bytes -= nbytes
            self._data += _RECEIVED[: nbytes if self._keeps_body else 0]
        else:
            size = len(self._data) + nbytes
            self._data += _RECEIVED[: nbytes if self._keeps_body else min(nbytes, 8192)]
            head, found, rest = self._data.partition(b"\r\n\r\n")
            if not found:
                return
            self._head, self._data = head + b"\r\n", rest
            self._missing_bytes = len(head) + len(found) + int(self._field(b"Content-Length") or 0) - size
            self._is_chunked = b"\nTransfer-Encoding: " in head
        is_complete = (
            bytes(_RECEIVED[:nbytes][-5:]) == b"0\r\n\r\n" if self._is_chunked else self._missing_bytes <= 0
        )
        if is_complete and self._reply and not self._reply.done():
            body = self._data if self._keeps_body else b""
            if self._is_chunked:
                body = _without_chunks(body)
            if body and self._field(b"Content-Encoding"):
                body = gzip.decompress(body)
            self._reply.set_result(Reply(int(self._head[9:12]), self._field(b"Location").decode(), body))

    def _field(self, name: bytes) -> bytes:
        start = self._head.find(b"\n%b: " % name)
        return self._head[start + len(name) + 3 : self._head.find(b"\r", start)] if start >= 0 else b""


def _without_chunks(data: bytes) -> bytes:
    chunks = []
    while data:
        line, _, data = data.partition(b"\r\n")
        size = int(line, 16)
        chunks.append(data[:size])
        data = data[size + 2 :]
    return b"".join(chunks)


class Client:
    """A browser with a loopback address of its own."""

    def __init__(self, address: str) -> None:
        self._address = address
        self._all: list[_Connection] = []
        self._idle: dict[
            str, list[tuple[float, _Connection]]
        ] = {}  # by host and port; with the time since when
        self.requests = 0
        self.first_answer: tuple[int, float] | None = None  # its status and monotonic time

    async def get(self, url: str, fields: str = "", *, keeps_body: bool = True) -> tuple[str, bytes]:
        """The last URL after redirects, and its body; `fields` are more lines of the header.

        Raises:
            OSError: there is no response, or one with an error status.
        """
        for _ in range(_REDIRECTS_MAX):
            host, _, target = url.partition("://")[2].partition("/")
            connection = await self._connect(host)
            request = f"GET /{target} HTTP/1.1\r\nHost: {host}\r\n{_BROWSER}{fields}\r\n"
            self.requests += 1
            reply = await connection.exchange(request, keeps_body=keeps_body)
            self.first_answer = self.first_answer or (reply.status, time.monotonic())
            self._idle[host].append((time.monotonic(), connection))
            if reply.status < 300:
                return url, reply.body
            if not reply.location:
                raise ConnectionError(f"status {reply.status}")
            url = urljoin(url, reply.location)
        raise ConnectionError("too many redirects")

    def close(self) -> None:
        """Close all connections."""
        for connection in self._all:
            if connection.transport:
                connection.transport.abort()

    async def _connect(self, host: str) -> _Connection:
        idle = self._idle.setdefault(host, [])
        while idle:
            since, connection = idle.pop()
            if connection.transport and time.monotonic() < since + _IDLE_S:
                return connection
        address, _, port = host.partition(":")
        _, connection = await asyncio.get_running_loop().create_connection(
            _Connection, address, int(port), local_addr=(self._address, 0)
        )
        self._all = [*(one for one in self._all if one.transport), connection]
        return connection


class TlsClient(Client):
    """The same with TLS and HTTP/2, which libcurl provides."""

    def __init__(self, address: str, ca_file: Path) -> None:
        super().__init__(address)
        self._curl = Ticket(Access(ca_file=str(ca_file), http2=True), 0, address=address).create_client(())

    async def get(self, url: str, fields: str = "", *, keeps_body: bool = True) -> tuple[str, bytes]:
        """See `Client`."""
        self.requests += 1
        response = await self._curl.get(url, (_BROWSER + fields).splitlines(), is_media=not keeps_body)
        self.first_answer = self.first_answer or (response.status, time.monotonic())
        if response.problem or response.status >= 300:
            raise ConnectionError(response.problem or f"status {response.status}")
        return response.url, response.body

    def close(self) -> None:
        """Close all connections."""
        self._curl.close()
