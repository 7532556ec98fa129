"""Bulk syncs over the virtual network: as on a TCP connection, loss only delays them, and a partition stops them."""

import random
from typing import TYPE_CHECKING

from edge.gossip import GossipNode
from edge.gossip.bulk import BulkFetch
from edge.gossip.bulk_server import RETRY_AFTER_S, Answer, Verdict
from loadtest.simulations.gossip.clock import Action

if TYPE_CHECKING:
    from loadtest.simulations.gossip.world import Host, World

_BYTES_PER_S = 12.5e6  # of one connection: 100 Mb/s
_RETRANSMIT_S = 0.2  # the shortest retransmission timeout of Linux
_PAUSED_S = 0.05  # until we try again at a process that is paused


class BulkTransfer:
    """One request and its response. Each step checks again that the network is open and both processes run."""

    def __init__(self, world: World, client: Host, fetch: BulkFetch) -> None:
        self._world = world
        self._client, self._node = client, client.node
        self._fetch = fetch
        self._server: GossipNode | None = None
        self._rng = random.Random(f"{world.seed}:transfer:{client.name}:{client.start_count}:{fetch.serial}")

    def start(self) -> None:
        """Connect and send the request; if the peer cannot be reached, the node's own timeout ends the sync."""
        if self._open():
            self._after(3 * self._delay_s(), self._request)

    def _request(self) -> None:
        host = self._world.host_at(self._fetch.peer)
        if not self._open() or host is None:
            return
        if host.node is None:
            if self._world.icmp_errors:
                self._after(self._delay_s(), self._failed)
            return
        if host.paused:
            self._after(_PAUSED_S, self._request)
            return
        self._server = host.node
        answer = host.node.bulk_server.answer(self._fetch.request, host.local_time(self._world.now))
        self._world.flush(host)
        match answer.verdict:
            case Verdict.SERVED:
                self._send_frame(answer, self._delay_s())
            case Verdict.BUSY:
                hints = b"".join(answer.frames)
                self._after(self._delay_s(), lambda: self._server_busy(hints))
            case Verdict.MISDIRECTED | Verdict.REFUSED:
                self._after(self._delay_s(), self._failed)

    def _send_frame(self, answer: Answer, delay_s: float) -> None:
        """Let the server send the next frame; only the first has the network's delay, the others follow directly."""
        host = self._world.host_at(self._fetch.peer)
        if host is None or host.node is not self._server or not self._open():
            answer.close()
        elif host.paused:
            self._after(_PAUSED_S, lambda: self._send_frame(answer, delay_s))
        elif (frame := next(answer.frames, None)) is None:
            answer.close()
            self._after(delay_s, self._done)
        else:
            lost = self._rng.random() < self._world.network.quality.loss
            send_s = len(frame) / _BYTES_PER_S + (_RETRANSMIT_S if lost else 0.0)
            self._after(delay_s + send_s, lambda: self._receive_frame(answer, frame))

    def _receive_frame(self, answer: Answer, frame: bytes) -> None:
        node = self._running_node()
        if node is None and self._alive():
            self._after(_PAUSED_S, lambda: self._receive_frame(answer, frame))
        elif node and node.bulk.frame(self._fetch, frame, self._client.local_time(self._world.now)):
            self._world.flush(self._client)
            self._send_frame(answer, 0.0)
        else:
            answer.close()
            self._flush()

    def _done(self) -> None:
        if node := self._running_node():
            node.bulk.done(self._fetch, self._client.local_time(self._world.now))
            self._flush()

    def _failed(self) -> None:
        if node := self._running_node():
            node.bulk.failed(self._fetch, self._client.local_time(self._world.now))
            self._flush()

    def _server_busy(self, hints: bytes) -> None:
        if node := self._running_node():
            now = self._client.local_time(self._world.now)
            node.bulk.turned_away(self._fetch, RETRY_AFTER_S, hints, now)
            self._flush()

    def _flush(self) -> None:
        if self._alive():
            self._world.flush(self._client)

    def _alive(self) -> bool:
        return self._node is not None and self._client.node is self._node

    def _running_node(self) -> GossipNode | None:
        """The process that sent the request, unless it has ended or is paused."""
        return self._node if self._alive() and not self._client.paused else None

    def _open(self) -> bool:
        """Whether the client runs, and the network passes packets in both directions."""
        client, server, blocked = self._client.address, self._fetch.peer, self._world.network.blocked
        return self._alive() and not blocked(client, server) and not blocked(server, client)

    def _delay_s(self) -> float:
        return self._world.delay_s(self._client.address, self._fetch.peer)

    def _after(self, seconds: float, action: Action) -> None:
        self._world.clock.call_at(self._world.now + seconds, action)
