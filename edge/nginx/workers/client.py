"""HTTP requests between the processes of a node. Heads are passed on as they are."""

import asyncio
import re
import time
from collections.abc import Awaitable, Callable
from functools import partial
from pathlib import Path

import msgspec

from edge.cache.settings import BLOCKING_TIMEOUT_S
from edge.config import Config
from edge.http.body import PIECE_BYTES, ArrivingBody
from edge.model import Address
from edge.nginx.protocol import SHARING
from edge.nginx.shared_folder import SharedFolder, short_path
from edge.nginx.workers.messages import Sharing
from edge.nginx.workers.replies import HEAD_END, INVALID_HEAD, WITHOUT_BODY, RelayedBody, Reply

HEAD_MAX_BYTES = 256 * 1024
KEPT_MAX_BYTES = 32 * 1024 * 1024  # of one body; a longer one has only those readers that began with it
_IDLE_MAX, _IDLE_S = 64, 30.0  # connections; the main process closes them after a minute
_PAUSE_MAX_S = 120.0  # within a body; the owner gives up on an origin sooner
_SHARING = re.compile(rb"\r\n%b: ([^\r]*)" % SHARING.encode())
_LENGTH = re.compile(rb"\r\nContent-Length: (\d+)")
_decode_sharing = msgspec.json.Decoder(Sharing).decode

_Connection = tuple[asyncio.StreamReader, asyncio.StreamWriter]


class ProcessClient:
    """Sends requests over connections that stay open.

    Args:
        connect: opens one.
        timeout_s: for the head of a response.
    """

    def __init__(self, connect: Callable[[], Awaitable[_Connection]], timeout_s: float) -> None:
        self._open, self._timeout_s = connect, timeout_s
        self._idle: list[tuple[float, _Connection]] = []  # with the time since when

    async def request(self, head: bytes) -> Reply | None:
        """The response to a request; None if the other process gives none."""
        connection = None
        try:
            async with asyncio.timeout(self._timeout_s):
                reader, writer = connection = await self._connect()
                writer.write(head)
                if (received := await reader.readuntil(HEAD_END)) == INVALID_HEAD:
                    return None
                reply = await self._read(received, head.startswith(b"HEAD "), connection)
                connection = None
                return reply
        except (OSError, EOFError, asyncio.LimitOverrunError):
            self.close()  # if the process has died, the next request must reach its successor
            return None
        finally:
            if connection:
                connection[1].close()

    def close(self) -> None:
        """Close the idle connections."""
        while self._idle:
            self._idle.pop()[1][1].close()

    async def _connect(self) -> _Connection:
        while self._idle:
            since, (reader, writer) = self._idle.pop()
            if not (reader.at_eof() or writer.is_closing()) and time.monotonic() < since + _IDLE_S:
                return reader, writer
            writer.close()
        return await self._open()

    async def _read(self, head: bytes, is_without_body: bool, connection: _Connection) -> Reply:
        sharing = Sharing()
        if found := _SHARING.search(head):
            sharing, head = _decode_sharing(found[1]), head[: found.start()] + head[found.end() :]
        size = int(length[1]) if (length := _LENGTH.search(head)) else None
        if is_without_body or int(head[9:12]) in WITHOUT_BODY:
            size = 0
        may_stay_open = b"\r\nConnection: close" not in head
        if size is None or (size and not sharing.is_whole):
            read = partial(self._receive, connection, may_stay_open=may_stay_open)
            return Reply(head, RelayedBody(size, KEPT_MAX_BYTES, read), sharing)
        body = await connection[0].readexactly(size)
        self._release(connection, may_stay_open=may_stay_open)
        return Reply(head, body, sharing)

    async def _receive(self, connection: _Connection, body: ArrivingBody, *, may_stay_open: bool) -> None:
        """Receive a body while viewers read it."""
        reader, is_complete = connection[0], False
        body.on_readers = lambda _: None if body.is_read or body.is_kept else body.cancel()
        try:
            while not is_complete:
                async with asyncio.timeout(_PAUSE_MAX_S):
                    await body.wait_until_needed()
                    if body.size is None:
                        line = await reader.readuntil(b"\r\n")
                        piece = (await reader.readexactly(int(line, 16) + 2))[:-2]
                    else:
                        piece = await reader.read(min(PIECE_BYTES, body.size - body.received_bytes))
                body.add(piece)
                is_complete = not piece if body.size is None else body.received_bytes == body.size
                if not piece:
                    break
            if is_complete:
                body.finish()
        except (OSError, EOFError):
            pass  # its readers get an error
        finally:
            if not is_complete:
                body.cancel()
            self._release(connection, may_stay_open=is_complete and may_stay_open)

    def _release(self, connection: _Connection, *, may_stay_open: bool) -> None:
        if may_stay_open and len(self._idle) < _IDLE_MAX:
            self._idle.append((time.monotonic(), connection))
        else:
            connection[1].close()


class Clients:
    """The clients of one process for the others."""

    def __init__(self, config: Config) -> None:
        self._folder = SharedFolder(Path(config.nginx.folder))
        self._timeout_s = BLOCKING_TIMEOUT_S + config.cache.fill_timeout_s
        address = Address.parse(config.nginx.bind, "nginx.bind")
        connect = partial(asyncio.open_connection, address.host, address.port, limit=HEAD_MAX_BYTES)
        self.main = ProcessClient(connect, self._timeout_s)
        self._workers: dict[int, ProcessClient] = {}

    def worker(self, number: int) -> ProcessClient:
        """That for a worker. While one starts, requests wait at its socket."""
        if number not in self._workers:
            self._workers[number] = ProcessClient(partial(self._connect, number), self._timeout_s)
        return self._workers[number]

    def close(self) -> None:
        """Close the idle connections."""
        for client in (self.main, *self._workers.values()):
            client.close()

    async def _connect(self, number: int) -> _Connection:
        with short_path(self._folder, self._folder.worker_socket(number)) as path:
            return await asyncio.open_unix_connection(path, limit=HEAD_MAX_BYTES)
