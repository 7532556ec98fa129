"""The port for HAProxy's `agent-check`: each connection gets one line with this node's state and weight."""

import asyncio
import socket
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass

from edge.decide.routing.zone_address import proxy_weight
from edge.model import GossipEvent, UrgentEvent
from edge.net.listener import accept_connections
from edge.state.bounded import BoundedDict
from edge.state.view import ClusterView

SILENT_AFTER_S = 4
_CHECKS_MIN = 5  # fewer may be those of a person
_BALANCERS_MAX = 64


@dataclass(slots=True)
class _Balancer:
    checks: int = 0
    silent_s: int = 0  # counted, not measured, so that a pause of this process is not taken for its silence


async def serve_agent(
    sock: socket.socket,
    view: Callable[[], ClusterView],
    not_ready: Callable[[], str],
    on_event: Callable[[GossipEvent], None],
) -> None:
    """Answer at a bound socket until cancelled; then close it.

    `not_ready` says why this node should get no viewers. `on_event` learns when a balancer stops asking, and returns.
    """
    balancers = BoundedDict[str, _Balancer](_BALANCERS_MAX)  # by address

    def answer(accepted: socket.socket, address: str) -> None:
        before = balancers.get(address, _Balancer())
        balancers.put(address, _Balancer(before.checks + 1))
        if before.checks >= _CHECKS_MIN and before.silent_s >= SILENT_AFTER_S:
            on_event(GossipEvent("balancer", address, f"balancer {address} is back", time.monotonic()))
        with accepted, suppress(OSError):  # HAProxy may be gone already
            # Unlike `down`, `drain` lets HAProxy finish the responses in flight.
            accepted.send(b"drain\n" if not_ready() else b"ready %d%%\n" % proxy_weight(view()))

    try:
        async with asyncio.TaskGroup() as tasks:
            tasks.create_task(accept_connections("agent", {sock: answer}))
            while True:
                await asyncio.sleep(1)
                for address, balancer in balancers.items():
                    balancer.silent_s += 1
                    if balancer.checks >= _CHECKS_MIN and balancer.silent_s == SILENT_AFTER_S:
                        text = f"balancer {address} is lost, last heard {SILENT_AFTER_S} s ago"
                        on_event(UrgentEvent("balancer", address, text, time.monotonic()))
    except asyncio.CancelledError:
        sock.close()
        raise
