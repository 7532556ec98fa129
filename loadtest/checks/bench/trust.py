"""What a flood of datagrams from one member costs a node."""

import time
from collections.abc import Iterator

from edge.wire.compress import default_compressor
from edge.wire.errors import Drop
from edge.wire.frame import SESSION_BYTES, Encryptor
from edge.wire.keys import KeyRing
from edge.wire.messages import Loads, encode, join
from loadtest.checks.bench.gossip_feed import GossipFeed
from loadtest.checks.bench.rows import Row, rows_about
from loadtest.simulations.gossip.world import CLUSTER

_NODES = 12
_FLOOD_PER_S, _FLOOD_S = 5000, 6.0
_LIMIT_AFTER_S = 2.0  # the rate limiter allows a burst at first


def flood() -> Iterator[Row]:
    """`gossip.flood`: one member sends valid datagrams far above the rate limit."""
    node = GossipFeed(_NODES, 0.0, 0.0).node
    source = node.view().nodes[-1].member.address
    encryptor = Encryptor(KeyRing.insecure(CLUSTER), CLUSTER, bytes(SESSION_BYTES), default_compressor())
    count = int(_FLOOD_PER_S * _FLOOD_S)
    datagrams = [encryptor.encrypt(join([encode(Loads([]))])) for _ in range(count)]
    cpu_s = 0.0
    for number, data in enumerate(datagrams):
        now = 1.0 + number / _FLOOD_PER_S
        start = time.process_time()
        node.receive_datagram(data, source, now)
        cpu_s += time.process_time() - start if now > 1.0 + _LIMIT_AFTER_S else 0.0
    share = 100 * cpu_s / (_FLOOD_S - _LIMIT_AFTER_S)
    decrypted_per_s = (count - node.counters.dropped[Drop.FLOOD]) / _FLOOD_S
    yield from rows_about(
        f"{_FLOOD_PER_S:,} datagrams a second from one member",
        "gossip.flood",
        ("cpu", "processor time, without the socket", share, "% of a core", 5),
        ("read", "datagrams that are decrypted", decrypted_per_s, "datagrams/s", 150),
    )
