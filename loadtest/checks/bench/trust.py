"""How much of a flood of datagrams from one member a node decrypts."""

from collections.abc import Iterator

from edge.wire.compress import default_compressor
from edge.wire.errors import Drop
from edge.wire.frame import SESSION_BYTES, Encryptor
from edge.wire.keys import KeyRing
from edge.wire.messages import Loads, encode, join
from loadtest.checks.bench.gossip_feed import GossipFeed
from loadtest.checks.bench.rows import Row
from loadtest.simulations.gossip.world import CLUSTER

_NODES = 12
_FLOOD_PER_S, _FLOOD_S = 5000, 6.0


def flood() -> Iterator[Row]:
    """`gossip.flood`: one member sends valid datagrams far above the rate limit."""
    node = GossipFeed(_NODES, 0.0, 0.0).node
    source = node.view().nodes[-1].member.address
    encryptor = Encryptor(KeyRing.insecure(CLUSTER), CLUSTER, bytes(SESSION_BYTES), default_compressor())
    count = int(_FLOOD_PER_S * _FLOOD_S)
    for number in range(count):
        data = encryptor.encrypt(join([encode(Loads([]))]))
        node.receive_datagram(data, source, 1.0 + number / _FLOOD_PER_S)
    decrypted_per_s = (count - node.counters.dropped[Drop.FLOOD]) / _FLOOD_S
    text = f"{_FLOOD_PER_S:,} datagrams a second from one member, sim: datagrams that are decrypted"
    yield Row("gossip.flood.read", text, decrypted_per_s, "datagrams/s", 150)
