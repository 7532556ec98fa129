"""Whether the stream would survive a machine."""

import pytest
from aiohttp.test_utils import RawTestServer

from conformance.proxies import SpreadingProxy
from doctor.streams import HLS, faults, findings, has, only_fault, ready
from http_client import fetch
from wait import until

pytestmark = pytest.mark.usefixtures("streams")


@pytest.fixture
async def start(running, http):
    """Starts nodes behind one proxy; returns the URL of the stream there, the proxy, and the nodes."""
    proxy = SpreadingProxy(http)
    proxy.viewer_address = "127.0.0.1"

    async def start(*names, **settings):
        address = f"http://127.0.0.1:{server.port}"
        settings |= {"node__zone": "pune", "routing__trusted_proxies": "127.0.0.1"}
        nodes = await running.start_nodes(*names, public__zone_advertise=address, **settings)
        await ready(*nodes)
        proxy.node_urls = [one.member.public for one in nodes]
        return f"{address}/v1/route{HLS}", proxy, nodes

    async with RawTestServer(proxy, host="127.0.0.1") as server:
        yield start


def about_failover(lines):
    (line,) = [one for one in lines if " failover: " in one]
    return line


async def test_nodes_without_a_zone_address(running):
    node = await running.start("pune")
    await ready(node)
    line = about_failover(await findings(f"{node.member.public}/v1/route{HLS}"))
    assert has(line, "note", "would stall if a machine lost power", "public.zone_advertise")


async def test_zone_with_two_nodes_survives(start):
    url, _, nodes = await start("a", "b", steering__enabled="true")
    lines = await findings(url, nodes[0].member.admin)
    assert faults(lines) == []
    assert any("with content steering" in one for one in lines)
    assert has(about_failover(lines), "ok", "would survive")
    assert has(about_failover(await findings(url)), "note", "With --admin")
    at_node = await only_fault(nodes[0].member.public + HLS, nodes[0].member.admin)
    assert has(at_node, "leads only to a", "its viewers depend on that machine")


async def test_zone_with_one_node(start):
    url, _, (node,) = await start("a")
    assert has(await only_fault(url, node.member.admin), "would stall", "fewer than two nodes")


async def test_zone_without_room_for_the_viewers_of_a_node(start, http):
    url, _, nodes = await start("a", "b", node__capacity="10")
    for viewer in range(12):
        await fetch(http, nodes[viewer % 2].member.public + HLS, headers={"User-Agent": str(viewer)})
    await until(lambda: sum(one.load.value.streams for one in nodes[0].gossip.view().nodes) == 12)
    assert has(await only_fault(url, nodes[0].member.admin), "would stall", "room for 10 without")


async def test_address_that_leads_elsewhere_and_node_without_one(start, running):
    url, proxy, nodes = await start("a", "b")
    other = await running.start("other", routing__trusted_proxies="127.0.0.1")
    await ready(*nodes, other)
    proxy.node_urls = [other.member.public]
    found = faults(await findings(url.replace("/v1/route", ""), nodes[0].member.admin))
    assert len(found) == 2, found
    assert has(found[0], "warning", "other has no zone address")
    assert has(found[1], "problem", "leads to other, which has another one")
