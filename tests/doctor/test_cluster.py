"""`edge doctor` without a URL ends with 1 for each fault that a second one would turn into an outage."""

import asyncio
import json
import ssl
from datetime import timedelta

import pytest

from balancers import MockBalancer
from cache.fake_origin import PretendOrigin
from doctor.streams import HLS, Streams, closed_url
from edge.demo.reserved_ports import reserve_port
from edge.net.key_files import new_gossip_key
from edge.public.signing.keys import new_key
from programs import run_edge

ACTIVE, STANDBY = "127.0.1.1", "127.0.1.2"


class Zone:
    """Two nodes behind two balancers, with TLS, an origin and its backup, and a scheduled stream."""

    def __init__(self, running, origins, authority):
        self.running, self.origins, self._authority = running, origins, authority
        self.nodes, self.balancers, self.port = [], [], reserve_port()

    async def start(self, *, b=None, balancers=(ACTIVE, STANDBY), days=90, protocol="h2", **settings):
        tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
        tls.load_cert_chain(*self._authority.sign("zone", ACTIVE, lasts=timedelta(days=days)))
        tls.set_alpn_protocols([protocol, "http/1.1"])
        self.balancers = [await MockBalancer(ip, self.port, self.nodes, tls).start() for ip in balancers]
        for name, own in (("a", {}), ("b", b or {})):
            usual = {
                "node__zone": "pune",
                "cache__origins": ",".join(
                    f"{one.url};priority={rank}" for rank, one in enumerate(self.origins, 1)
                ),
                "public__zone_advertise": f"https://{ACTIVE}:{self.port}",
                "public__agent_bind": f"127.0.0.1:{reserve_port()}",
                "routing__trusted_proxies": ",".join(balancers),
            }
            self.nodes.append(await self.running.start(name, **usual | settings | own))
        await self.edge("schedule", "add", "final", "--at=+1h", "--expected-peak=10", f"--path={HLS}")
        await asyncio.sleep(5)

    async def edge(self, *arguments):
        return await run_edge(*arguments, f"--admin={self.nodes[0].member.admin}")

    async def problems(self):
        """Each with what to do. The exit status must agree."""
        result = await self.edge("doctor", "--output=json")
        found = [one for one in json.loads(result.output)["findings"] if one["level"] == "problem"]
        assert result.exit_code == bool(found)
        assert all(one["remedy"] for one in found)
        return [one["text"] for one in found]


@pytest.fixture
async def zone(running, origin, streams, authority):
    backup = PretendOrigin()
    await backup.start()
    zone = Zone(running, [origin, backup], authority)
    zone.streams, zone.backup_streams = streams, Streams(backup)
    yield zone
    for balancer in zone.balancers:
        balancer.stop()
    await backup.stop()


async def test_healthy_cluster_passes(zone):
    await zone.start()
    result = await zone.edge("doctor")
    assert (result.exit_code, result.output.splitlines()[-1]) == (0, "no problems, no warnings")
    for text in ("All 2 members", "has 2 balancers and 2 nodes", "is aligned", "None expires soon"):
        assert text in result.output


@pytest.mark.parametrize("how", ["stop", "crash"])
async def test_missing_member(zone, how):
    await zone.start()
    await getattr(zone.running, how)("b")
    zone.nodes.pop()
    await asyncio.sleep(3)
    (problem,) = await zone.problems()
    assert problem.startswith("b is missing")


async def test_only_node(running):
    node = await running.start("a")
    result = await run_edge("doctor", f"--admin={node.member.admin}")
    assert result.exit_code == 1
    assert "a is the only node" in result.output
    assert "no live stream is watched or scheduled" in result.output


async def test_cluster_keys_differ(zone, tmp_path):
    common = new_gossip_key()
    (tmp_path / "a").write_text(common)
    (tmp_path / "b").write_text(f"{common}\n{new_gossip_key()}")
    await zone.start(gossip__keys_file=str(tmp_path / "a"), b={"gossip__keys_file": str(tmp_path / "b")})
    (problem,) = await zone.problems()
    assert problem.startswith("Nodes differ in the cluster's keys")
    assert common not in problem


