"""Purges on both sides of a partition remove objects from all caches after it."""

import asyncio
import time

import pytest

from loadtest.load.nodes.network import PROGRAMS
from needs import needs
from netns.hosts import HOSTS, MUMBAI, OUTSIDE_MUMBAI

CACHED_S = 5.0  # so that the age tells old copies from new ones
OBJECTS = {MUMBAI: "/live/v240/init.mp4", OUTSIDE_MUMBAI: "/live/v360/init.mp4"}  # by the side that purges it

pytestmark = [pytest.mark.nightly, needs(*PROGRAMS)]


async def test_purges_reach_the_other_side_after_a_partition(cluster):
    async def ages():
        """The age of each object in each cache, seconds; fetches missing ones."""
        requests = [cluster.age_s(host, path) for host in HOSTS for path in OBJECTS.values()]
        return await asyncio.gather(*requests)

    await cluster.start_origin()
    await ages()
    cached_at = time.time()
    cluster.network.disconnect(MUMBAI, OUTSIDE_MUMBAI)
    await cluster.wait_until_alive(observers=OUTSIDE_MUMBAI, alive=OUTSIDE_MUMBAI)
    await asyncio.sleep(CACHED_S)
    purged_at = time.time()
    assert min(await ages()) >= int(purged_at - cached_at)
    purges = []
    for side, path in OBJECTS.items():
        purges.append(await cluster.post(side[0], "/v1/purge", {"url": path}))
        await cluster.wait_until_applied(purges[-1], side, side)
    cluster.network.repair()
    for purge in purges:
        await cluster.wait_until_applied(purge, HOSTS, HOSTS)
    assert max(await ages()) <= time.time() - purged_at  # an old copy is older than that
    lines = (await cluster.edge(HOSTS[-1], "events", "--durable")).splitlines()
    for path in OBJECTS.values():
        assert [line.split()[-3:] for line in lines if path in line] == [
            [str(len(HOSTS)), "of", str(len(HOSTS))]
        ]
