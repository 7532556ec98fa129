"""Limits the connections of a port, so that slow or idle clients cannot keep others out.

The header of the PROXY protocol, the TLS handshake and each request's header must be complete within `HEAD_S`. A
client that does not read its response for `STALLED_S` is disconnected. When the limit is reached, a new connection
replaces the oldest one that has no request or has not read for `HEAD_S`; if there is none, the new one is closed.
"""

import asyncio
import logging
import socket
import ssl
from collections import Counter
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from functools import partial
from itertools import islice
from typing import NamedTuple, cast

from aiohttp import web

from edge.net.listener import accept_connections
from edge.net.proxy_protocol import read_client_address
from edge.state.networks import client_network

log = logging.getLogger(__name__)

SERVER = "edge"  # in the Server field of responses: neither versions nor libraries
HEAD_S = 5.0
HEAD_MAX_BYTES = 64 * 1024
IDLE_S = 30.0  # between requests
LINGER_S = 2.0  # time to discard an unread body, so that the client receives the response
STALLED_S = 60.0  # nginx's send_timeout
_CHECK_EVERY_S = 0.5
_CANDIDATES = 4096  # connections that are considered when one must be closed

OnRefused = Callable[[str, str], None]  # called with the reason and the client's address


class _TooManyConnectionsError(Exception):
    """The client that a PROXY header names has as many connections as it may have."""


class Limits(NamedTuple):
    """How many connections may be open."""

    connections_max: int
    per_client_max: int | None = None  # of one IPv4 address or IPv6 network (/64); None: no limit
    keep_s: float = 0.0  # time after a request in which a connection is not replaced


@dataclass(eq=False, repr=False)
class ConnectionLimiter:
    """Accepts connections."""

    port: str  # name of the port in the log
    limits: Limits  # of open connections
    tls: Callable[[], ssl.SSLContext | None]  # the TLS settings for the next connection; None: no TLS
    on_refused: OnRefused  # is called for each connection that the limiter closes
    # Whether an address is that of a trusted proxy. It has the connections of many clients.
    is_proxy: Callable[[str], bool] = lambda _: False

    def __post_init__(self) -> None:
        self._connections: dict[_Connection, None] = {}  # the oldest first
        self._by_transport: dict[asyncio.BaseTransport, _Connection] = {}
        self._by_client = Counter[str]()  # only if their number is limited
        self.accepted = 0

    def __len__(self) -> int:
        return len(self._connections)

    async def run(
        self,
        sock: socket.socket,
        create_http: Callable[[], asyncio.Protocol],
        proxied: socket.socket | None = None,
    ) -> None:
        """Accept connections until cancelled; then close the socket and abort unfinished handshakes.

        `proxied` is a second listening socket, whose connections begin with a header of the PROXY protocol.
        """
        listeners = {
            opened: partial(self._add, create_http=create_http, has_header=opened is proxied)
            for opened in filter(None, (sock, proxied))
        }
        try:
            async with asyncio.TaskGroup() as tasks:
                tasks.create_task(self._keep_closing_slow())
                try:
                    await accept_connections(self.port, listeners)
                finally:  # at once: the HTTP server would not close a connection that opens a turn later
                    self._abort_handshakes()
        except asyncio.CancelledError:
            for opened in listeners:
                opened.close()
            raise

    @web.middleware
    async def handle[Request: web.BaseRequest](
        self, request: Request, handler: Callable[[Request], Awaitable[web.StreamResponse]]
    ) -> web.StreamResponse:
        """The response of `handler`. Meanwhile the connection of the request counts as busy."""
        connection = self._by_transport.get(request.transport) if request.transport else None
        if connection is None:
            return await handler(request)
        connection.on_request()
        connection.busy = True
        try:
            return await handler(request)
        finally:
            connection.busy = False
            # The rest of a refused body is discarded, so that the client gets the response. It is no header.
            connection.has_header = not request.content.is_eof()

    def on_request(self, request: web.BaseRequest) -> str:
        """A request's header is complete; return its client's address. Cheaper than `handle`, but without its end."""
        if (transport := request.transport) and (connection := self._by_transport.get(transport)):
            connection.on_request()
            return connection.address
        return ""

    def on_open(self, connection: _Connection, transport: asyncio.BaseTransport) -> None:
        """The connection is ready for HTTP."""
        self._by_transport[transport] = connection

    def on_close(self, connection: _Connection, transport: asyncio.BaseTransport | None) -> None:
        """The connection is closed."""
        self._connections.pop(connection, None)
        if transport:
            self._by_transport.pop(transport, None)
        if connection.client:
            self._by_client[connection.client] -= 1
            if not self._by_client[connection.client]:
                del self._by_client[connection.client]
            connection.client = ""

    def _add(
        self,
        accepted: socket.socket,
        address: str,
        *,
        create_http: Callable[[], asyncio.Protocol],
        has_header: bool,
    ) -> None:
        connection = _Connection(self, create_http(), address)
        self.accepted += 1
        reason = "" if self._count_client(connection) else "client_connections"
        if reason or (len(self) >= self.limits.connections_max and not self._close_idle()):
            self.on_refused(reason or "connections", connection.address)
            self.on_close(connection, None)
            accepted.close()
            return
        self._connections[connection] = None
        connection.opening = task = asyncio.create_task(
            self._open(connection, accepted, has_header=has_header)
        )
        task.add_done_callback(lambda task: self._on_opened(connection, accepted, task))

    def _abort_handshakes(self) -> None:
        for connection in self._connections:
            if connection.opening:
                connection.abort()

    def _count_client(self, connection: _Connection) -> bool:
        """Count a connection for its client; False if that has too many."""
        if self.limits.per_client_max is None or self.is_proxy(connection.address):
            return True
        client = connection.client = client_network(connection.address)
        self._by_client[client] += 1
        return self._by_client[client] <= self.limits.per_client_max

    async def _open(self, connection: _Connection, accepted: socket.socket, *, has_header: bool) -> None:
        if has_header:
            async with asyncio.timeout(HEAD_S):
                address = await read_client_address(accepted)
            if address and self.is_proxy(connection.address):
                connection.address = address
                if not self._count_client(connection):
                    raise _TooManyConnectionsError
        loop = asyncio.get_running_loop()
        tls = self.tls()
        await loop.connect_accepted_socket(
            lambda: connection, accepted, ssl=tls, ssl_handshake_timeout=HEAD_S if tls else None
        )

    def _on_opened(self, connection: _Connection, accepted: socket.socket, task: asyncio.Task[None]) -> None:
        """Clean up if opening failed. A cancelled task may never have started."""
        connection.opening = None
        error = None if task.cancelled() else task.exception()
        if isinstance(error, _TooManyConnectionsError):
            self.on_refused("client_connections", connection.address)
        elif error:
            log.debug("%s: the handshake failed: %s", connection.address, error)
            self.on_refused("handshake", connection.address)
        if error or task.cancelled():
            self.on_close(connection, None)
            accepted.close()

    def _close_idle(self) -> bool:
        """Close the oldest connection that has no request, or whose client does not read; False if there is none."""
        now = asyncio.get_running_loop().time()
        idle_since = now - self.limits.keep_s
        for connection in islice(self._connections, _CANDIDATES):
            is_idle = not connection.busy and connection.request_at <= idle_since and connection.has_sent_all
            if is_idle or 0 < connection.stalled_since < now - HEAD_S:
                del self._connections[connection]
                connection.close("connections")
                return True
        return False

    async def _keep_closing_slow(self) -> None:
        """Disconnect clients that send a header too slowly, or do not read their responses."""
        loop = asyncio.get_running_loop()
        while True:
            await asyncio.sleep(min(_CHECK_EVERY_S, HEAD_S))
            now = loop.time()
            slow = [
                connection
                for connection in self._connections
                if connection.header_since and now - connection.header_since > HEAD_S
            ]
            for connection in slow:
                connection.close("slow")
            stalled = [
                connection
                for connection in self._connections
                if connection.stalled_since and now - connection.stalled_since > STALLED_S
            ]
            for connection in stalled:
                connection.close("stalled")


