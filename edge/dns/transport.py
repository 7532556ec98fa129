"""Receives queries and sends responses, by UDP and TCP."""

import asyncio
import socket
import time
from contextlib import ExitStack, suppress

from edge.dns.clients import packed
from edge.dns.responder import Responder
from edge.dns.wire import UDP_MAX_BYTES

CONNECTIONS_MAX = 512
IDLE_S = 10.0  # for a query to arrive and its response to be read
_BATCH = 64  # datagrams in one turn of the event loop
_RATE_SLOTS = 16_384
_NETWORK_BYTES = {4: 3, 16: 7}  # by bytes of an address
_PKTINFO_BYTES = socket.CMSG_SPACE(20)
_ANY_INTERFACE = bytes(4)

_Ancillary = tuple[int, int, bytes]


class RateLimit:
    """Counts the queries of each network in the current second. Networks with the same hash share a count."""

    def __init__(self, per_s: int) -> None:
        self._per_s = per_s
        self._second = 0
        self._counts: dict[int, int] = {}

    def is_exceeded(self, address: bytes, second: int) -> bool:
        """Count a query, and say whether it is one too many."""
        if second != self._second:
            self._counts = {}
            self._second = second
        slot = hash(address[: _NETWORK_BYTES[len(address)]]) % _RATE_SLOTS
        count = self._counts[slot] = self._counts.get(slot, 0) + 1
        return count > self._per_s


class Transport:
    """Serves the sockets of one name server."""

    def __init__(self, responder: Responder, queries_per_s: int) -> None:
        self._responder = responder
        self._limit = RateLimit(queries_per_s)
        self._connections: dict[asyncio.StreamWriter, None] = {}  # the one that is idle longest first

    async def listen(self, sock: socket.socket, stack: ExitStack) -> None:
        """Serve a bound socket until `stack` is closed."""
        sock.setblocking(False)
        if sock.type is socket.SOCK_STREAM:
            stack.callback(self._abort_connections)
            server = await asyncio.start_server(
                self._serve, sock=sock, limit=UDP_MAX_BYTES, backlog=CONNECTIONS_MAX
            )
            stack.callback(server.close)
            return
        if sock.getsockname()[0] == "::":
            sock.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_RECVPKTINFO, 1)
        elif sock.getsockname()[0] == "0.0.0.0":  # noqa: S104
            sock.setsockopt(socket.IPPROTO_IP, socket.IP_PKTINFO, 1)
        loop = asyncio.get_running_loop()
        loop.add_reader(sock, self._on_datagrams, sock)
        stack.callback(loop.remove_reader, sock)

    def _on_datagrams(self, sock: socket.socket) -> None:
        respond = self._responder.respond
        is_exceeded = self._limit.is_exceeded
        second = int(time.monotonic())
        for _ in range(_BATCH):
            try:
                data, ancillary, _, sender = sock.recvmsg(UDP_MAX_BYTES, _PKTINFO_BYTES)
            except OSError:  # no more are waiting
                return
            resolver = packed(sender[0])
            if response := respond(data, resolver, is_limited=is_exceeded(resolver, second)):
                try:
                    sock.sendmsg((response,), ancillary and _from_same_address(ancillary[0]), 0, sender)
                except OSError:
                    self._responder.counts.dropped["not_sent"] += 1

    async def _serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        if len(self._connections) >= CONNECTIONS_MAX:
            self._responder.counts.dropped["connections"] += 1
            self._abort(next(iter(self._connections)))
        self._connections[writer] = None
        try:
            with suppress(EOFError, OSError):
                if sender := writer.get_extra_info("peername"):
                    await self._answer_all(reader, writer, packed(sender[0]))
        finally:
            self._abort(writer)

    async def _answer_all(
        self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, resolver: bytes
    ) -> None:
        writer.transport.set_write_buffer_limits(0)
        while True:
            async with asyncio.timeout(IDLE_S):
                if (size := int.from_bytes(await reader.readexactly(2))) > UDP_MAX_BYTES:
                    self._responder.counts.dropped["no_query"] += 1
                    return
                response = self._responder.respond(await reader.readexactly(size), resolver, is_tcp=True)
                if not response or writer.is_closing():
                    return
                self._connections[writer] = self._connections.pop(writer)
                writer.write(len(response).to_bytes(2) + response)
                await writer.drain()
            await asyncio.sleep(0)  # others have their turn, however many queries wait here

    def _abort(self, writer: asyncio.StreamWriter) -> None:
        self._connections.pop(writer, None)
        writer.transport.abort()

    def _abort_connections(self) -> None:
        for writer in list(self._connections):
            self._abort(writer)


def _from_same_address(received: _Ancillary) -> list[_Ancillary]:
    """Resolvers accept a response only from the address that they have asked, and a machine may have several."""
    level, kind, info = received  # `in6_pktinfo` or `in_pktinfo`, see ip(7)
    return [
        (
            level,
            kind,
            info[:16] + _ANY_INTERFACE if level == socket.IPPROTO_IPV6 else _ANY_INTERFACE + info[4:],
        )
    ]
