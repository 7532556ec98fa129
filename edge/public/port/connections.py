"""The connections of viewers to the public port."""

import ssl
from collections import Counter
from collections.abc import Awaitable, Callable
from contextlib import AsyncExitStack
from dataclasses import dataclass
from functools import partial
from socket import socket

from aiohttp import web

from edge.config import Config
from edge.config.sizing import CONNECTIONS_HIGH, embedded_connections
from edge.net.connections import HEAD_MAX_BYTES, LINGER_S, ConnectionLimiter, Limits
from edge.net.machine import allow_open_files, read_machine
from edge.net.tasks import Job

IDLE_S = 65.0  # between requests; longer than players wait between two segments
PROXIED_IDLE_S = 620.0  # Google's load balancers reuse a connection for 600 s, which cannot be changed
KEEP_S = 40.0  # longer than a blocking playlist reload takes
_BROWSER_CONNECTIONS = 6  # to one server, at most

Handler = Callable[[web.BaseRequest, str], Awaitable[web.StreamResponse]]  # with the client's address


def idle_timeout_s(config: Config) -> float:
    """How long the public port keeps an idle connection.

    An HTTP proxy must close first, or a request may cross the close and fail. With the PROXY protocol, the
    connections are those of viewers.
    """
    has_http_proxy = config.routing.trusted_proxies and not config.public.proxy_protocol_bind
    return PROXIED_IDLE_S if has_http_proxy else IDLE_S


@dataclass(eq=False, repr=False)
class ViewerConnections:
    """Accepts connections. Their number has a limit."""

    tls: Callable[[], ssl.SSLContext | None]  # the TLS settings for the next connection; None: no TLS
    is_proxy: Callable[[str], bool]  # whether an address is that of a proxy, which may use all connections
    idle_s: float = IDLE_S  # after which a connection without a request is closed
    in_memory: int | None = None  # for how many connections there is memory; None: only open files limit them

    def __post_init__(self) -> None:
        allow_open_files()
        limit = embedded_connections(read_machine())
        limit = min(limit, self.in_memory or limit)
        self.closed = Counter[str]()  # connections that were closed because of a limit, by reason
        self.connections = ConnectionLimiter(
            "public", Limits(limit, limit // 2, KEEP_S), self.tls, self._on_refused, self.is_proxy
        )

    def are_short(self, viewers: int) -> bool:
        """Whether so many viewers use nearly all connections. Those that somebody only holds open get replaced."""
        used = min(len(self.connections), _BROWSER_CONNECTIONS * viewers)
        return used >= CONNECTIONS_HIGH * self.connections.limits.connections_max

    async def open(
        self,
        stack: AsyncExitStack,
        handler: Handler,
        sock: socket,
        close_s: float,
        proxied: socket | None = None,
    ) -> Job:
        """Prepare to serve requests; the arguments and the result are those of `AdminPort.open`.

        Connections at the socket `proxied` begin with a header of the PROXY protocol.
        """

        def handle(request: web.BaseRequest) -> Awaitable[web.StreamResponse]:
            return handler(request, self.connections.on_request(request))

        server = web.Server(
            handle,
            access_log=None,
            max_field_size=HEAD_MAX_BYTES,
            keepalive_timeout=self.idle_s,
            lingering_time=LINGER_S,
        )
        runner = web.ServerRunner(server, handle_signals=False, shutdown_timeout=close_s)
        await runner.setup()
        stack.push_async_callback(runner.cleanup)
        return partial(self.connections.run, sock, server, proxied)

    def _on_refused(self, reason: str, _: str) -> None:
        self.closed[reason] += 1
