"""A member with the cluster's key floods one node with datagrams; purges still reach all nodes quickly."""

import asyncio
import logging
import re
import time
from datetime import datetime
from statistics import quantiles

import orjson
import pytest

from faulty_node import FaultyNode
from wait import until

VICTIM, FLOODER = "victim", "flooder"
OTHERS = ("one", "two")
PURGES, PURGE_EVERY_S = 30, 0.12
NOISE_S = 0.015  # shorter delays say more about the machine than about the flood
CPU_MAX = 0.2  # of a core, in addition to the use without a flood
DROPPED_MIN = 0.8  # of the flood, without decrypting

log = logging.getLogger(__name__)  # -o log_cli=true --log-level=INFO shows the figures


def applied_purges(node):
    """When a node applied each purge, by the path, from its log."""
    entries = (orjson.loads(line) for line in node.output.splitlines() if '"purged ' in line)
    return {
        entry["message"].split()[1]: datetime.fromisoformat(entry["time"]).timestamp() for entry in entries
    }


async def purge_delays(cluster, phase):
    """Seconds from each of many purges until each node has applied it."""
    created = {}
    for number in range(PURGES):
        path = f"/{phase}/{number}"
        created[f"url:{path}"] = time.time()
        status, text = await cluster.post(OTHERS[number % len(OTHERS)], "/v1/purge", url=path)
        assert status in (200, 202), text
        await asyncio.sleep(PURGE_EVERY_S)
    await until(lambda: all(created.keys() <= applied_purges(node).keys() for node in cluster.nodes.values()))
    applied = [applied_purges(cluster.nodes[name]) for name in (VICTIM, *OTHERS)]
    return [times[key] - at for times in applied for key, at in created.items()]


async def measure(cluster, phase):
    """The 95th percentile of the purges' delays, seconds, and the victim's use of a core, 0 to 1."""

    def cpu_s():
        return sum(cluster.nodes[VICTIM].popen.cpu_times()[:2])

    begin, cpu_before_s = time.monotonic(), cpu_s()
    p95_s = quantiles(await purge_delays(cluster, phase), n=20)[-1]
    cpu = (cpu_s() - cpu_before_s) / (time.monotonic() - begin)
    log.info(
        "%s: 95%% applied within %.1f ms; the victim uses %.1f%% of a core", phase, 1000 * p95_s, 100 * cpu
    )
    return p95_s, cpu


@pytest.mark.speed
@pytest.mark.nightly
async def test_flood_does_not_delay_purges(cluster, running, speed_limit):
    running.node_classes = {FLOODER: FaultyNode}
    await cluster.start_nodes(VICTIM, *OTHERS, node_zone="here", log_format="json")
    victim = cluster.nodes[VICTIM]
    flooder = await running.start(FLOODER, node__zone="here", gossip__seeds=str(victim.gossip))
    quiet_s, quiet_cpu = await measure(cluster, "quiet")

    async def dropped():
        return await cluster.metric(VICTIM, "edge_gossip_dropped_total", reason="flood")

    flooder.fault = f"flood {victim.gossip}"
    await victim.wait_for_output(f'"kind":"flood".*{re.escape(FLOODER)}')
    dropped_before, sent_before = await dropped(), flooder.flooded
    flood_s, flood_cpu = await measure(cluster, "flood")
    sent = flooder.flooded - sent_before
    dropped_share = (await dropped() - dropped_before) / sent
    assert dropped_share >= DROPPED_MIN
    speed_limit(flood_s, 2 * max(quiet_s, NOISE_S))
    assert flood_cpu - quiet_cpu <= CPU_MAX
    assert "unreachable" not in (await cluster.statuses(VICTIM)).values()
    flooder.fault = ""
    await victim.wait_for_output(f'"kind":"flood-over".*{re.escape(FLOODER)}')
