"""nginx's connections to a worker.

nginx has checked the syntax of its requests, sends neither bodies nor several at once, and has the timeouts. So this
needs no general HTTP server, with which a request would cost three times as much.
"""

import asyncio
import logging
import time
from collections.abc import Awaitable, Callable
from contextlib import aclosing
from typing import NamedTuple

from multidict import CIMultiDict

from edge.http.body import Body
from edge.nginx.workers.replies import WITHOUT_BODY, RelayedBody, Reply

log = logging.getLogger(__name__)

HEAD_MAX_BYTES = 256 * 1024
_CHUNKED = b"\r\nTransfer-Encoding: chunked\r\n"
# Says that there is no response; nginx then serves a stale object or its own error. If a worker only closed the
# connection, nginx would take it for dead and repeat the request.
_INVALID_HEAD = b"HTTP/1.1 502 Bad Gateway\r\n\0\r\n\r\n"


class RequestHead(NamedTuple):
    """A request as nginx has sent it."""

    method: str
    path: str
    query: str
    headers: CIMultiDict[str]


class Connection:
    """One connection, with at most one request at a time."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._reader = reader
        self._writer = writer
        self._wants_body = True
        self.is_busy = False
        self.is_unanswered = False
        self.sent_bytes = 0  # of the last body

    async def receive(self) -> RequestHead:
        """The next request."""
        self.is_busy = False
        head = await self._reader.readuntil(b"\r\n\r\n")
        first, *lines = head[:-4].decode(errors="surrogateescape").split("\r\n")
        method, target, *_ = first.split(" ")
        path, _, query = target.partition("#")[0].partition("?")
        self._wants_body = method != "HEAD"
        self.is_busy = True
        self.is_unanswered = True
        return RequestHead(method, path, query, CIMultiDict([line.partition(": ")[::2] for line in lines]))

    async def send(self, reply: Reply) -> None:
        """Send the response.

        Raises:
            ConnectionError: nginx has closed the connection, or the body has broken off.
        """
        body = reply.response.body
        self.sent_bytes = 0
        try:
            head = reply.head()
            self.is_unanswered = False
            if not self._wants_body or reply.response.status in WITHOUT_BODY:
                await self._write(head)
            elif isinstance(body, Body):
                await self._write(head)
                await self._stream(body, is_chunked=_CHUNKED in head)
            else:
                await self._write(head, body)
                self.sent_bytes = len(body)
        finally:
            if isinstance(body, RelayedBody):
                body.cancel_if_unused()
            if reply.on_sent:
                reply.on_sent(self.sent_bytes if isinstance(body, Body) else 0)

    def close(self) -> None:
        """Close it after what was written."""
        if self.is_unanswered and not self._writer.is_closing():
            self._writer.write(_INVALID_HEAD)
        self._writer.close()

    def abort(self) -> None:
        """Close it at once."""
        self._writer.transport.abort()

    async def _stream(self, body: Body, *, is_chunked: bool) -> None:
        async with aclosing(body.pieces()) as pieces:
            async for piece in pieces:
                if piece:
                    await self._write(*((b"%x\r\n" % len(piece), piece, b"\r\n") if is_chunked else (piece,)))
                    self.sent_bytes += len(piece)
        if is_chunked:
            await self._write(b"0\r\n\r\n")

    async def _write(self, *pieces: bytes | memoryview) -> None:
        if self._writer.is_closing():
            raise ConnectionResetError
        self._writer.writelines(pieces)
        await self._writer.drain()


class Connections:
    """All connections. `handle` answers a request, or returns without a response if there is none."""

    def __init__(self, handle: Callable[[RequestHead, Connection], Awaitable[None]]) -> None:
        self._handle = handle
        self._open: set[Connection] = set()
        self._is_closing = False

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """Answer the requests of a connection."""
        connection = Connection(reader, writer)
        self._open.add(connection)
        try:
            while not (self._is_closing or connection.is_unanswered):
                await self._handle(await connection.receive(), connection)
        except (OSError, EOFError, asyncio.LimitOverrunError, asyncio.CancelledError) as error:
            error.__traceback__ = None  # the stream keeps its error, which would keep the body
        except Exception:
            log.exception("a request to a worker process has failed")
        finally:
            self._open.remove(connection)
            connection.close()

    async def close(self, within_s: float) -> None:
        """Let responses end for some time, and close all connections. New requests fail at once."""
        self._is_closing = True
        end = time.monotonic() + within_s
        while self._open and time.monotonic() < end:
            for connection in self._open:
                if not connection.is_busy:
                    connection.close()
            await asyncio.sleep(0.005)
        for connection in self._open:
            connection.abort()
