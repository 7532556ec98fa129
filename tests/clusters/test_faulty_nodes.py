"""One of twelve nodes misbehaves at a time; it is quarantined quickly, and few viewers are routed to it."""

import asyncio
import logging
import time
from contextlib import suppress
from itertools import accumulate

import pytest

from clusters.routed_viewers import FIRST_WITHIN_S, RoutedViewers
from faulty_node import FaultyNode
from loadtest.load.nodes.client import http_clients
from wait import until

pytestmark = pytest.mark.nightly

HEALTHY = [f"healthy-{number}" for number in range(8)]
FAULTY = {
    fault: fault.replace(" ", "-") for fault in ("purges", "no load", "false suspicions", "fake members")
}
NORMAL_S = 6.0  # to measure the nodes' usual shares of viewers
QUARANTINED_WITHIN_S = 15.0  # nodes first visit one that seems to lack viewers, which takes some seconds
RELEASED_WITHIN_S = 45.0
ATTRACTED_MAX = 0.05  # of all viewers

log = logging.getLogger(__name__)  # -o log_cli=true --log-level=INFO shows the figures


async def wait_for_quarantine(cluster, name, *, quarantined, within_s):
    """Wait until all healthy nodes have quarantined or released a node; healthy nodes may never be quarantined."""

    async def all_agree():
        for observer in HEALTHY:
            members = await cluster.members(observer)
            found = {member for member, fields in members.items() if fields["quarantined"]}
            assert not found & set(HEALTHY)
            if (name in found) != quarantined:
                return False
        return True

    await until(all_agree, within_s, every_s=0.25)


async def cause_fault(cluster, viewers, fault, usual_share):
    """Let a node misbehave until it is quarantined; few viewers may be routed to it beyond its usual share.

    Returns when the fault ended.
    """
    name, begin = FAULTY[fault], time.monotonic()
    cluster.nodes[name].node.fault = fault
    await wait_for_quarantine(cluster, name, quarantined=True, within_s=QUARANTINED_WITHIN_S)
    cluster.nodes[name].node.fault = ""
    end = time.monotonic()
    routed = viewers.routed_since(begin)
    attracted = max(accumulate(((node == name) - usual_share for node in routed), initial=0.0))
    log.info(
        "%s: quarantined after %.1f s; attracted %.0f of %d new viewers",
        *(fault, end - begin, attracted, len(routed)),
    )
    assert attracted < ATTRACTED_MAX * len(viewers.routed)
    return end


async def test_faulty_nodes_are_quarantined_until_they_behave(cluster):
    cluster.node_classes = dict.fromkeys(FAULTY.values(), FaultyNode)
    await cluster.start_origin()
    await cluster.start_nodes(*HEALTHY, *FAULTY.values(), node_zone="here", node_capacity=300)
    urls = {name: node.public for name, node in cluster.nodes.items()}
    async with http_clients(total_s=10) as clients:
        viewers = RoutedViewers(clients, urls, HEALTHY)
        begin = time.monotonic()
        task = asyncio.create_task(viewers.run())
        try:
            await asyncio.sleep(FIRST_WITHIN_S / 4)
            ended = {"purges": await cause_fault(cluster, viewers, "purges", 1 / len(urls))}
            await asyncio.sleep(FIRST_WITHIN_S - (time.monotonic() - begin))
            normal_since = time.monotonic()
            await asyncio.sleep(NORMAL_S)
            routed = viewers.routed_since(normal_since)
            for fault in ("no load", "false suspicions", "fake members"):
                usual_share = routed.count(FAULTY[fault]) / len(routed)
                ended[fault] = await cause_fault(cluster, viewers, fault, usual_share)
            task.cancel()
            for fault, end in ended.items():
                await wait_for_quarantine(
                    cluster, FAULTY[fault], quarantined=False, within_s=RELEASED_WITHIN_S
                )
                log.info("%s: released %.1f s after its end", fault, time.monotonic() - end)
            assert viewers.failed < 0.01 * len(viewers.routed)
        finally:
            task.cancel()
            with suppress(asyncio.CancelledError):
                await task
