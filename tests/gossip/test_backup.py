"""What the backup path carries across a partition, and what it must not."""

import pytest

from edge.config import GossipConfig
from edge.gossip.purges import Order
from edge.model import HARD, EventKind, Load, Status
from edge.state.orders.purges import SavedPurges
from edge.wire.compress import default_compressor
from edge.wire.errors import Drop
from edge.wire.frame import Encryptor
from edge.wire.keys import KeyRing
from edge.wire.messages import Claim, encode, join
from loadtest.simulations.gossip.partition import two_sides
from loadtest.simulations.gossip.world import CLUSTER, SATELLITE_S, World

pytestmark = pytest.mark.sim

NODES = 12
DAY_S = 86_400


class WorldWithBackup(World):
    """Nodes that know each other, and have a second network."""

    def __init__(self, config=None, *, backup=True):
        super().__init__(1, config, backup=backup)
        self.add_hosts(NODES)
        self.start_all()
        for host in self.running():
            self.update_load(host, Load(1, 2, 3, capacity=4, health=100, lag_ms=0))
        self.run(2)

    def split(self):
        """Partition the cluster. Return the hosts of both sides once they have noticed it."""
        side = two_sides(self)
        side_at = {host.address: side[host.name] for host in self.hosts.values()}
        self.network.blocked = lambda source, target: side_at[source] != side_at[target]
        self.run_until(lambda: all(partition(host) for host in self.running()), 10)
        self.run(1)
        return [[host for host in self.running() if side[host.name] == one] for one in (True, False)]

    def create(self, host, key):
        event = host.node.create_event(EventKind.PURGE, key, "", DAY_S, host.local_time(self.now))
        self.flush(host)
        return event

    def apply(self):
        """Apply all events at all nodes."""
        for host in self.running():
            while event := host.node.next_durable():
                host.node.confirm_durable(event, host.local_time(self.now))
            self.flush(host)

    def time_until_known(self, event, hosts, timeout_s):
        return self.run_until(lambda: all(event in host.node.durables() for host in hosts), timeout_s)


def partition(host):
    return host.node.view().partition


@pytest.mark.parametrize("backup", [True, False])
def test_purge_crosses_a_partition_only_on_the_backup_path(backup):
    cluster = WorldWithBackup(backup=backup)
    first, second = cluster.split()
    event = cluster.create(first[0], "prefix:/live/")
    seconds = cluster.time_until_known(event, second, 10)
    assert SATELLITE_S < seconds < 1 if backup else seconds is None


def test_partition_stays_declared_and_acknowledgements_cross_it():
    cluster = WorldWithBackup()
    first, second = cluster.split()
    idents = [partition(host).ident for host in first + second]
    event = cluster.create(first[0], "prefix:/live/")

    def all_acknowledged():
        cluster.apply()
        return all(len(host.node.reached(event)) == NODES for host in (first[0], second[0]))

    assert cluster.run_until(all_acknowledged, 30, step_s=0.1) is not None
    assert [partition(host).ident for host in first + second] == idents
    assert all(len(host.node.view().alive) == len(first) for host in first)
    sizes = []
    cluster.backup.on_send = lambda _source, _target, data: sizes.append(len(data))
    cluster.run(10)
    assert sizes, "loads are still exchanged"
    assert max(sizes) < 200, "acknowledged events are not sent again"


@pytest.mark.nightly
def test_budget_limits_the_bytes_and_new_events_still_arrive():
    cluster = WorldWithBackup(GossipConfig(backup_kbps=8))
    first, second = cluster.split()
    start, counters = cluster.now, [host.node.counters for host in first]
    before = [one.backup_bytes_sent for one in counters]
    for number in range(200):
        cluster.create(first[number % len(first)], f"url:/live/{number}" + "x" * 400)
        cluster.run(0.05)
    sent = [one.backup_bytes_sent - earlier for one, earlier in zip(counters, before, strict=True)]
    assert max(sent) <= 1000 * (cluster.now - start + 2)
    assert sum(one.backup_over_budget for one in counters) > 0
    last = cluster.create(first[0], "url:/live/last")
    assert cluster.time_until_known(last, second, 60) is not None


def test_claims_and_invalid_datagrams_are_ignored():
    cluster = WorldWithBackup()
    first, second = cluster.split()
    node, lost, now = first[0].node, second[0].node.member, first[0].local_time(cluster.now)
    version, received = node.view().version, node.counters.backup_received
    encryptor = Encryptor(KeyRing.insecure(CLUSTER), CLUSTER, b"8 bytes!", default_compressor())
    refutation = encode(Claim(lost.name, lost.incarnation + 1, Status.ALIVE, lost.name))
    node.backup.receive(encryptor.encrypt(join([refutation])), second[0].address, now)
    node.backup.receive(b"junk" * 20, second[0].address, now)
    assert node.status_of(lost.name) is Status.SUSPECT
    assert node.view().version == version
    counters = node.counters
    assert (counters.backup_foreign, counters.dropped[Drop.VERSION]) == (1, 1)
    assert counters.backup_received == received + 2


def test_single_isolated_node_exchanges_events_though_the_others_see_no_partition():
    cluster = WorldWithBackup()
    isolated, *others = cluster.running()
    cluster.network.blocked = lambda source, target: isolated.address in (source, target)
    cluster.run(20)
    assert partition(isolated)
    assert not any(partition(host) for host in others)
    assert cluster.time_until_known(cluster.create(others[0], "prefix:/live/"), [isolated], 10) is not None
    assert cluster.time_until_known(cluster.create(isolated, "prefix:/live/mumbai/"), others, 5) is not None


def test_purges_are_copied_for_the_other_side_and_leave_room_for_settings():
    cluster = WorldWithBackup(GossipConfig(events_max=320))
    for host in cluster.running():
        host.node.start_purges(
            SavedPurges([], [], 0), host.local_time(cluster.now), catch_up=False, had_peers=False
        )
    (sender, *_), (receiver, *_) = cluster.split()
    orders = [Order(f"url:/{number}", HARD, DAY_S) for number in range(300)]
    sender.node.purges.create(orders, sender.local_time(cluster.now))
    cluster.flush(sender)
    assert cluster.run_until(lambda: len(receiver.node.durables()) == 280, 60)
    sender.node.create_event(EventKind.SCHEDULE, "event:final", "", DAY_S, sender.local_time(cluster.now))
    assert not any(receiver.node.trust.faults.values())
