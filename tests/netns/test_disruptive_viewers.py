"""Viewers notice nothing while one in twenty clients misbehaves."""

import asyncio
import logging
import statistics
import sys
import time
from pathlib import Path

import pytest

from loadtest.load.nodes.network import PROGRAMS
from needs import needs
from netns.cluster import PUBLIC_PORT
from netns.hosts import HOSTS, ORIGIN
from netns.viewers import FAULT_S
from programs import Process

FOR_S = FAULT_S / 2
CLIENTS = 2  # 5% of all viewers, rounded up
SLOWDOWN_MAX = 2.0
NOISE_S = 0.05  # of a busy machine

log = logging.getLogger(__name__)  # -o log_cli=true --log-level=INFO shows the figures
pytestmark = [pytest.mark.speed, pytest.mark.nightly, needs(*PROGRAMS), pytest.mark.timeout(420 + 2 * FOR_S)]


def hits(groups, since, until):
    requests = [one for group in groups for one in group.requests(since, until) if one.is_media]
    assert [one for one in requests if not one.succeeded] == []
    return [one.took_s for one in requests if "; hit" in one.cache_status]


async def test_viewers_notice_nothing_of_disruptive_clients(cluster, viewers, speed_limit):
    quiet_from = time.time()
    await asyncio.sleep(FOR_S / 2)
    disrupted_from = time.time()
    script = str(Path(__file__).with_name("run_disruptive_viewers.py"))
    urls = [f"http://{node.address}:{PUBLIC_PORT}" for node in HOSTS]
    command = (*cluster.network.command_prefix(ORIGIN), sys.executable, script, str(CLIENTS), *urls)
    clients = Process("disruptive", cluster.folder, *command)
    try:
        await asyncio.sleep(FOR_S)
        ended = time.time()
        quality = await cluster.get(HOSTS[0], "/v1/quality")
        view = await cluster.get(HOSTS[0], "/v1/view")
    finally:
        clients.kill()
    assert "Traceback" not in clients.output
    quiet_s, disrupted_s = (
        statistics.quantiles(hits(viewers, *times), n=100)[98]
        for times in ((quiet_from, disrupted_from), (disrupted_from, ended))
    )
    log.info("p99 of hits: %.0f ms without and %.0f ms with them", 1000 * quiet_s, 1000 * disrupted_s)
    speed_limit(disrupted_s, SLOWDOWN_MAX * quiet_s + NOISE_S)
    assert [place for place in quality["places"] if place["cap_kbps"]] == []
    assert [node["name"] for node in view["members"] if node.get("quarantined")] == []
    assert {node["load"]["level"] for node in view["members"] if node["load"]} == {0}
