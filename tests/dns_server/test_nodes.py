"""Nodes that are name servers, with real sockets."""

import asyncio
import json
import re
import time

import dns.asyncquery
import dns.flags
import dns.message
import dns.rcode
import psutil
import pytest

from dns_server.queries import DELHI, DOMAIN, MUMBAI, PLACES, PUNE, query, texts
from edge.config import Source, load
from edge.demo.reserved_ports import reserve_port
from edge.dns import transport
from edge.model import ConfigError
from edge.net.sockets import has_ipv6
from http_client import fetch, metric_lines
from monitoring import prometheus
from monitoring.boards import BOARDS, filled
from needs import needs
from programs import has_ended, run_edge
from public.signing.signer import Signer
from running_node import joined
from wait import PATIENCE_S, until

MAIN = b"#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=1\nlow.m3u8\n"


class Zones:
    """A node for each zone. That in Delhi is the name server."""

    def __init__(self, running, folder):
        self.port, self.places = reserve_port(), folder / "places"
        self.places.write_text(PLACES)
        self._running = running

    async def start(self, *names, **settings):
        nodes = []
        for name in names:
            own = {
                "dns__domain": DOMAIN,
                "dns__servers": "192.0.2.1",
                "dns__bind": f"127.0.0.1:{self.port}" if name == "delhi" else "",
                "dns__zone_addresses": {"pune": PUNE, "mumbai": MUMBAI, "delhi": DELHI}[name],
                "node__region": "north" if name == "delhi" else "west",
                "public__zone_advertise": f"https://{name}.{DOMAIN}",
                "routing__places_file": str(self.places),
                "routing__trusted_proxies": "127.0.0.1",
            }
            nodes.append(await self._running.start(name, **own | settings))
        await joined(*self._running.nodes.values())
        await asyncio.sleep(1)
        return nodes

    async def ask(self, *question, at="127.0.0.1", by=dns.asyncquery.udp, **options):
        return await by(query(*question), at, PATIENCE_S, self.port, **options)

    async def for_pune(self):
        return texts(await self.ask("@", "A", "10.1.1.0/24"))


@pytest.fixture
def zones(running, origin, tmp_path):
    origin.serve("/live/main.m3u8", MAIN)
    return Zones(running, tmp_path)


@pytest.mark.parametrize("host", ["0.0.0.0", "[::]"])
@pytest.mark.parametrize("by", [dns.asyncquery.udp, dns.asyncquery.tcp])
async def test_each_address_of_the_machine_answers_for_itself(zones, host, by):
    await zones.start("delhi", dns__bind=f"{host}:{zones.port}")
    for address in ("127.0.0.1", "127.0.0.9", *["::1"] * (host == "[::]" and has_ipv6())):
        assert texts(await zones.ask(at=address, by=by)) == [DELHI]


async def test_no_answer_before_the_node_has_joined(zones):
    await zones.start("delhi", gossip__seeds=f"127.0.0.1:{reserve_port()}", node__capacity="0")
    assert (await zones.ask("pune")).rcode() == dns.rcode.SERVFAIL
    await zones.start("pune")
    assert await zones.for_pune() == [PUNE]


async def test_a_node_answers_with_itself_once_it_knows_that_it_is_the_first(zones):
    own, other = (f"127.0.0.1:{reserve_port()}" for _ in range(2))
    starting = asyncio.create_task(zones.start("delhi", gossip__bind=own, gossip__seeds=f"{own},{other}"))
    await asyncio.sleep(1)
    assert (await zones.ask("pune")).rcode() == dns.rcode.SERVFAIL
    await asyncio.gather(starting, asyncio.sleep(3))
    assert texts(await zones.ask("pune")) == [DELHI]


async def test_answers_follow_a_drain_and_a_crash(zones, running, http):
    delhi, *_ = await zones.start("delhi", "pune", "mumbai", node__drain_s="10")
    assert await zones.for_pune() == [PUNE]
    draining = asyncio.create_task(running.stop("pune"))
    await asyncio.sleep(0.3)
    assert await zones.for_pune() == texts(await zones.ask("pune")) == [MUMBAI]
    await running.crash("mumbai")
    await asyncio.sleep(3)
    assert await zones.for_pune() == [DELHI]
    await draining
    assert {
        "edge_dns_answering 1.0",
        'edge_dns_answers_total{to_zone="mumbai"} 2.0',
        'edge_dns_intake_ratio{to_zone="mumbai"} 0.0',
        'edge_dns_responses_total{code="NOERROR"} 4.0',
    } <= set(await metric_lines(http, delhi))


