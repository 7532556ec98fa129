"""Bulk syncs in the simulator: production code over a simulated connection that may fail."""

from collections import Counter

import pytest

from edge.config import GossipConfig
from edge.gossip.bulk import IDLE_S
from edge.model import Durable, EventKind
from loadtest.simulations.gossip.network import LinkQuality
from loadtest.simulations.gossip.world import EPOCH_S, World

EVENTS = 5000


class NodesWithEvents:
    """Nodes that know each other and have the same events; `joining` are further hosts."""

    def __init__(self, nodes=5, joining=1, events=EVENTS, icmp_errors=False, seed=1):
        self.world = World(seed, GossipConfig(events_max=8192), icmp_errors=icmp_errors)
        self.world.add_hosts(nodes + joining)
        hosts = list(self.world.hosts.values())
        self.old, self.joining = hosts[:nodes], hosts[nodes:]
        for host in self.old:
            self.world.start(host.name, [])
        self.world.introduce_all()
        at = EPOCH_S * 1000 << 16
        for host in self.old:
            for n in range(events):
                event = Durable(EventKind.PURGE, f"url:/{n}", at + n, "edge-0", 86_400)
                host.node._events._log.merge(event, EPOCH_S * 1000)
            self.world.flush(host)

    def join(self):
        for host in self.joining:
            self.world.start(host.name, [one.address for one in self.old[:3]])

    def synced_s(self, timeout_s):
        """Seconds until all nodes have the same state, or None."""
        nodes = [host.node for host in (*self.old, *self.joining)]
        return self.world.run_until(lambda: len({node._sync.digest for node in nodes}) == 1, timeout_s)

    def on_first_frame(self, action):
        """Call `action` with the first joining host once it has received a part of the events."""
        [host], called = self.joining, []

        def after_step(_):
            if not called and host.node and host.node.counters.bulk_bytes_received > 1000:
                called.append(True)
                action(host)

        self.world.after_step = after_step


def total(hosts, counter):
    return sum(getattr(host.node.counters, counter) for host in hosts if host.node)


@pytest.mark.parametrize(("loss", "synced_s"), [(0.0, 0.5), (0.25, 10)])
def test_new_node_fetches_all_events(loss, synced_s):
    cluster = NodesWithEvents()
    cluster.world.run(1)
    cluster.world.network.quality = LinkQuality(loss=loss)
    cluster.join()
    assert cluster.synced_s(10) < synced_s
    assert total(cluster.joining, "bulk_done") == 1
    assert total(cluster.old, "bulk_bytes_sent") == total(cluster.joining, "bulk_bytes_received")


@pytest.mark.parametrize("icmp_errors", [True, False])
def test_another_server_replaces_one_that_crashes(icmp_errors):
    cluster, crashed = NodesWithEvents(icmp_errors=icmp_errors), []
    world, [new] = cluster.world, cluster.joining

    def crash_server(_):
        [server] = [host for host in cluster.old if host.node.counters.bulk_served]
        crashed.append(server.name)
        world.clock.call_at(world.now, lambda: world.crash(server.name))

    cluster.on_first_frame(crash_server)
    cluster.join()
    assert world.run_until(lambda: len(new.node.durables()) == EVENTS, 10) is not None
    assert crashed
    assert new.node.counters.bulk_failed == 1


def test_interrupted_sync_is_repeated():
    cluster, blocked = NodesWithEvents(), []
    cluster.world.network.blocked = lambda source, target: bool({source, target} & {*blocked})
    cluster.on_first_frame(lambda new: blocked.append(new.address))
    cluster.join()
    assert cluster.synced_s(IDLE_S + 1) is None
    assert total(cluster.joining, "bulk_failed") == 1
    blocked.clear()
    assert cluster.synced_s(20) is not None


def test_paused_node_continues_later():
    cluster = NodesWithEvents()
    world = cluster.world

    def pause(new):
        world.pause(new.name)
        world.clock.call_at(world.now + 0.5, lambda: world.resume(new.name))

    cluster.on_first_frame(pause)
    cluster.join()
    assert cluster.synced_s(10) is not None


def test_many_new_nodes_choose_different_servers():
    """In three runs, forty nodes join twelve through three seeds."""
    served = Counter()
    for seed in range(3):
        cluster = NodesWithEvents(nodes=12, joining=40, events=300, seed=seed)
        cluster.world.run(12)  # old nodes serve only after some time
        cluster.join()
        assert cluster.synced_s(10) < 2
        assert total(cluster.joining, "bulk_done") >= 36
        served.update({host.name: host.node.counters.bulk_served for host in cluster.old})
    assert max(served.values()) < 60
    assert served.total() >= 120
