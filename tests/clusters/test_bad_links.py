"""Links that lose datagrams cost no member. The degradation level follows them, but not links that flap."""

import asyncio
import logging
import random
import time

import pytest

from netns.hosts import DELHI, HOSTS, MUMBAI, OUTSIDE_MUMBAI
from wait import until

pytestmark = pytest.mark.nightly

FAULT_S, FLAPPING_S, DWELL_S = 15, 120, 10
RECOVERED_WITHIN_S, DEGRADED_WITHIN_S, CLEAR_WITHIN_S = 15, 90, 180


class Network:
    """Drops datagrams when they arrive."""

    def __init__(self, cluster):
        self.nodes = {host: cluster.nodes[host.name].node for host in HOSTS}
        self._percent = {}  # by address of the source, and target
        self._dropped = 0
        self._rng = random.Random()
        for host, node in self.nodes.items():
            node.gossip.receive_datagram = self._lossy(host, node.gossip.receive_datagram)

    def drop(self, percent, sources, targets):
        for source in sources:
            self._percent |= {(self.nodes[source].member.address, target): percent for target in targets}

    def disconnect(self, hosts, others):
        self.drop(100, hosts, others)
        self.drop(100, others, hosts)

    def repair(self):
        assert self._dropped
        self._percent, self._dropped = {}, 0

    def all_are_alive(self):
        return all(len(node.gossip.view().alive) == len(HOSTS) for node in self.nodes.values())

    def _lossy(self, target, receive):
        def receive_or_drop(data, source, *more):
            if 100 * self._rng.random() < self._percent.get((source, target), 0):
                self._dropped += 1
            else:
                receive(data, source, *more)

        return receive_or_drop


@pytest.fixture
async def network(cluster):
    await cluster.start_origin()
    for host in HOSTS:
        await cluster.start_node(host.name, node_zone=host.zone, node_region=host.region, node_isp=host.isp)
    network = Network(cluster)
    await until(network.all_are_alive)
    await asyncio.sleep(3)  # until round trips are measured
    return network


@pytest.fixture
def logged(caplog):
    """Returns the kinds of all events that nodes have logged."""
    caplog.set_level(logging.INFO)
    return lambda: {getattr(record, "kind", "") for record in caplog.records}


async def wait_until_clear(cluster):
    async def all_clear():
        return all([(await cluster.get(host.name, "/v1/monsoon"))["mode"] == "clear" for host in HOSTS])

    await until(all_clear, CLEAR_WITHIN_S, every_s=1)


@pytest.mark.parametrize(
    ("percent", "sources", "targets", "forbidden"),
    [
        (10, HOSTS, HOSTS, {"unreachable", "partition"}),
        (25, HOSTS, HOSTS, {"unreachable", "partition"}),
        (40, HOSTS, HOSTS, {"unreachable"}),
        (50, MUMBAI, OUTSIDE_MUMBAI, {"unreachable"}),
    ],
    ids=["10%", "25%", "40%", "50% from mumbai"],
)
async def test_packet_loss_makes_no_node_unreachable(network, logged, percent, sources, targets, forbidden):
    network.drop(percent, sources, targets)
    await asyncio.sleep(FAULT_S)
    network.repair()
    await until(network.all_are_alive, RECOVERED_WITHIN_S)
    assert not logged() & forbidden


async def test_two_cities_without_a_link_stay_in_one_cluster_through_a_third(network, logged):
    network.disconnect(MUMBAI, DELHI)
    await asyncio.sleep(FAULT_S)
    network.repair()
    await until(network.all_are_alive, RECOVERED_WITHIN_S)
    assert not logged() & {"unreachable", "partition"}


async def test_two_hosts_without_a_link_do_not_suspect_each_other(network, logged):
    network.disconnect(MUMBAI[:1], DELHI[:1])
    await asyncio.sleep(FAULT_S)
    network.repair()
    assert network.all_are_alive()
    assert not logged() & {"suspect", "unreachable", "partition"}


async def test_nobody_is_suspected_by_the_own_side_of_a_partition(network, logged):
    network.disconnect(MUMBAI, OUTSIDE_MUMBAI)
    for _ in range(10 * FAULT_S):
        await asyncio.sleep(0.1)
        for side in (MUMBAI, OUTSIDE_MUMBAI):
            assert all(
                network.nodes[host].gossip.view().node(other.name).alive for host in side for other in side
            )
    assert logged() & {"suspect", "unreachable", "partition"} == {"suspect", "partition"}
    assert [node.monsoon.level for node in network.nodes.values()] == [2 * (host in MUMBAI) for host in HOSTS]


async def test_flapping_link_changes_the_level_at_most_twice(cluster, network, logged):
    for _ in range(FLAPPING_S // 3):
        network.disconnect(MUMBAI, OUTSIDE_MUMBAI)
        await asyncio.sleep(1)
        network.repair()
        await asyncio.sleep(2)
    await wait_until_clear(cluster)
    assert max([await cluster.metric(host.name, "edge_monsoon_transitions_total") for host in HOSTS]) <= 2
    assert "unreachable" not in logged()
    assert network.all_are_alive()


async def test_city_with_packet_loss_degrades_and_recovers(cluster, network, logged):
    def levels():
        return [network.nodes[host].monsoon.level for host in MUMBAI]

    async def delhi_knows_it():
        zones = (await cluster.get(DELHI[0].name, "/v1/monsoon"))["zones"]
        return [zone["level"] for zone in zones if zone["zone"] == "mumbai"] == [1]

    network.drop(40, MUMBAI, HOSTS)
    network.drop(40, OUTSIDE_MUMBAI, MUMBAI)
    await until(lambda: all(levels()), DEGRADED_WITHIN_S)
    assert max(levels()) <= (2 if "partition" in logged() else 1)  # such a loss may look like a partition
    await until(delhi_knows_it, DWELL_S)
    network.repair()
    repaired_at = time.time()
    await wait_until_clear(cluster)
    for host in MUMBAI:
        last = (await cluster.get(host.name, "/v1/monsoon"))["transitions"][-1]
        assert (last["from"], last["to"]) == ("watch", "clear")
        assert last["time"] - repaired_at >= 2 * DWELL_S  # the time that the warning state lasts
    assert "unreachable" not in logged()
