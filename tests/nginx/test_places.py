"""Workers find the same places as the main process, so that they repeat redirects only for viewers of one place."""

import asyncio

import pytest

from cache.fake_origin import PLAYLIST
from geoip import city, write_database
from needs import needs
from nginx.site import nodes_for_viewers
from wait import until

pytestmark = [pytest.mark.integration, needs("nginx")]

PUNE, AGRA = "203.0.113", "198.51.100"


@pytest.mark.worker_processes
async def test_viewers_are_sent_to_the_nearest_zone(site, running, tmp_path):
    cities = {f"{PUNE}.0/24": city("IN", 18.6, 73.8), f"{AGRA}.0/24": city("IN", 27.18, 78.01)}
    site.settings |= {
        "routing__geoip_files": write_database(tmp_path / "city.mmdb", cities),
        "routing__trusted_proxies": "127.0.0.1",
        "node__zone": "west",
        "node__tags": "lat=18.52,lon=73.86",
        "node__capacity": "100000",
    }
    node = await site.start_node(running)
    await running.start(
        "delhi", node__zone="north", node__tags="lat=28.61,lon=77.21", node__capacity="100000"
    )
    await until(lambda: nodes_for_viewers(node) == len(node.serving.routes.locator.sites.positions) == 2)

    async def node_for(address):
        answer = await site.get(f"/v1/route?path={PLAYLIST}", **{"X-Forwarded-For": address})
        return answer.headers["Edge-Route"].partition(";")[0]

    addresses = [f"{network}.{host}" for host in range(1, 21) for network in (PUNE, AGRA)]
    assert await asyncio.gather(*map(node_for, addresses)) == ["pune", "delhi"] * 20
