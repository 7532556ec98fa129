"""The port for HAProxy's `agent-check`: each connection gets one line with this node's state and weight."""

import asyncio
import socket
from collections.abc import Callable

from edge.decide.zone_address import proxy_weight
from edge.state.view import ClusterView


async def serve_agent(
    sock: socket.socket, view: Callable[[], ClusterView], not_ready: Callable[[], str]
) -> asyncio.Server:
    """Answer at a bound socket until the result is closed. `not_ready` says why this node should get no viewers."""

    def answer(_: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        # Unlike `down`, `drain` lets HAProxy finish the responses in flight.
        writer.write(b"drain\n" if not_ready() else b"ready %d%%\n" % proxy_weight(view()))
        writer.close()

    return await asyncio.start_server(answer, sock=sock)
