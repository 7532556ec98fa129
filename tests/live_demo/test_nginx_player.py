"""hls.js plays through nginx in front of three nodes; it stalls for two segments at most when nodes or caches fail.

The player gets its playlists from the node of its page, and each segment from the node that the cluster selects.
"""

import asyncio
import logging

import pytest

from live_demo.browser import longest_stall_s, play, record_stalls
from needs import CHROMIUM, needs
from nginx.site import Site

pytestmark = needs(CHROMIUM, "nginx")

CITIES = ("mumbai", "pune", "delhi")
TWO_SEGMENTS_S = 4.0
PLAY_S = 10.0  # during a failure; more than the player has buffered

log = logging.getLogger(__name__)  # -o log_cli=true --log-level=INFO shows the figures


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
    """A page that plays, and records its stalls."""
    await page.goto(f"{cluster.nodes['mumbai'].admin}/?player=hlsjs")
    await play(page, 3)
    assert await page.get_attribute("#player", "data-engine") == "hlsjs"
    assert sum([await cluster.metric(name, "edge_nginx_served_total") for name in CITIES]) > 5
    await record_stalls(page)
    return page


async def check_stalls(player, speed_limit):
    stall_s = await longest_stall_s(player)
    log.info("the longest stall took %.2f s", stall_s)
    speed_limit(stall_s, TWO_SEGMENTS_S)


@pytest.mark.parametrize("victim", ["pune", "mumbai"], ids=["another node", "the node of the playlists"])
async def test_playback_continues_when_a_node_and_its_nginx_are_killed(
    cluster, sites, player, victim, speed_limit
):
    await cluster.nodes[victim].crash()
    await sites[victim].kill_nginx()
    await play(player, PLAY_S)
    await check_stalls(player, speed_limit)


async def test_playback_continues_while_everything_is_purged_every_second(cluster, player, speed_limit):
    purged_before = await cluster.metric("delhi", "edge_cache_purges_total")
    playing = asyncio.create_task(play(player, PLAY_S))
    purges = 0
    while not playing.done():
        assert (await cluster.post("pune", "/v1/purge", prefix="/"))[0] == 202
        purges += 1
        await asyncio.sleep(1)
    await playing
    assert await cluster.metric("delhi", "edge_cache_purges_total") - purged_before >= purges - 1
    await check_stalls(player, speed_limit)