async def test_signing_keys_differ(zone, tmp_path):
    old, new = new_key("HS256"), new_key("HS256")
    (tmp_path / "one").write_text(json.dumps({"keys": [old]}))
    (tmp_path / "both").write_text(json.dumps({"keys": [old, new]}))
    await zone.start(
        signing__required_prefixes="/paid/",
        signing__keys_file=str(tmp_path / "one"),
        b={"signing__keys_file": str(tmp_path / "both")},
    )
    await asyncio.sleep(15)
    (problem,) = await zone.problems()
    assert problem.startswith("Nodes differ in the signing keys")


@pytest.mark.parametrize(
    ("setting", "value", "expected"),
    [
        ("steering__shards", "7", "steering.shards: 16 on a; 7 on b"),
        (
            "routing__trusted_proxies",
            ACTIVE,
            f"routing.trusted_proxies: {ACTIVE}, {STANDBY} on a; {ACTIVE} on b",
        ),
    ],
)
async def test_settings_differ(zone, setting, value, expected):
    await zone.start(b={setting: value})
    assert await zone.problems() == [f"Nodes differ in {expected}."]


async def test_settings_of_a_machine_may_differ(zone):
    await zone.start(b={"cache__memory_bytes": "64MiB", "node__capacity": "500", "log__level": "warning"})
    assert await zone.problems() == []


@pytest.mark.parametrize(
    ("settings", "expected"),
    [
        ({"balancers": [ACTIVE]}, "has only one balancer"),
        ({"public__zone_advertise": ""}, "without a zone address, they depend on a, b"),
        ({"dns__domain": "cdn.test", "dns__servers": "192.0.2.1"}, "the domain has one name server"),
    ],
)
async def test_single_way_in(zone, settings, expected):
    await zone.start(**settings)
    (problem,) = await zone.problems()
    assert problem.startswith("Viewers have a single way in")
    assert expected in problem


async def test_dead_standby_balancer(zone):
    await zone.start()
    zone.balancers[1].stop()
    await asyncio.sleep(5)
    assert await zone.problems() == [f"The balancer {STANDBY} of https://{ACTIVE}:{zone.port} is dead."]


async def test_dead_zone_address(zone):
    await zone.start()
    zone.balancers[0].hangs = True
    await asyncio.sleep(10)
    (problem,) = await zone.problems()
    assert f"is dead at {ACTIVE}" in problem


async def test_dead_backup_origin_is_found_without_a_stream(zone, origin):
    url = closed_url()
    await zone.start(cache__origins=f"{origin.url};priority=1,{url};priority=2")
    await zone.edge("schedule", "remove", "final")
    assert await zone.problems() == [f"The origin {url} is dead for a, b."]


async def test_dead_backup_encoder(zone):
    await zone.start()
    zone.backup_streams.stopped_at = zone.backup_streams._end
    assert await zone.problems() == [
        f"The backup {zone.origins[1].url} has the stream, but it does not advance."
    ]


async def test_certificate_expires(zone):
    await zone.start(days=0.25)
    (problem,) = await zone.problems()
    assert problem == f"The certificate of https://{ACTIVE}:{zone.port} at {ACTIVE} expires in 6 hours."


@pytest.mark.parametrize(("protocol", "has_parts"), [("http/1.1", True), ("http/1.1", False), ("h2", True)])
async def test_low_latency_needs_http2(zone, protocol, has_parts):
    zone.streams.has_parts = zone.backup_streams.has_parts = has_parts
    await zone.start(protocol=protocol)
    text = (
        f"https://{ACTIVE}:{zone.port} has no HTTP/2. Apple's players need it for the low latency of {HLS}."
    )
    assert await zone.problems() == [text] * (has_parts and protocol != "h2")


async def test_without_an_admin_port_it_says_where_to_run():
    result = await run_edge("doctor", f"--admin={closed_url()}")
    assert (result.exit_code, "Run this with sudo on a node" in result.output) == (1, True)
