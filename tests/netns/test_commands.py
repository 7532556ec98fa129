"""Commands on both sides of a partition apply everywhere after it, and at once if there is a backup path."""

import logging

import pytest

from loadtest.load.nodes.network import ALL, PROGRAMS
from needs import needs
from netns.hosts import HOSTS, MUMBAI, OUTSIDE_MUMBAI

log = logging.getLogger(__name__)  # -o log_cli=true --log-level=INFO shows the figures
ALL_BUT_BACKUP = "th dport != 7702"  # without the nodes' backup path

pytestmark = [pytest.mark.nightly, needs(*PROGRAMS)]


async def check_sides(cluster):
    """Each side knows only its own nodes as alive."""
    for side in (MUMBAI, OUTSIDE_MUMBAI):
        await cluster.wait_until_alive(observers=side, alive=side)


@pytest.mark.parametrize(
    ("traffic", "path"),
    [(ALL, "/live/v240/1.m4s"), (ALL_BUT_BACKUP, "/live/v240/2.m4s")],
    ids=["without backup path", "with backup path"],
)
async def test_purge_and_override_cross_a_partition(cluster, traffic, path):
    backup = traffic == ALL_BUT_BACKUP

    async def set_override(host, level):
        body = {"scope": "zone", "name": "mumbai", "level": level, "for_s": 60}
        return await cluster.post(host, "/v1/monsoon", body)

    cluster.network.disconnect(MUMBAI, OUTSIDE_MUMBAI, traffic)
    await check_sides(cluster)
    purge = await cluster.post(MUMBAI[1], "/v1/purge", {"url": path})
    override = await set_override(OUTSIDE_MUMBAI[1], 3)
    if not backup:
        await cluster.wait_until_applied(purge, MUMBAI, MUMBAI)
        await cluster.wait_until_applied(override, OUTSIDE_MUMBAI, OUTSIDE_MUMBAI)
        assert 3 not in [await cluster.level(host) for host in MUMBAI]
        cluster.network.repair()
    for event in (purge, override):
        took_s = await cluster.wait_until_applied(event, HOSTS, HOSTS)
        log.info("%s applied by all after %.1f s", event["kind"], took_s)
    assert {host.zone for host in HOSTS if await cluster.level(host) == 3} == {"mumbai"}
    assert [await cluster.level(host) for host in MUMBAI] == [3] * len(MUMBAI)
    end = await set_override(MUMBAI[0], None)
    await cluster.wait_until_applied(end, HOSTS, HOSTS)
    assert 3 not in [await cluster.level(host) for host in MUMBAI]
    if backup:
        await check_sides(cluster)  # the partition has not ended
        cluster.network.repair()
    await cluster.wait_until_alive()