@dataclass(slots=True, eq=False, repr=False)
class _Connection(asyncio.Protocol):
    """Passes everything to the HTTP protocol, and notes for how long the client has been slow."""

    _limiter: ConnectionLimiter
    _http: asyncio.Protocol
    address: str
    client: str = ""  # for which it counts against the limit
    header_bytes: int = 0
    has_header: bool = False  # it has arrived, but its request has not begun; what follows is the body
    busy: bool = False  # a request is in progress
    request_at: float = 0.0  # the loop's time of the latest request
    header_since: float = 0.0  # the loop's time since when a request's header is incomplete; 0: it is not
    stalled_since: float = 0.0  # the loop's time since when the client does not read; 0: it does
    opening: asyncio.Task[None] | None = None
    _transport: asyncio.Transport | None = None
    _time: Callable[[], float] = field(default_factory=lambda: asyncio.get_running_loop().time)

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)
        self._limiter.on_open(self, transport)
        self.header_since = self._time()
        self._http.connection_made(transport)
        if self.opening and self.opening.cancelling():  # it was aborted before it had a transport
            self._transport.abort()

    def data_received(self, data: bytes) -> None:
        if not (self.busy or self.has_header):
            if not self.header_since:
                self.header_since = self._time()
            if self.header_bytes > HEAD_MAX_BYTES:
                self.close("long_header")
                return
            self.header_bytes += len(data)
            self.has_header = b"\r\n\r\n" in data.lstrip(b"\r\n")  # parsers pass over empty lines before it
        self._http.data_received(data)

    def eof_received(self) -> bool | None:
        return self._http.eof_received()

    def connection_lost(self, exc: Exception | None) -> None:
        self._limiter.on_close(self, self._transport)
        self._transport = None
        self._http.connection_lost(exc)

    def pause_writing(self) -> None:
        self.stalled_since = self._time()
        self._http.pause_writing()

    def resume_writing(self) -> None:
        self.stalled_since = 0.0
        self._http.resume_writing()

    def on_request(self) -> None:
        """The header of a request is complete."""
        self.header_since = 0.0
        self.header_bytes = 0
        self.has_header = False
        self.request_at = self._time()

    @property
    def has_sent_all(self) -> bool:
        """Whether the client has everything that was sent so far."""
        return self._transport is None or not self._transport.get_write_buffer_size()

    def close(self, reason: str) -> None:
        """Close the connection at once, and report the reason."""
        self._limiter.on_refused(reason, self.address)
        self.abort()

    def abort(self) -> None:
        """Close it at once. If only its opening were cancelled, uvloop would not tell the HTTP protocol."""
        if self.opening:
            self.opening.cancel()
        if self._transport:
            self._transport.abort()
