"""One production gossip node that receives the load reports of a large cluster."""

import random

from edge.config import GossipConfig
from edge.gossip import GossipNode
from edge.gossip.node import Identity
from edge.model import Load, first_version
from edge.wire.compress import default_compressor
from edge.wire.frame import SESSION_BYTES, Encryptor
from edge.wire.keys import KeyRing
from edge.wire.messages import LoadRow, Loads, encode, join
from loadtest.simulations.gossip.world import CLUSTER, World

CAPACITY = 250_000
_ROWS = 25  # loads in one datagram


def random_load(rng: random.Random) -> Load:
    """The load of a node that is between half and three quarters full."""
    streams = rng.randrange(CAPACITY // 2, CAPACITY * 3 // 4)
    return Load(streams, 8_000_000, 90_000, CAPACITY, health=100, lag_ms=1)


class GossipFeed:
    """A node of a cluster of `members`, and the datagrams that the others would send it: `loads_per_s` in all.

    The timers of the node do not run, so it suspects nobody.
    """

    def __init__(self, members: int, loads_per_s: float, now: float) -> None:
        world = World(1)
        world.add_hosts(members)
        records = [world.member(host) for host in world.hosts.values()]
        ring, self._rng = KeyRing.insecure(CLUSTER), random.Random(1)
        identity = Identity(records[0], CLUSTER, ring, b"feedfeed")
        self.node = GossipNode(identity, GossipConfig(), self._rng, now)
        self.node.acquaint(records, now)
        self.sent = 0  # loads, after the first one of each member
        self._others, self._loads_per_s, self._start = records[1:], loads_per_s, now
        self._encryptor = Encryptor(ring, CLUSTER, bytes(SESSION_BYTES), default_compressor())
        self.node.update_load(random_load(self._rng), now)
        for first in range(0, len(self._others), _ROWS):
            self._send(first, min(_ROWS, len(self._others) - first), now)

    def send_until(self, now: float) -> None:
        """Deliver all load reports that are due until `now`."""
        while self.sent + _ROWS <= (now - self._start) * self._loads_per_s:
            self._send(len(self._others) + self.sent, _ROWS, now)
            self.sent += _ROWS
            self.node.datagrams_to_send(now)

    @property
    def applied(self) -> int:
        """Loads that the node has applied, after the first one of each member."""
        loads = {one.name: one.load for one in self.node.view().nodes}
        first = {one.name: first_version(one.incarnation) + 1 for one in self._others}
        return sum(load.version - first[name] for name, load in loads.items() if load and name in first)

    def _send(self, first: int, count: int, now: float) -> None:
        """Deliver one datagram with new loads of the next `count` members in turn."""
        rows = []
        for number in range(first, first + count):
            member = self._others[number % len(self._others)]
            version = first_version(member.incarnation) + 1 + number // len(self._others)
            rows.append(LoadRow(member.name, version, random_load(self._rng)))
        source = self._others[first % len(self._others)].address  # a single sender would be rate-limited
        self.node.receive_datagram(self._encryptor.encrypt(join([encode(Loads(rows))])), source, now)
