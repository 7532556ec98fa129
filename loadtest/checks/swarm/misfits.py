"""Faults of configuration and software: two processes with one name, and malformed member records."""

import random
from collections.abc import Callable
from functools import partial

import orjson

from edge.model import Address, GossipEvent
from edge.wire.compress import default_compressor
from edge.wire.frame import Encryptor
from edge.wire.keys import KeyRing
from edge.wire.messages import encode_record
from loadtest.checks.swarm.scenario import CopyName, SendMalformed
from loadtest.simulations.gossip.world import CLUSTER, Host, World

_RESTART_S = 1.0  # until an orchestrator restarts a process that lost its name
_BAD_VALUES = (  # by position in a member record; no record with one of them is valid
    (0, ("", "x" * 300, None, 7)),  # name
    (1, (-1, 2**63, 1.5, "1")),  # incarnation
    (2, (9, -1, None, "alive")),  # status
    (3, ("", "x" * 300, None, ["10.0.0.1"])),  # host
    (4, (70_000, -1, "7700", None)),  # port
    (5, ("http://" + "x" * 300, None, 1)),  # admin URL
    (10, ({"a": 1}, {"a" * 300: "b"}, "a=b")),  # tags
)


class CopiedProcess:
    """A second process with the name of a host, as after a copied configuration. It is restarted whenever it ends.

    Args:
        world: where it runs.
        fault: its name, address and duration.
        seeds: through which it joins.
    """

    def __init__(self, world: World, fault: CopyName, seeds: list[Address], address: Address) -> None:
        original = world.hosts[f"edge-{fault.node}"]
        self.host = Host(original.name, original.place, address, skew_s=original.skew_s)
        self._world = world
        self._seeds = seeds
        self._stopped = False
        self.start()

    def start(self) -> None:
        """Start the process unless the fault is over."""
        if not self._stopped and self.host.node is None:
            self._world.start_process(self.host, self._seeds, f"copy of {self.host.name}")

    def on_event(self, event: GossipEvent) -> None:
        """End the process when it learns that another one has its name, and start it again later."""
        if event.kind == "conflict":
            self._world.clock.call_at(self._world.now, partial(self._end, self.host.start_count))

    def stop(self) -> None:
        """End it for good."""
        self._stopped = True
        self._world.end_process(self.host)

    def _end(self, start_count: int) -> None:
        if self.host.start_count == start_count:
            self._world.end_process(self.host)
            self._world.clock.call_at(self._world.now + _RESTART_S, self.start)


def send_malformed(
    world: World, fault: SendMalformed, seed: int, trace: Callable[[str], None] = lambda _: None
) -> None:
    """Send datagrams with malformed member records, encrypted with the cluster's key, from one host to all others."""
    host, rng = world.hosts[f"edge-{fault.node}"], random.Random(f"{seed}:malformed:{fault!r}")
    if host.node is None or host.paused:
        return
    world.sessions += 1
    encryptor = Encryptor(KeyRing.insecure(CLUSTER), CLUSTER, rng.randbytes(8), default_compressor())
    others = [one for one in world.hosts.values() if one is not host]
    for _ in range(fault.count):
        payload = malformed_record(encode_record(world.member(rng.choice(others))), rng)
        trace(payload.decode())
        target = rng.choice(others).address
        world.network.send(host.address, target, encryptor.encrypt(payload))


def malformed_record(record: bytes, rng: random.Random) -> bytes:
    """A payload with a valid record of which one field was damaged."""
    announce = orjson.loads(record)
    position, values = rng.choice(_BAD_VALUES)
    announce[1][position] = rng.choice(values)
    return orjson.dumps([announce])
