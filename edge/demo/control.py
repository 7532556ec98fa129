"""HTTP API for the buttons of the live page.

It listens on loopback only and checks the Host header against DNS rebinding. It accepts changes only as JSON, from
the live pages of the demo's nodes or from clients that are no browser.
"""

import random
import socket
from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import Any, Protocol

import orjson
from aiohttp import web

from edge.demo.cluster import DemoNode
from edge.demo.faults import PACKET_LOSS, Faults
from edge.demo.fill_relay import FillRelay
from edge.demo.ports import HOST
from edge.demo.relay import GossipRelay
from edge.model import Address, ConfigError
from edge.net.sockets import bind

FAULTS_PATH = "/v1/faults"
_BODY_MAX_BYTES = 1024
_CLOSE_S = 0.5

Handler = Callable[[web.Request], Awaitable[web.StreamResponse]]


class Controls(Protocol):
    """Something with buttons on the live page."""

    def to_json(self) -> dict[str, Any]:
        """The state of all buttons."""

    def apply_request(self, request: dict[str, Any]) -> None:
        """Change it as a button does. Raises ConfigError for an invalid request."""


class FaultController:
    """The faults of a running demo.

    Args:
        nodes: the demo's nodes.
        on_change: called with the new faults after each change.
        rng: selects the datagrams to drop.
    """

    def __init__(
        self, nodes: Sequence[DemoNode], on_change: Callable[[Faults], None], rng: random.Random
    ) -> None:
        self.faults = Faults()
        self.relay = GossipRelay(nodes, lambda: self.faults, rng)
        self.fill_relay = FillRelay([node.city for node in nodes], lambda: self.faults)
        self._on_change = on_change

    def to_json(self) -> dict[str, Any]:
        """The faults, as the buttons of the live page need them."""
        return {"loss": PACKET_LOSS, "faults": self.faults.to_json()}

    def apply_request(self, request: dict[str, Any]) -> None:
        """Change a fault as a button does.

        Raises:
            ConfigError: no such fault.
        """
        faults = self.faults.apply_request(request)
        if faults != self.faults:
            self.faults = faults
            self.fill_relay.on_faults()
            self._on_change(faults)


class ControlServer:
    """Serves the state of all buttons, and accepts changes.

    Args:
        nodes: the demo's nodes, whose live pages have the buttons.
        port: to listen on.
        controls: by path.
    """

    def __init__(self, nodes: Sequence[DemoNode], port: int, controls: Mapping[str, Controls]) -> None:
        self.url = f"http://{HOST}:{port}"
        self._port = port
        self._controls = controls
        self._hosts = {f"{HOST}:{port}", f"localhost:{port}"}
        self._origins = {page for node in nodes for page in node.pages}
        self._runner: web.AppRunner | None = None

    async def start(self) -> None:
        """Start to listen.

        Raises:
            ConfigError: the port is in use.
        """
        sock = bind(Address(HOST, self._port), "control port of the demo", socket.SOCK_STREAM)
        app = web.Application(middlewares=[self._guard], client_max_size=_BODY_MAX_BYTES)
        for path in self._controls:
            app.router.add_get(path, self._show)
            app.router.add_post(path, self._change)
            app.router.add_options(path, self._preflight)
        self._runner = web.AppRunner(app, access_log=None, handle_signals=False, shutdown_timeout=_CLOSE_S)
        await self._runner.setup()
        await web.SockSite(self._runner, sock).start()

    async def close(self) -> None:
        """Stop to listen."""
        if self._runner:
            await self._runner.cleanup()

    @web.middleware
    async def _guard(self, request: web.Request, handler: Handler) -> web.StreamResponse:
        origin = request.headers.get("Origin", "")
        if request.host not in self._hosts or (origin and origin not in self._origins):
            return web.Response(status=403, text="only the demo's own pages may use this\n")
        response = await handler(request)
        if origin:
            response.headers.update({"Access-Control-Allow-Origin": origin, "Vary": "Origin"})
        return response

    async def _preflight(self, _request: web.Request) -> web.StreamResponse:
        headers = {"Access-Control-Allow-Methods": "POST", "Access-Control-Allow-Headers": "Content-Type"}
        return web.Response(status=204, headers=headers)

    async def _show(self, request: web.Request) -> web.StreamResponse:
        state = self._controls[request.path].to_json()
        return web.Response(body=orjson.dumps(state), content_type="application/json")

    async def _change(self, request: web.Request) -> web.StreamResponse:
        if request.content_type != "application/json":  # other sites cannot send it without a preflight
            return web.Response(status=415, text="Content-Type must be application/json\n")
        try:
            change = orjson.loads(await request.read())
            if not isinstance(change, dict):
                raise ConfigError("body", "must be a JSON object", "GET shows the state of all buttons")
            self._controls[request.path].apply_request(change)
        except (orjson.JSONDecodeError, ConfigError) as error:
            return web.Response(status=400, text=f"{error}\n")
        return await self._show(request)
