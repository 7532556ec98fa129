"""The admin port: its files, its connections, and the HTTP server on them."""

import logging
import socket
from contextlib import AsyncExitStack
from functools import partial

from aiohttp import web
from aiohttp.http_exceptions import HttpProcessingError

from edge.admin.auth import AdminAuthorizer
from edge.config import AdminConfig
from edge.http_client import ClientTls
from edge.net.connections import IDLE_S, LINGER_S, ConnectionLimiter, Limits, OnRefused
from edge.net.tasks import Job

_HEADERS_MAX = 64
_LINE_MAX_BYTES = 8190


class _MalformedRequestFilter(logging.Filter):
    """Counts malformed requests, for which aiohttp would log a traceback each. `on_refused` gets reason and address."""

    def __init__(self, on_refused: OnRefused) -> None:
        super().__init__()
        self._on_refused = on_refused

    def filter(self, record: logging.LogRecord) -> bool:
        """Whether a record is about something else, and should be logged."""
        error = record.exc_info[1] if record.exc_info else None
        if not isinstance(error, HttpProcessingError):
            return True
        self._on_refused("malformed", str(record.args[0]) if isinstance(record.args, tuple) else "")
        return False


class AdminPort:
    """Everything of the admin port that exists before it answers requests.

    Raises:
        ConfigError: a file of tokens or certificates cannot be used.
    """

    def __init__(self, config: AdminConfig) -> None:
        self.authorizer = AdminAuthorizer(config)
        on_refused = self.authorizer.count_refused_connection
        self.connections = ConnectionLimiter(
            "admin", Limits(config.connections_max), lambda: self.authorizer.tls.server, on_refused
        )
        self._log = logging.Logger("edge.admin.port.http")  # not shared, because the filter is for this port
        self._log.parent = logging.getLogger("edge")
        self._log.addFilter(_MalformedRequestFilter(on_refused))

    @property
    def peers(self) -> ClientTls:
        """How the admin ports of other nodes are verified."""
        return self.authorizer.tls.peers

    async def open(
        self, stack: AsyncExitStack, app: web.Application, sock: socket.socket, close_s: float
    ) -> Job:
        """Prepare to serve requests. When `stack` closes the port, those in flight get `close_s`.

        Returns:
            The job that accepts connections. Cancel it before the stack closes the port.
        """
        app.middlewares.insert(0, self.connections.handle)
        runner = web.AppRunner(
            app,
            access_log=None,
            logger=self._log,
            handle_signals=False,
            shutdown_timeout=close_s,
            keepalive_timeout=IDLE_S,
            lingering_time=LINGER_S,
            max_line_size=_LINE_MAX_BYTES,
            max_field_size=_LINE_MAX_BYTES,
            max_headers=_HEADERS_MAX,
            auto_decompress=False,  # a small compressed body could become a large one
        )
        await runner.setup()
        stack.push_async_callback(runner.cleanup)
        assert runner.server is not None
        return partial(self.connections.run, sock, runner.server)
