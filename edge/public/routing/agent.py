"""The port for HAProxy's `agent-check`: each connection gets one line with this node's state and weight."""

import asyncio
import socket
from collections.abc import Callable
from contextlib import suppress

from edge.decide.routing.zone_address import proxy_weight
from edge.net.listener import accept_connections
from edge.state.view import ClusterView


async def serve_agent(
    sock: socket.socket, view: Callable[[], ClusterView], not_ready: Callable[[], str]
) -> None:
    """Answer at a bound socket until cancelled; then close it. `not_ready` says why this node should get no viewers."""

    def answer(accepted: socket.socket, _: str) -> None:
        with accepted, suppress(OSError):  # HAProxy may be gone already
            # Unlike `down`, `drain` lets HAProxy finish the responses in flight.
            accepted.send(b"drain\n" if not_ready() else b"ready %d%%\n" % proxy_weight(view()))

    try:
        await accept_connections("agent", {sock: answer})
    except asyncio.CancelledError:
        sock.close()
        raise
