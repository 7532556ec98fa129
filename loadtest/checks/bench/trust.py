"""How much one member can harm the others: by lies, in the simulator, and by a flood, at one production node."""

import time
from collections.abc import Iterator
from typing import Any

from edge.wire.compress import default_compressor
from edge.wire.errors import Drop
from edge.wire.frame import SESSION_BYTES, Encryptor
from edge.wire.keys import KeyRing
from edge.wire.messages import Loads, encode, join
from loadtest.checks.bench.gossip_feed import GossipFeed
from loadtest.checks.bench.rows import Row, rows_about
from loadtest.simulations.gossip.world import CLUSTER
from loadtest.simulations.liars.lies import HARMLESS, LIES, NODES, measure_lie

_FLOOD_PER_S, _FLOOD_S = 5000, 6.0
_LIMIT_AFTER_S = 2.0  # the rate limiter allows a burst at first


def liars() -> Iterator[Row]:
    """`gossip.liar`: the effect of each lie."""
    for name, lie in LIES.items():
        effect = measure_lie(lie)
        figures: list[tuple[Any, ...]] = [
            ("shift", "viewers whom the lie sent to another node", 100 * effect.shifted, "%", 5),
            ("wronged", "honest nodes quarantined", len(effect.wronged), "nodes", 0),
        ]
        if name not in HARMLESS:
            never = float("inf")
            figures += [
                ("shunned", "time until all others quarantine it", effect.quarantined_s or never, "s", 10),
                ("believed", "time after the lie until all trust it again", effect.released_s or never, "s"),
            ]
        yield from rows_about(f"one of {NODES} nodes lies ({name}), sim", f"gossip.liar.{name}", *figures)


def flood() -> Iterator[Row]:
    """`gossip.flood`: one member sends valid datagrams far above the rate limit."""
    node = GossipFeed(NODES, 0.0, 0.0).node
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
