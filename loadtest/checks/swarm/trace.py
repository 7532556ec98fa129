"""Prints what happens in a run: faults, events of the nodes, and every datagram with its messages."""

from collections.abc import Callable

from edge.model import Address
from edge.wire.compress import default_compressor
from edge.wire.frame import Decryptor
from edge.wire.keys import KeyRing
from edge.wire.messages import decode, encode
from loadtest.simulations.gossip.world import CLUSTER


class Tracer:
    """Prints lines that begin with the virtual time."""

    def __init__(self, now: Callable[[], float]) -> None:
        self._now = now
        self._decryptor = Decryptor(KeyRing.insecure(CLUSTER), CLUSTER, default_compressor())

    def print(self, text: str) -> None:
        """Print one line."""
        print(f"{self._now():10.4f} {text}")

    def print_datagram(self, source: Address, target: Address, data: bytes) -> None:
        """Print a datagram with its decrypted messages."""
        messages = b" ".join(encode(one) for one in decode(self._decryptor.decrypt(data))).decode()
        self.print(f"{source.host} → {target.host} {len(data)} B {messages}")
