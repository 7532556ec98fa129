"""Cities are disconnected from each other, and join again by themselves."""

import asyncio
import logging
import time
from functools import partial

import pytest

from loadtest.load.nodes.network import PROGRAMS
from needs import needs
from netns.hosts import DELHI, HOSTS, MUMBAI, OUTSIDE_MUMBAI, PUNE, other_hosts
from netns.partitions import DETECTED, ENDED, wait_for_event, wait_until_over, wait_until_reported

PARTITION_S = 6.0  # longer than a suspicion

log = logging.getLogger(__name__)  # -o log_cli=true --log-level=INFO shows the figures
pytestmark = needs(*PROGRAMS)


async def wait_until_separated(cluster, *sides):
    """Wait until the nodes of each side know only each other as alive."""
    for side in sides:
        await cluster.wait_until_alive(observers=side, alive=side)


async def test_disconnected_city_is_detected_and_joins_again(cluster):
    disconnected_at = time.time()
    cluster.network.disconnect(MUMBAI, OUTSIDE_MUMBAI)
    detected_s = await wait_for_event(cluster, DETECTED) - disconnected_at
    await wait_until_separated(cluster, MUMBAI, OUTSIDE_MUMBAI)
    await wait_until_reported(cluster, MUMBAI, OUTSIDE_MUMBAI)
    await wait_until_reported(cluster, OUTSIDE_MUMBAI, MUMBAI)
    await asyncio.sleep(PARTITION_S)
    assert not cluster.losses(HOSTS, HOSTS)  # partitioned nodes are no failed nodes
    count_alive = partial(cluster.metric, name="edge_members", status="alive")
    for side, level in ((MUMBAI, 2), (OUTSIDE_MUMBAI, 0)):
        await cluster.wait_until_equal(level, cluster.level, side[:1])
        await cluster.wait_until_equal(len(side), count_alive, side)
    connected_at = time.time()
    cluster.network.repair()
    await cluster.wait_until_alive()
    await wait_until_over(cluster)
    ended_s = await wait_for_event(cluster, ENDED) - connected_at
    log.info("detected by all after %.1f s; ended for all after %.1f s", detected_s, ended_s)


@pytest.mark.nightly
async def test_city_that_can_only_receive_is_separated(cluster):
    """Probes fail in both directions: either the probe or its answer is lost."""
    cluster.network.drop(sources=MUMBAI, targets=OUTSIDE_MUMBAI)
    await wait_until_separated(cluster, OUTSIDE_MUMBAI, MUMBAI)
    await asyncio.sleep(PARTITION_S)
    for side in (MUMBAI, OUTSIDE_MUMBAI):  # mumbai receives suspicions of its nodes, and refutes them
        assert not cluster.losses(side, side)
    await wait_until_separated(cluster, MUMBAI, OUTSIDE_MUMBAI)
    cluster.network.repair()
    log.info("joined %.1f s after the repair", await cluster.wait_until_alive())


@pytest.mark.nightly
async def test_three_sides_join_one_after_another(cluster):
    mumbai_fault = cluster.network.disconnect(MUMBAI, OUTSIDE_MUMBAI)
    other_fault = cluster.network.disconnect(PUNE, DELHI)
    await wait_until_separated(cluster, MUMBAI, PUNE, DELHI)
    await asyncio.sleep(PARTITION_S)
    for side in (MUMBAI, PUNE, DELHI):
        assert not cluster.losses(side, side)
        await wait_until_reported(cluster, side, other_hosts(side))
    cluster.network.repair(other_fault)
    await wait_until_separated(cluster, OUTSIDE_MUMBAI)
    cluster.network.repair(mumbai_fault)
    await cluster.wait_until_alive()
    await wait_until_over(cluster)


@pytest.mark.nightly
async def test_nodes_restarted_during_a_partition_join_as_new_processes(cluster):
    async def incarnations(host):
        members = await cluster.members(host)
        return {name: member["incarnation"] for name, member in members.items()}

    restarted = (PUNE[1], DELHI[2], MUMBAI[2])
    cluster.network.disconnect(MUMBAI, OUTSIDE_MUMBAI)
    await wait_until_separated(cluster, OUTSIDE_MUMBAI)
    before = await incarnations(HOSTS[0])
    for host in restarted:
        await cluster.stop(host)
        cluster.start(host)
        await wait_until_separated(cluster, MUMBAI if host in MUMBAI else OUTSIDE_MUMBAI)
    cluster.network.repair()
    await cluster.wait_until_alive()
    known = [await incarnations(host) for host in HOSTS]
    for host in restarted:
        assert len({members[host.name] for members in known}) == 1
        assert known[0][host.name] > before[host.name]
    joined_at = time.time()
    await asyncio.sleep(2)
    assert not cluster.events(HOSTS, restarted, ("unreachable", "left"), since=joined_at)
