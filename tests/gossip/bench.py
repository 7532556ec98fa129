"""One gossip node, to which a test hands messages and time."""

import random

from edge.config import GossipConfig
from edge.gossip import GossipNode
from edge.gossip.node import Identity
from edge.gossip.trust.signatures import UNSIGNED
from edge.model import Address
from edge.wire.compress import Compressor
from edge.wire.frame import Decryptor, Encryptor
from edge.wire.keys import KeyRing
from edge.wire.messages import decode, encode, join
from virtual_network import member

RING = KeyRing.insecure("test")
PEER = Address("10.0.0.2", 7700)


class Bench:
    """Node 1, and a peer that encrypts messages for it and decrypts its answers."""

    def __init__(self, config=None, signing=UNSIGNED):
        self.member = member("1")
        identity = Identity(self.member, "test", RING, b"session1", signing=signing)
        self.node = GossipNode(identity, config or GossipConfig(), random.Random(1), 0.0)
        self.encryptor = Encryptor(RING, "test", b"session2", Compressor())
        self._decryptor = Decryptor(RING, "test", Compressor())

    def receive(self, *messages, now=1.0, source=PEER):
        frame = self.encryptor.encrypt(join([encode(message) for message in messages]))
        self.node.receive_datagram(frame, source, now)

    def sent(self):
        """Addresses and messages since the latest call."""
        return [
            (address, message)
            for data, address in self.node.datagrams_to_send(1.0)
            for message in decode(self._decryptor.decrypt(data))
        ]
