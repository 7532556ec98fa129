"""The demo's network: relays gossip between the cities, and can disconnect them or drop datagrams.

The relay listens on the UDP port that each node advertises; the node itself listens on another port. A datagram for a
node is forwarded from the sender's advertised port, so the nodes do not notice the relay. `fill_relay` does the same
for fills.

Nodes notice a dead process because the kernel refuses its datagrams. So when a node refuses a datagram, the relay
closes that node's advertised port, and the kernel refuses datagrams there too. The port opens again when the node
sends something, or after `REOPEN_S`.
"""

import asyncio
import random
import selectors
import socket
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field

from edge.demo.cluster import DemoNode
from edge.demo.faults import Faults
from edge.demo.ports import HOST
from edge.model import Address, ConfigError
from edge.net.sockets import bind, refused_addresses
from edge.wire.frame import DATAGRAM_MAX_BYTES

REOPEN_S = 1.0
_BATCH = 64  # datagrams read from one port before the next port gets its turn


@dataclass(slots=True)
class RelayCounts:
    """Datagrams by what happened to them."""

    passed: int = 0
    blocked: int = 0
    lost: int = 0
    unknown_sender: int = 0  # from a port of no node
    unsent: int = 0  # refused by the system


@dataclass(slots=True, eq=False)
class _NodeProxy:
    node: DemoNode
    sock: socket.socket | None = None  # None while the port is closed
    reopen_timer: asyncio.TimerHandle | None = field(default=None, repr=False)


class GossipRelay:
    """Relays gossip between the demo's nodes.

    Args:
        nodes: the nodes; the relay listens at `ports.gossip`, the node itself at `ports.node_gossip`.
        faults: returns the active faults; called for each datagram.
        rng: selects the datagrams to drop.
    """

    def __init__(self, nodes: Sequence[DemoNode], faults: Callable[[], Faults], rng: random.Random) -> None:
        self.counts = RelayCounts()
        self._faults = faults
        self._rng = rng
        self._by_port = {node.ports.node_gossip: _NodeProxy(node) for node in nodes}
        self._selector = selectors.EpollSelector()
        self._loop: asyncio.AbstractEventLoop | None = None  # while it runs

    def start(self) -> None:
        """Open all ports, on the running event loop.

        Raises:
            ConfigError: a port is in use.
        """
        self._loop = asyncio.get_running_loop()
        for proxy in self._by_port.values():
            self._open_proxy(proxy)
        self._loop.add_reader(self._selector.fileno(), self._on_readable)

    def close(self) -> None:
        """Close all ports."""
        if self._loop is None:
            return
        self._loop.remove_reader(self._selector.fileno())
        for proxy in self._by_port.values():
            self._close_proxy(proxy)
        self._loop = None
        self._selector.close()

    def _on_readable(self) -> None:
        for key, _ in self._selector.select(0):
            proxy: _NodeProxy = key.data
            for _ in range(_BATCH):
                if proxy.sock is None:
                    break
                try:
                    data, source = proxy.sock.recvfrom(DATAGRAM_MAX_BYTES + 1)
                except BlockingIOError:
                    break
                except OSError:  # a refused datagram; `refused_addresses` below returns its target
                    continue
                self._forward(data, Address(*source[:2]), proxy)
            if proxy.sock:
                self._on_refused(refused_addresses(proxy.sock))

    def _forward(self, data: bytes, source: Address, to: _NodeProxy) -> None:
        sender = self._by_port.get(source.port) if source.host == HOST else None
        if sender is None:
            self.counts.unknown_sender += 1
            return
        faults = self._faults()
        sender_city = sender.node.city
        receiver_city = to.node.city
        if not faults.reaches(sender_city, receiver_city):
            self.counts.blocked += 1
        elif self._rng.random() < faults.loss(sender_city, receiver_city):
            self.counts.lost += 1
        else:
            self._send(data, sender, to)

    def _send(self, data: bytes, sender: _NodeProxy, to: _NodeProxy) -> None:
        if sender.sock is None:  # it sends, so it is alive
            self._reopen_proxy(sender)
        for _ in range(2):
            try:
                if sender.sock:
                    sender.sock.sendto(data, (HOST, to.node.ports.node_gossip))
                    self.counts.passed += 1
                    return
            except ConnectionRefusedError:  # the error of an earlier datagram, now cleared
                continue
            except OSError:
                break
        self.counts.unsent += 1

    def _on_refused(self, refused: Sequence[Address]) -> None:
        for address in refused:
            proxy = self._by_port.get(address.port)
            if proxy and proxy.sock and self._loop:
                self._close_proxy(proxy)
                proxy.reopen_timer = self._loop.call_later(REOPEN_S, self._reopen_proxy, proxy)

    def _open_proxy(self, proxy: _NodeProxy) -> None:
        address = Address(HOST, proxy.node.ports.gossip)
        proxy.sock = bind(address, f"gossip port of {proxy.node.name}", socket.SOCK_DGRAM)
        self._selector.register(proxy.sock, selectors.EVENT_READ, proxy)

    def _reopen_proxy(self, proxy: _NodeProxy) -> None:
        if proxy.reopen_timer:
            proxy.reopen_timer.cancel()
        proxy.reopen_timer = None
        if proxy.sock or self._loop is None:
            return
        try:
            self._open_proxy(proxy)
        except ConfigError:  # another process uses the port at the moment
            proxy.reopen_timer = self._loop.call_later(REOPEN_S, self._reopen_proxy, proxy)

    def _close_proxy(self, proxy: _NodeProxy) -> None:
        if proxy.reopen_timer:
            proxy.reopen_timer.cancel()
            proxy.reopen_timer = None
        if proxy.sock:
            self._selector.unregister(proxy.sock)
            proxy.sock.close()
            proxy.sock = None