async def test_above_the_rate_of_a_network_responses_are_truncated_and_none_is_dropped(zones):
    await zones.start("delhi", dns__queries_per_s="5")
    await asyncio.sleep(1 - time.monotonic() % 1)
    responses = [await zones.ask(source=f"127.0.1.{number}") for number in range(1, 9)]
    assert [bool(one.flags & dns.flags.TC) for one in responses] == [False] * 5 + [True] * 3
    assert texts(await zones.ask(source="127.0.1.1", by=dns.asyncquery.tcp)) == [DELHI]
    assert texts(await zones.ask(source="127.0.2.1")) == [DELHI]
    await asyncio.sleep(1)
    assert texts(await zones.ask(source="127.0.1.1")) == [DELHI]


async def test_tcp_takes_several_queries_and_idle_connections_keep_nobody_out(zones, connect, monkeypatch):
    monkeypatch.setattr(transport, "CONNECTIONS_MAX", 4)
    await zones.start("delhi")
    url, data = f"//127.0.0.1:{zones.port}", query().to_wire(prepend_length=True)
    idle = [await connect(url, data[:5]) for _ in range(4)]
    reader, _ = await connect(url, data * 3)
    for _ in range(3):
        size = int.from_bytes(await reader.readexactly(2))
        assert texts(dns.message.from_wire(await reader.readexactly(size))) == [DELHI]
    assert [one.at_eof() for one, _ in idle] == [True, False, False, False]
    await asyncio.sleep(transport.IDLE_S + 0.1)
    assert all(one.at_eof() for one, _ in idle)


async def test_changed_files_count_and_a_wrong_one_does_not(zones, tmp_path, http):
    file = tmp_path / "records"
    file.touch()
    delhi, _ = await zones.start("delhi", "pune", dns__records_file=str(file))
    assert await zones.for_pune() == [PUNE]
    zones.places.write_text("10.1.0.0/16 Delhi\n")
    for text in ('_acme-challenge TXT "token"\r\n', "_acme-challenge TXT"):
        file.write_text(text, "utf-8-sig")
        await asyncio.sleep(2.5)
        assert texts(await zones.ask("_acme-challenge", "TXT")) == ['"token"']
    assert await zones.for_pune() == [DELHI]
    assert 'edge_file_rejected{content="dns_records"} 1.0' in await metric_lines(http, delhi)


async def test_a_server_whose_main_process_hangs_leaves_queries_to_the_others(zones, monkeypatch):
    await zones.start("delhi")
    monkeypatch.setattr("edge.public.routing.zones._VIEW_AGES", 300)  # no snapshot for 15 s
    await asyncio.sleep(11)
    assert (await zones.ask()).rcode() == dns.rcode.SERVFAIL
    await asyncio.sleep(5)
    assert texts(await zones.ask()) == [DELHI]


async def begin_session(http, node, address, fields=""):
    """The host that a viewer at the entry is redirected or steered to; empty if the node keeps them."""
    url, headers = (
        f"{node.member.public}/v1/route/live/main.m3u8{fields}",
        {"Host": DOMAIN, "X-Forwarded-For": address},
    )
    response = await fetch(http, url, headers=headers, allow_redirects=False)
    assert response.status in (200, 302)
    if moved := re.search(rb"/v1/steering/hls/(\w+)/\d+/start", response.body):
        return f"{moved[1].decode()}.{DOMAIN}"
    return response.headers.get("Location", "//").split("/")[2]


