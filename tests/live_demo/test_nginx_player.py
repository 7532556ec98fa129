"""hls.js plays through nginx in front of three nodes; it stalls for two segments at most when nodes or caches fail.

The player gets its playlists from the node of its page, and each segment from the node that the cluster selects.
"""

import asyncio

import pytest

from live_demo.browser import play
from needs import CHROMIUM, needs
from nginx.site import Site
from players.control import stalls_at_most

pytestmark = [pytest.mark.speed, pytest.mark.nightly, needs(CHROMIUM, "nginx")]

CITIES = ("mumbai", "pune", "delhi")
TWO_SEGMENTS_S = 4.0
PLAY_S = 10.0  # during a failure; more than the player has buffered


@pytest.fixture
async def sites(cluster, tmp_path):
    """nginx and a node in each city."""
    await cluster.start_origin()
    sites = {}
    for name in CITIES:
        settings = {"node__name": name, "node__zone": name}
        sites[name] = Site(tmp_path / f"{name}-shared", cluster.origin_url, cluster.http, **settings)
        await sites[name].start_nginx()
        flags = {key.replace("__", "_"): value for key, value in sites[name].settings.items()}
        await cluster.start_node(name, **flags)
    await cluster.wait_until_joined(*CITIES)
    yield sites
    for site in sites.values():
        await site.kill_nginx()


@pytest.fixture
async def player(cluster, sites, page):
    """A page that plays."""
    await page.goto(f"{cluster.nodes['mumbai'].admin}/?player=hlsjs")
    await play(page, 3)
    assert await page.get_attribute("#player", "data-engine") == "hlsjs"
    assert sum([await cluster.metric(name, "edge_nginx_served_total") for name in CITIES]) > 5
    return page


@pytest.mark.parametrize("victim", ["pune", "mumbai"], ids=["another node", "the node of the playlists"])
async def test_playback_continues_when_a_node_and_its_nginx_are_killed(cluster, sites, player, victim):
    async with stalls_at_most(TWO_SEGMENTS_S, player):
        await cluster.nodes[victim].crash()
        await sites[victim].kill_nginx()
        await play(player, PLAY_S)


async def test_playback_continues_while_everything_is_purged_every_second(cluster, player):
    purged_before = await cluster.metric("delhi", "edge_cache_purges_total")
    purges = 0
    async with stalls_at_most(TWO_SEGMENTS_S, player):
        playing = asyncio.create_task(play(player, PLAY_S))
        while not playing.done():
            assert (await cluster.post("pune", "/v1/purge", prefix="/"))[0] == 202
            purges += 1
            await asyncio.sleep(1)
        await playing
    assert await cluster.metric("delhi", "edge_cache_purges_total") - purged_before >= purges - 1
