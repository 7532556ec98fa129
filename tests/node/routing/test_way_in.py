"""Nodes probe their zone address. A dead one gets no viewers, and a broken path of nodes takes no zone out."""

import asyncio
import json
import ssl
import time
from contextvars import ContextVar
from datetime import timedelta

import dns.asyncquery
import pytest

from balancers import MockBalancer
from dns_server.queries import DOMAIN, query, texts
from edge.app import Node
from edge.decide.routing.shards import Shard
from edge.demo.reserved_ports import reserve_port
from edge.net import probe
from http_client import fetch, metric_lines
from programs import run_edge
from public.stream import HLS, MAIN, MULTIVARIANT
from running_node import joined
from wait import PATIENCE_S, until

PUNE, PUNE_2, DELHI = "127.0.1.1", "127.0.1.2", "127.0.2.1"
_NAME = ContextVar("name of the node")


class NamedNode(Node):
    async def run(self, *arguments):
        _NAME.set(self.member.name)
        await super().run(*arguments)


class Zones:
    """Two nodes in Pune, and one in Delhi, which is the name server. A mock firewall stops the probes of `blocked`."""

    def __init__(self, running):
        self.running, self.port, self.dns_port = running, reserve_port(), reserve_port()
        self.nodes = {"pune": [], "delhi": []}
        self.balancers, self.blocked = {}, set()
        self._scheme, self._pune = "http", (PUNE,)

    async def start(self, pune=(PUNE,), tls=None, **settings):
        self._scheme, self._pune = "https" if tls else "http", pune
        for zone, ips in (("pune", pune), ("delhi", [DELHI])):
            for ip in ips:
                self.balancers[ip] = await MockBalancer(ip, self.port, self.nodes[zone], tls).start()
        for name in ("delhi-1", "pune-1", "pune-2"):
            await self.add(name, **settings)
        await joined(*self.running.nodes.values())
        await asyncio.sleep(6)
        return self.nodes["delhi"][0]

    async def add(self, name, **settings):
        zone = name.partition("-")[0]
        own = {
            "node__zone": zone,
            "dns__domain": DOMAIN,
            "dns__servers": "192.0.2.1",
            "dns__bind": f"127.0.0.1:{self.dns_port}" * (zone == "delhi"),
            "dns__zone_addresses": ",".join(self._pune) if zone == "pune" else DELHI,
            "public__zone_advertise": self.url(zone),
            "steering__enabled": "true",
        }
        self.running.node_classes[name] = NamedNode
        self.nodes[zone].append(await self.running.start(name, **own | settings))

    def url(self, zone):
        return f"{self._scheme}://{zone}.{DOMAIN}:{self.port}"

    def shut_out(self):
        """The nodes that any node gives no viewers because of their address."""
        views = [node.gossip.view() for nodes in self.nodes.values() for node in nodes]
        return {node.name for view in views for node in view.nodes if node.is_shut_out}

    async def in_dns(self, name):
        return sorted(texts(await dns.asyncquery.udp(query(name), "127.0.0.1", PATIENCE_S, self.dns_port)))


@pytest.fixture
def zones(running, origin, monkeypatch):
    origin.serve(MAIN, MULTIVARIANT, HLS)
    zones, connect = Zones(running), probe._connect

    async def through_mock_firewall(*arguments):
        if _NAME.get() in zones.blocked:
            await asyncio.Future()
        return await connect(*arguments)

    monkeypatch.setattr(probe, "_connect", through_mock_firewall)
    yield zones
    for balancer in zones.balancers.values():
        balancer.stop()


async def get_json(http, url):
    return json.loads((await fetch(http, url)).body)


async def told(http, node):
    events = (await get_json(http, f"{node.member.admin}/v1/view"))["events"]
    return [event["text"] for event in events if event["kind"] == "zone-address"]


async def ways_to_pune(zones, http):
    """Where routing, steering and DNS lead a viewer from Pune."""
    (delhi,) = zones.nodes["delhi"]
    route = await get_json(http, f"{delhi.member.admin}/v1/route?path={MAIN}&zone=pune")
    order = [one.url for one in delhi.serving.steering.shards.order(Shard("pune", 0)).pathways]
    return route["answer"]["url"], order, await zones.in_dns("pune")


@pytest.mark.parametrize("fault", ["refuses", "hangs"])
async def test_dead_address_shows_and_gets_no_viewers_until_it_is_back(zones, http, fault):
    delhi = await zones.start()
    pune, balancer = zones.url("pune"), zones.balancers[PUNE]
    assert await ways_to_pune(zones, http) == (pune, [pune, zones.url("delhi")], [PUNE])
    balancer.hangs = True
    if fault == "refuses":
        balancer.stop()
    await asyncio.sleep(9)
    assert await ways_to_pune(zones, http) == (zones.url("delhi"), [zones.url("delhi")], [DELHI])
    text = f"{pune} is dead at {PUNE}; viewers go to other zones"
    assert await told(http, delhi) == await told(http, zones.nodes["pune"][0]) == [text]
    assert 'edge_zone_addresses_dead{zone="pune"} 1.0' in await metric_lines(http, delhi)
    balancer.hangs = False
    if fault == "refuses":
        await balancer.start()
    await asyncio.sleep(6)
    assert await ways_to_pune(zones, http) == (pune, [pune, zones.url("delhi")], [PUNE])
    assert await told(http, delhi) == [text, f"{pune} is back"]