async def test_a_zone_keeps_viewers_of_other_places_until_an_event_needs_its_room(zones, http):
    delhi, pune, mumbai = await zones.start("delhi", "pune", "mumbai")
    assert await begin_session(http, pune, "10.3.3.1") == ""
    assert await begin_session(http, pune, "10.3.3.2", "?zone=delhi") == f"delhi.{DOMAIN}"
    admin = f"--admin={delhi.member.admin}"
    result = await run_edge(
        "schedule", "add", "final", "--at=+2m", "--expected-peak=2000", "--zone=pune=1", admin
    )
    assert result.exit_code == 0, result.output
    await asyncio.sleep(1)
    assert await begin_session(http, pune, "10.3.3.3") == f"delhi.{DOMAIN}"
    assert await begin_session(http, pune, "10.1.1.1") == await begin_session(http, mumbai, "10.1.1.2") == ""
    answers = [texts(await zones.ask("@", "A", f"10.1.{number}.0/24")) for number in range(100)]
    assert 35 < answers.count([PUNE]) == 100 - answers.count([MUMBAI]) < 65
    for address in (PUNE, MUMBAI):
        result = await run_edge(
            "route", "--dns", f"10.1.{answers.index([address])}.7", "--output=json", admin
        )
        assert json.loads(result.output)["answer"]["addresses"] == [address]
    result = await run_edge("route", "--dns", "10.1.1.7", "--explain", admin)
    assert "pune 0.00 50% 50% expects 2,000 viewers for an event" in " ".join(result.output.split())
    assert "is not an IP address" in (await run_edge("route", "--dns", "pune", admin)).output


async def test_a_token_for_the_entry_is_valid_at_the_name_of_a_zone(zones, http, tmp_path):
    keys = str(Signer(tmp_path).file)
    [node] = await zones.start("pune", signing__keys_file=keys, signing__required_prefixes="/live/")
    for host, status in ((DOMAIN, 200), (f"other.{DOMAIN}", 403)):
        signed = await run_edge("sign-url", f"https://{host}/live/main.m3u8", f"--key-file={keys}")
        url = signed.stdout.strip().replace(f"https://{host}", node.member.public)
        assert (await fetch(http, url, headers={"Host": f"pune.{DOMAIN}"})).status == status


async def test_a_service_has_its_own_name_in_the_domain(zones, http, origin, tmp_path):
    file, host = tmp_path / "services.toml", f"sport.{DOMAIN}"
    file.write_text(f'[[services]]\nname = "sport"\nhosts = ["{host}"]\norigin_path = "/live"\n')
    delhi, pune = await zones.start("delhi", "pune", cache__services_file=str(file))
    assert texts(await zones.ask("sport", "A", "10.1.1.0/24")) == [PUNE]
    url, how = (
        f"{pune.member.public}/v1/route/main.m3u8",
        {"headers": {"Host": host}, "allow_redirects": False},
    )
    assert (await fetch(http, url, **how)).status == 200
    location = (await fetch(http, f"{url}?zone=delhi", **how)).headers["Location"]
    url = delhi.member.public + location.removeprefix(f"https://delhi.{DOMAIN}")
    assert (await fetch(http, url, headers={"Host": f"delhi.{DOMAIN}"}, allow_redirects=False)).status == 200


async def test_a_steered_mpd_at_the_entry_has_one_name_for_each_zone(zones, http, origin):
    origin.serve("/live/main.mpd", b'<MPD type="dynamic"><Period/></MPD>')
    _, pune = await zones.start("delhi", "pune", steering__enabled="true")
    async with http.get(f"{pune.member.public}/v1/route/live/main.mpd", headers={"Host": DOMAIN}) as response:
        locations = re.findall(r"<Location>(.*?)/live/main.mpd", await response.text())
    assert locations == [f"https://{zone}.{DOMAIN}" for zone in ("pune", "delhi", "pune")]


async def test_after_a_restart_of_all_nodes_no_name_is_denied(zones, running):
    await zones.start("delhi", "pune")
    await running.end()
    running.nodes.clear()
    await zones.start("delhi")
    assert await zones.for_pune() == texts(await zones.ask("pune")) == [DELHI]
    await zones.start("pune")
    assert await zones.for_pune() == texts(await zones.ask("pune")) == [PUNE]


