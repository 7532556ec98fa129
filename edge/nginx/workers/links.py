"""Channels to workers, for objects and playlists. Bodies go over them piece by piece.

Channels carry pickles, so nginx must not be able to connect, and their sockets have no names. Each worker inherits an
inbox, and all processes of the node inherit its other end. To connect is to send a new socket there. While a worker
starts again, that socket waits for it.
"""

import asyncio
import itertools
import socket
from collections.abc import Awaitable, Callable, Coroutine, Sequence
from contextlib import aclosing, suppress
from dataclasses import dataclass
from typing import Any, NamedTuple

from msgspec.structs import replace

from edge.cache.settings import PATIENT_S
from edge.config import Config
from edge.http.body import PIECE_BYTES, ArrivingBody, Body, BrokenBodyError
from edge.net.tasks import cancel_and_wait
from edge.nginx.workers.channel import Call, Channel
from edge.nginx.workers.messages import GetObject
from edge.nginx.workers.replies import NoReply, RelayedBody, Reply

KEPT_MAX_BYTES = 32 * 1024 * 1024  # of one body; a longer one has only those readers that began with it
_PAUSE_MAX_S = 120.0  # of the readers of a body; nginx gives up on a viewer sooner

Answer = Callable[[Call[Any]], Awaitable[object]]


class _Streamed(NamedTuple):
    """A reply whose body follows."""

    reply: Reply
    number: int
    size: int | None


@dataclass(frozen=True, slots=True)
class _Piece(Call[bool]):
    """Of a body. The result says whether more is wanted, and is delayed while the readers are behind."""

    number: int
    data: bytes | None  # empty: the body is complete; None: it has broken off


class _Link:
    """One end of a channel. `answer` gives the results for the calls of the other end."""

    def __init__(
        self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, answer: Answer | None
    ) -> None:
        self.channel = Channel(reader, writer, self._on_call, takes_turns=False)
        self._answer = answer
        self._numbers = itertools.count()
        self._arriving: dict[int, RelayedBody] = {}
        self._sending: set[asyncio.Task[None]] = set()

    async def run(self) -> None:
        """Work until the other end closes."""
        try:
            with suppress(EOFError, OSError):
                await self.channel.receive()
        finally:
            self.channel.close()
            for body in self._arriving.values():
                body.cancel()
            for task in self._sending:
                task.cancel()

    def receive_body(self, streamed: _Streamed) -> Reply:
        """The reply with a body that gets the pieces."""
        body = self._arriving[streamed.number] = RelayedBody(streamed.size, KEPT_MAX_BYTES)
        body.on_readers = lambda _: body.cancel_if_unused()
        if self.channel.is_closed:
            body.cancel()
        streamed.reply.response.body = body
        return streamed.reply

    async def _on_call(self, call: Call[Any]) -> object:
        if isinstance(call, _Piece):
            return await self._on_piece(call)
        result = await self._answer(call) if self._answer else None
        return self._for_sending(result) if isinstance(result, Reply) else result

    async def _on_piece(self, piece: _Piece) -> bool:
        if (body := self._arriving.get(piece.number)) is None:
            return False
        if piece.data and body.is_incomplete:
            body.add(piece.data)
            await body.wait_until_needed()
            return body.is_incomplete
        del self._arriving[piece.number]
        if piece.data == b"" and body.is_incomplete:
            body.finish()
        body.cancel()
        body.on_readers = lambda _: None  # or only the garbage collector would free it
        return False

    def _for_sending(self, reply: Reply) -> Reply | _Streamed:
        body = reply.response.body
        copy = replace(reply, response=replace(reply.response, body=b"", stored=None), on_sent=None)
        if not isinstance(body, Body) and (len(body) <= PIECE_BYTES or reply.response.has_token):
            copy.response.body = bytes(body)
            if reply.on_sent:
                reply.on_sent(0)
            return copy
        number = next(self._numbers)
        _start(self._sending, self._send_body(number, reply))
        return _Streamed(copy, number, body.size if isinstance(body, Body) else len(body))

    async def _send_body(self, number: int, reply: Reply) -> None:
        body = reply.response.body
        sent_bytes = 0
        end: bytes | None = None
        try:
            async with aclosing(
                (body if isinstance(body, Body) else ArrivingBody.of(bytes(body))).pieces()
            ) as pieces:
                async for piece in pieces:
                    await self.channel.drain()
                    if piece and not await self.channel.call(_Piece(number, bytes(piece)), _PAUSE_MAX_S):
                        raise BrokenBodyError("nobody reads the body")
                    sent_bytes += len(piece)
            end = b""
        except OSError:
            pass  # its readers get an error
        finally:
            if reply.on_sent:
                reply.on_sent(sent_bytes if isinstance(body, Body) else 0)
            await self.channel.call(_Piece(number, end), _PAUSE_MAX_S)


class Links:
    """The channels of one process. `outboxes` are the other ends of the inboxes, by number of the worker."""

    def __init__(self, config: Config, outboxes: Sequence[socket.socket]) -> None:
        self._timeout_s = PATIENT_S + config.cache.fill_timeout_s
        self._outboxes = outboxes
        self._links: dict[int, _Link] = {}  # by worker
        self._connecting = asyncio.Lock()
        self._tasks: set[asyncio.Task[None]] = set()

    async def call[Result](self, worker: int, call: Call[Result]) -> Result | None:
        """See `Channel.call`."""
        link = await self._connect(worker)
        return await link.channel.call(call, self._timeout_s)

    async def get_object(self, worker: int, call: GetObject) -> Reply | NoReply:
        """The response of a folder's worker."""
        link = await self._connect(worker)
        result: Reply | NoReply | _Streamed | None = await link.channel.call(call, self._timeout_s)
        if result is None:
            return NoReply.RESTART if link.channel.is_closed else NoReply.FAILED
        return link.receive_body(result) if isinstance(result, _Streamed) else result

    async def accept(self, inbox: socket.socket, answer: Answer) -> None:
        """Answer the calls of other processes until cancelled."""

        async def serve(sock: socket.socket) -> None:
            await _Link(*await asyncio.open_connection(sock=sock, limit=PIECE_BYTES), answer).run()

        def on_readable() -> None:
            with suppress(BlockingIOError):
                for fd in socket.recv_fds(inbox, 1, 1)[1]:
                    _start(self._tasks, serve(socket.socket(fileno=fd)))

        loop = asyncio.get_running_loop()
        loop.add_reader(inbox, on_readable)
        try:
            await asyncio.Event().wait()
        finally:
            loop.remove_reader(inbox)

    async def close(self) -> None:
        """Close all channels."""
        await cancel_and_wait(*self._tasks)

    async def _connect(self, worker: int) -> _Link:
        async with self._connecting:
            link = self._links.get(worker)
            if link is None or link.channel.is_closed:
                own, other = socket.socketpair()
                with other, suppress(OSError):  # then the channel closes, and its calls fail
                    socket.send_fds(self._outboxes[worker], [b"."], [other.fileno()])
                link = self._links[worker] = _Link(
                    *await asyncio.open_connection(sock=own, limit=PIECE_BYTES), None
                )
                _start(self._tasks, link.run())
            return link


def create_inbox() -> tuple[socket.socket, socket.socket]:
    """The inbox of a worker, and its other end."""
    return socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET | socket.SOCK_NONBLOCK)


def _start(tasks: set[asyncio.Task[None]], work: Coroutine[Any, Any, None]) -> None:
    task = asyncio.create_task(work)
    tasks.add(task)
    task.add_done_callback(tasks.discard)
