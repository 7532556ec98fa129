"""Connects the gossip engine, which does no IO, to a UDP socket and a timer.

The socket reports refused datagrams (IP_RECVERR) as an error state of its descriptor. libuv stops watching a descriptor
in this state, and its UDP transport crashes. So the event loop watches an epoll descriptor, which watches the socket.
"""

import asyncio
import selectors
import socket
import time
from collections.abc import Callable
from dataclasses import dataclass

from edge.gossip import GossipNode
from edge.model import Address, GossipEvent
from edge.net.near_addresses import NearAddresses
from edge.net.sockets import RECEIVE_BYTES, refused_addresses, send_datagram
from edge.wire.frame import DATAGRAM_MAX_BYTES

_TIMER_SLACK_S = 0.0005
_TIMER_ROUNDING_S = 0.001  # uvloop rounds to milliseconds; a timer must not fire too early
_DATAGRAMS_MAX = 256  # that are received before other tasks may run


@dataclass(eq=False, repr=False)
class GossipTransport:
    """Passes datagrams and timer events to a `GossipNode`, and sends its datagrams."""

    node: GossipNode  # the gossip engine
    sock: socket.socket  # a bound UDP socket (`edge.net.sockets.bind`), which `close` closes
    on_event: Callable[[GossipEvent], None]  # called with each event of the node
    on_change: Callable[[], None] = lambda: None  # called whenever there may be new durable events

    def __post_init__(self) -> None:
        self.near = NearAddresses(self.node.member_at)
        self.send_errors = 0
        self._loop: asyncio.AbstractEventLoop | None = None  # None: not running
        self._selector = selectors.EpollSelector()
        self._selector.register(self.sock, selectors.EVENT_READ)
        self._timer: asyncio.TimerHandle | None = None
        self._timer_at = 0.0

    def start(self) -> None:
        """Start to receive datagrams and to handle timers, in the running loop."""
        self._loop = asyncio.get_running_loop()
        self._loop.add_reader(self._selector.fileno(), self._on_readable)
        self.pump()

    def close(self) -> None:
        """Close the socket. Nothing is sent any more."""
        if self._timer:
            self._timer.cancel()
        if self._loop:
            self._loop.remove_reader(self._selector.fileno())
            self._loop = None
        self._selector.close()
        self.sock.close()

    def pump(self) -> None:
        """Send waiting datagrams, report events and set the timer. Call it after each call that changes the node."""
        if self._loop is None:
            return
        self.on_change()
        for data, address in self.node.datagrams_to_send(time.monotonic()):
            self._send(data, address)
        while event := self.node.next_event():
            self.on_event(event)
        self._set_timer(self._loop)

    def _on_readable(self) -> None:
        now = time.monotonic()
        for _ in range(_DATAGRAMS_MAX):
            try:
                data, source = self.sock.recvfrom(RECEIVE_BYTES)
            except BlockingIOError:
                break
            except OSError:  # an earlier datagram was refused; `_report_refused` finds out by whom
                continue
            self.node.receive_datagram(data, self.near.recorded(Address(*source[:2])), now)
        self._report_refused(now)
        self.pump()

    def _report_refused(self, now: float) -> None:
        for address in dict.fromkeys(refused_addresses(self.sock)):
            self.node.report_refused(self.near.recorded(address), now)

    def _send(self, data: bytes, address: Address) -> None:
        """Send a datagram. If that fails it is counted and dropped, which gossip tolerates."""
        assert len(data) <= DATAGRAM_MAX_BYTES, f"datagram of {len(data)} bytes"
        self.send_errors += not send_datagram(self.sock, data, self.near.own(address))

    def _set_timer(self, loop: asyncio.AbstractEventLoop) -> None:
        due = self.node.next_timer()
        if due is None or (self._timer and self._timer_at <= due + _TIMER_SLACK_S):
            return
        if self._timer:
            self._timer.cancel()
        self._timer_at = due
        self._timer = loop.call_later(max(0.0, due - time.monotonic()) + _TIMER_ROUNDING_S, self._on_timer)

    def _on_timer(self) -> None:
        self._timer = None
        try:
            self.node.handle_timer(time.monotonic())
        finally:
            self.pump()