@pytest.mark.nightly
@pytest.mark.integration
@needs("prometheus")
async def test_the_panels_show_the_answers(zones, http, tmp_path):
    [node] = await zones.start("delhi")
    seen = await prometheus.seen_by(http, node.member.admin)
    queries = [one for board in BOARDS for one in board.expressions() if "edge_dns_" in one]
    values = {"cluster": seen.cluster, "zone": ".*", "node": node.member.name, "__rate_interval": "15s"}

    async def are_shown():
        await zones.for_pune()
        series = [one for query in queries for one in await server.ask(filled(query, **values))]
        rising = [one["metric"] for one in series if float(one["value"][1]) > 0]
        return rising == [{"to_zone": "delhi"}, {"code": "NOERROR"}]

    async with prometheus.started(http, seen, prometheus.Settings(tmp_path, reserve_port(), 1)) as (
        server,
        _,
    ):
        await until(are_shown, every_s=0.5)


@pytest.mark.integration
@pytest.mark.worker_processes
async def test_the_process_starts_again_and_loses_no_query(zones, running):
    def processes():
        return [
            one for one in psutil.Process().children() if not has_ended(one) and "edge.dns" in one.cmdline()
        ]

    [node] = await zones.start("delhi")
    await until(lambda: node.name_server.is_answering)
    [process] = processes()
    process.kill()
    await until(lambda: has_ended(process))
    assert (await zones.for_pune(), node.name_server.restarts) == ([DELHI], 1)
    assert texts(await zones.ask(by=dns.asyncquery.tcp)) == [DELHI]
    await running.stop("delhi")
    assert processes() == []


@pytest.mark.parametrize(
    ("settings", "error"),
    [
        ({"dns.domain": "https://cdn.example.com"}, "is not a domain name"),
        ({"dns.domain": "", "dns.bind": "127.0.0.1:53"}, "is needed with dns.bind"),
        ({"dns.bind": "127.0.0.1:53"}, "dns.servers: is needed"),
        ({"dns.servers": "ns1.example.com"}, "is not an IP address"),
        ({"public.bind": "0.0.0.0:80", "public.advertise": "http://a"}, "dns.node_addresses: is needed"),
        (
            {"dns.zone_addresses": "2001:db8:1111:2222:3333:4444:5555:1,2001:db8:1111:2222:3333:4444:5555:2"},
            "more than 63",
        ),
        (
            {"node.tags": ",".join(f"{number}=x" for number in range(15))},
            "at most 14, because the node's addresses",
        ),
    ],
)
def test_wrong_settings(settings, error):
    with pytest.raises(ConfigError, match=error):
        load(Source.flags({"node.name": "a", "dns.domain": DOMAIN} | settings))


@pytest.mark.parametrize(("address", "bind"), [("2001:DB8::1", ("[2001:DB8::1]:53",)), ("10.0.0.2", ())])
async def test_init_prints_the_records_for_the_parent_zone(tmp_path, address, bind):
    flags = [f"--address={address}", f"--domain={DOMAIN}", "--name-servers=10.0.0.1,2001:db8::1"]
    assert "needs a domain, a zone and" in (await run_edge("init", str(tmp_path), *flags)).output
    result = await run_edge("init", str(tmp_path), *flags, "--zone=Navi Mumbai")
    assert [line.strip() for line in result.output.splitlines() if " IN " in line] == [
        "cdn.example.com. IN NS ns1.cdn.example.com.",
        "cdn.example.com. IN NS ns2.cdn.example.com.",
        "ns1.cdn.example.com. IN A 10.0.0.1",
        "ns2.cdn.example.com. IN AAAA 2001:db8::1",
    ]
    config = load(Source.flags({"node.name": "a"}), Source.toml((tmp_path / "edge.toml").read_text(), "file"))
    assert (config.dns.bind, config.public.zone_advertise) == (bind, f"http://navi-mumbai.{DOMAIN}:7780")


async def test_name_server_learns_by_gossip_which_zone_has_http_3(running, tmp_path, monkeypatch):
    # Debian 12 has no nginx with HTTP/3.
    monkeypatch.setattr("edge.node.listeners.announces_http3", lambda config: config.node.name == "pune")
    zones = Zones(running, tmp_path)
    await zones.start("pune", "delhi")
    assert texts(await zones.ask("pune", "HTTPS")) == ['1 . alpn="h3,h2"']
    assert not texts(await zones.ask("delhi", "HTTPS"))
