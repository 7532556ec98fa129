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


@dataclass(eq=False, repr=False)
class Agent:
    """Answers the balancers, and so knows which of them live."""

    view: Callable[[], ClusterView]
    not_ready: Callable[[], str]  # why this node should get no viewers
    on_event: Callable[[GossipEvent], None]  # learns when a balancer stops asking, and when it returns

    def __post_init__(self) -> None:
        self._balancers = BoundedDict[str, _Balancer](_BALANCERS_MAX)  # by address

    def balancers(self) -> dict[str, bool]:
        """For the address of each balancer, whether it still asks."""
        known = (item for item in self._balancers.items() if item[1].checks >= _CHECKS_MIN)
        return {address: balancer.silent_s < SILENT_AFTER_S for address, balancer in known}

    async def serve(self, sock: socket.socket) -> None:
        """Answer at a bound socket until cancelled; then close it."""
        try:
            async with asyncio.TaskGroup() as tasks:
                tasks.create_task(accept_connections("agent", {sock: self._answer}))
                while True:
                    await asyncio.sleep(1)
                    for address, balancer in self._balancers.items():
                        balancer.silent_s += 1
                        if balancer.checks >= _CHECKS_MIN and balancer.silent_s == SILENT_AFTER_S:
                            text = f"balancer {address} is lost, last heard {SILENT_AFTER_S} s ago"
                            self.on_event(UrgentEvent("balancer", address, text, time.monotonic()))
        except asyncio.CancelledError:
            sock.close()
            raise

    def _answer(self, accepted: socket.socket, address: str) -> None:
        before = self._balancers.get(address, _Balancer())
        self._balancers.put(address, _Balancer(before.checks + 1))
        if before.checks >= _CHECKS_MIN and before.silent_s >= SILENT_AFTER_S:
            self.on_event(GossipEvent("balancer", address, f"balancer {address} is back", time.monotonic()))
        with accepted, suppress(OSError):  # HAProxy may be gone already
            # Unlike `down`, `drain` lets HAProxy finish the responses in flight.
            accepted.send(b"drain\n" if self.not_ready() else b"ready %d%%\n" % proxy_weight(self.view()))
