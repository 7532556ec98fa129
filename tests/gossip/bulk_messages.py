"""A node that joins through a seed, and the messages of its bulk transfer."""

import random

import msgspec

from edge.config import GossipConfig
from edge.gossip import GossipNode
from edge.gossip.node import Identity
from edge.model import Address, Status
from edge.wire.compress import Compressor
from edge.wire.frame import Encryptor
from edge.wire.keys import KeyRing
from edge.wire.messages import encode, join
from virtual_network import member as plain_member

SEED = Address("10.0.0.1", 7700)
RING = KeyRing.insecure("test")


def member(name, zone="", status=Status.ALIVE):
    """A member with an admin port."""
    record = plain_member(name, zone=zone)
    return msgspec.structs.replace(record, admin=f"http://10.0.0.{name}:7701", status=status)


def start_node(name, ring=RING, **config):
    """A node without a network."""
    session = random.Random(name + repr(ring.keys)).randbytes(8)
    identity = Identity(member(name), "test", ring, session)
    return GossipNode(identity, GossipConfig(**{"events_max": 8192} | config), random.Random(name), 0.0)


def next_fetch(node, now):
    node.handle_timer(now)
    return node.bulk.next()


def request(node, peer, now=1.0):
    """The transfer that a node requests if `peer` has many records."""
    node.acquaint([peer], 0.0)
    assert node.bulk.takes(peer.address, now)
    return next_fetch(node, now + 0.1)


def encrypt(*messages, ring=RING, session=b"session9"):
    return Encryptor(ring, "test", session, Compressor()).encrypt(
        join([encode(message) for message in messages])
    )