async def test_top_shows_a_dead_address(zones):
    delhi = await zones.start()
    zones.balancers[PUNE].stop()
    await until(zones.shut_out)
    output = (await run_edge("top", "--once", f"--admin={delhi.member.admin}")).output
    assert f"Way in        critical: {zones.url('pune')} is dead at" in output
    assert "edge doctor, runbook EdgeZoneAddressDead" in output


@pytest.mark.parametrize("blocked", [["pune-1"], ["pune-1", "pune-2"], ["delhi-1"]])
async def test_broken_path_of_some_nodes_takes_no_zone_out(zones, http, blocked):
    delhi = await zones.start()
    zones.blocked.update(blocked)
    await asyncio.sleep(30)
    assert (zones.shut_out(), await told(http, delhi)) == (set(), [])


async def test_address_that_no_node_has_ever_reached_is_not_dead(zones, http):
    zones.blocked.update(["pune-1", "pune-2", "delhi-1"])
    delhi = await zones.start()
    await asyncio.sleep(30)
    assert await told(http, delhi) == []


async def test_address_that_was_never_reached_is_dead_if_no_balancer_asks_the_agent(zones):
    await zones.start()
    for name in ("pune-1", "pune-2"):
        await zones.running.crash(name)
    zones.nodes["pune"].clear()
    zones.balancers[PUNE].stop()
    await zones.add("pune-3", public__agent_bind=f"127.0.0.1:{reserve_port()}")
    await until(lambda: zones.shut_out() == {"pune-3"})


async def test_zone_at_which_viewers_arrive_stays_although_no_node_reaches_it(zones, http):
    delhi = await zones.start()

    async def watch(seconds):
        for turn in range(4 * seconds):
            await fetch(
                http, f"http://{PUNE}:{zones.port}/live/{turn}.m4s", headers={"User-Agent": str(turn % 8)}
            )
            await asyncio.sleep(0.25)

    await watch(10)
    zones.blocked.update(["pune-1", "pune-2", "delhi-1"])
    await watch(30)
    assert [text for text in await told(http, delhi) if "pune" in text] == []
    zones.blocked.remove("delhi-1")
    zones.balancers[PUNE].stop()
    await until(lambda: zones.shut_out() == {"pune-1", "pune-2"}, within_s=15)


async def test_short_outage_is_left_to_keepalived(zones, http):
    delhi = await zones.start()
    for _ in range(3):
        zones.balancers[PUNE].stop()
        await asyncio.sleep(3.3)
        await zones.balancers[PUNE].start()
        await asyncio.sleep(3)
    assert await told(http, delhi) == []


async def test_node_that_starts_takes_over_what_its_neighbour_knows(zones):
    await zones.start()
    zones.balancers[PUNE].stop()
    await until(zones.shut_out)
    await zones.add("pune-3")
    await until(lambda: "pune-3" in zones.shut_out(), within_s=3)


async def test_if_all_addresses_are_dead_all_stay_in_use(zones, http):
    delhi = await zones.start()
    for balancer in zones.balancers.values():
        balancer.stop()
    await asyncio.sleep(10)
    assert (zones.shut_out(), await zones.in_dns("pune")) == (set(), [PUNE])
    assert f"{zones.url('pune')} is dead at {PUNE}; no other zone can take its viewers" in await told(
        http, delhi
    )


async def test_one_of_two_addresses_leaves_dns_and_the_schedule(zones, http):
    delhi = await zones.start(pune=(PUNE, PUNE_2))
    admin = f"--admin={delhi.member.admin}"
    event = ("final", "--at=+1h", "--expected-peak=1000", "--zone=pune=0.8")
    output = (await run_edge("schedule", "add", *event, admin)).output
    assert "pune: 2 active balancers carry 400 viewers each, and one 800 if another is lost" in output
    assert "delhi: 1 active balancer carries 200 viewers" in output
    assert await zones.in_dns("pune") == [PUNE, PUNE_2]
    zones.balancers[PUNE].stop()
    await asyncio.sleep(9)
    assert (zones.shut_out(), await zones.in_dns("pune")) == (set(), [PUNE_2])
    assert await told(http, delhi) == [
        f"{zones.url('pune')} is dead at {PUNE}; its other addresses take the viewers"
    ]
    assert (
        "pune: 1 active balancer carries 800 viewers" in (await run_edge("schedule", "status", admin)).output
    )


async def test_check_can_be_turned_off(zones, http):
    delhi = await zones.start(public__zone_check="false")
    zones.balancers[PUNE].stop()
    await asyncio.sleep(30)
    assert await told(http, delhi) == []


async def test_certificate_of_viewers_is_watched_also_by_nodes_that_cannot_reach_it(zones, http, authority):
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    context.load_cert_chain(*authority.sign("zone", DOMAIN, lasts=timedelta(days=3)))
    zones.blocked.add("pune-1")
    delhi = await zones.start(tls=context)
    name = "edge_zone_certificate_expiry_timestamp_seconds"
    (line,) = [one for one in await metric_lines(http, zones.nodes["pune"][0]) if one.startswith(name)]
    assert float(line.split()[1]) == pytest.approx(time.time() + 3 * 86_400, abs=600)
    context.load_cert_chain(*authority.sign("zone", DOMAIN, lasts=timedelta(days=-1)))
    await asyncio.sleep(10)
    assert any("is dead" in text for text in await told(http, delhi))
