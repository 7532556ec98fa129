"""A firewall lets only datagrams pass."""

import logging

import pytest

from loadtest.load.nodes.network import PROGRAMS
from needs import needs
from netns.hosts import HOSTS, PUNE, other_hosts

EVENTS = 200  # more than a node sends in datagrams when it can use a connection

log = logging.getLogger(__name__)  # -o log_cli=true --log-level=INFO shows the figures
TCP = "meta l4proto tcp"

pytestmark = [pytest.mark.nightly, needs(*PROGRAMS)]


async def test_node_without_tcp_learns_all_events_by_datagrams(cluster):
    host, keys = PUNE[1], [f"score/{number}" for number in range(EVENTS)]
    for key in keys:
        await cluster.post(HOSTS[0], "/v1/events", {"key": key, "ttl_s": 120})
    await cluster.stop(host)
    cluster.network.disconnect((host,), other_hosts((host,)), TCP)
    cluster.start(host)
    await cluster.wait_until_alive()

    async def known_keys(host):
        events = (await cluster.get(host, "/v1/events"))["events"]
        return sorted(event["key"] for event in events if event["kind"] == "user")

    took_s = await cluster.wait_until_equal(sorted(keys), known_keys, (host,))
    log.info("all events known %.1f s after the node joined", took_s)
    cluster.network.repair()
    assert await cluster.metric(host, "edge_gossip_bulk_failed_total") > 0
