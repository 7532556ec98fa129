import pytest

from edge.wire.messages import BUCKETS
from loadtest.simulations.gossip.internals import core_of
from loadtest.simulations.gossip.world import World

NODES = 12


def tables():
    world = World(1)
    world.add_hosts(NODES)
    world.start_all()
    return world, {name: core_of(host.node).members for name, host in world.hosts.items()}


def test_tables_are_as_if_each_node_had_merged_all_records():
    world, shared = tables()
    records = [host.node.member for host in world.hosts.values()]
    other = World(1)
    other.add_hosts(NODES)
    for name, table in shared.items():
        node = other.start(name, [])
        node.acquaint(records, 0.0)
        merged = core_of(node).members
        assert [peer.member for peer in table.peers()] == [peer.member for peer in merged.peers()]
        assert (table.root, table.bucket_digests) == (merged.root, merged.bucket_digests)
        assert [table.bucket(index) for index in range(BUCKETS)] == [
            merged.bucket(index) for index in range(BUCKETS)
        ]
        assert (table.version, table.counts.by_status) == (merged.version, merged.counts.by_status)
        assert all(table.by_address(one.address).member == one for one in records)


def test_change_at_one_node_does_not_appear_at_others():
    _, shared = tables()
    first, second, *_ = shared.values()
    first.set_partitioned(["edge-7"])
    assert first.is_partitioned("edge-7")
    assert not second.is_partitioned("edge-7")
    with pytest.raises(AttributeError, match="shared"):
        second.peers()[-1].partitioned = True
