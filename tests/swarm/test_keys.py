"""Rotation of the cluster's keys over a bad network."""

import pytest

from edge.wire.errors import Drop
from edge.wire.keys import KEY_BYTES, KeyRing
from loadtest.simulations.gossip.measure import ChangingLoads
from loadtest.simulations.gossip.network import LinkQuality
from loadtest.simulations.gossip.world import World

pytestmark = pytest.mark.nightly

OLD, NEW = (bytes([number]) * KEY_BYTES for number in (1, 2))
HOSTS = 9


def rotate(world, *keys):
    for host in world.running():
        host.node.keys.rotate_to(KeyRing(keys), host.local_time(world.now))
        world.flush(host)


def test_rotation_during_a_partition_ends_after_it():
    world = World(seed=7)
    world.ring = KeyRing((OLD,))
    world.network.quality = LinkQuality(loss=0.15, duplicate=0.05, reorder_s=0.2)
    world.add_hosts(HOSTS)
    world.start_all()
    ChangingLoads(world, 2)
    world.run(3)
    left = [host.address for host in world.running()][: HOSTS // 3]
    world.network.blocked = lambda source, target: (source in left) != (target in left)
    world.run(1)
    rotate(world, OLD, NEW)
    world.run(5)
    rotate(world, NEW)
    world.run(4)
    nodes = [host.node for host in world.running()]
    assert all(OLD in node.keys.ring.keys for node in nodes)  # unreachable nodes may still use it
    world.network.blocked = lambda _source, _target: False
    world.run(10)
    assert [node.keys.ring.keys for node in nodes] == [(NEW,)] * HOSTS
    assert not any(
        node.counters.dropped[one] for node in nodes for one in (Drop.UNKNOWN_KEY, Drop.AUTHENTICATION)
    )
