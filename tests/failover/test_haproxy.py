"""The configuration in a real HAProxy, in front of servers whose answers the test chooses, and of a real node."""

import asyncio
import re
import ssl
import time
from contextlib import AsyncExitStack, suppress

import aiohttp
import pytest

from certificates import Authority
from edge.failover.haproxy import haproxy_config
from edge.failover.tickets import update_ticket_keys
from edge.net.tls_tickets import DAY_S
from failover.zone import Zone, request
from needs import needs
from programs import FREE_PORTS, Node, Process
from tls_sessions import resumes
from wait import until

pytestmark = [pytest.mark.integration, needs("haproxy", "haproxy3")]


@pytest.fixture(params=["haproxy", pytest.param("haproxy3", marks=pytest.mark.nightly)])
def program(request):
    return request.param


@pytest.fixture
async def zone(tmp_path, program):
    async with AsyncExitStack() as stack:
        yield Zone(tmp_path, stack, program)


@pytest.fixture
async def pair(zone):
    servers = [await zone.add_server(host) for host in ("127.0.0.2", "127.0.0.3")]
    await zone.start([one.url for one in servers])
    return servers


async def test_connections_are_spread_and_each_stays_at_its_node(zone, pair):
    assert await zone.answers() == {(200, one.host) for one in pair}
    async with aiohttp.ClientSession(f"http://127.0.0.1:{zone.port}") as http:
        assert len({await (await http.get(f"/{number}")).text() for number in range(20)}) == 1


async def test_checks_ask_nginx_not_to_wait_for_its_node(pair):
    assert await until(lambda: pair[0].preferences) == {"wait=1"}


async def test_node_learns_the_true_address_and_scheme(zone, pair):
    await zone.get(headers={"X-Forwarded-For": "192.0.2.1", "X-Forwarded-Proto": "https"})
    (seen,) = pair[0].requests + pair[1].requests
    assert seen.headers.getall("X-Forwarded-For")[-1] == "127.0.0.1"
    assert seen.headers.getall("X-Forwarded-Proto") == ["http"]


async def test_draining_node_finishes_its_responses_and_gets_no_new_requests(zone, pair):
    slow = asyncio.create_task(zone.get("/slow"))
    draining = await until(lambda: next((one for one in pair if one.requests), None))
    (other,) = set(pair) - {draining}
    draining.ready, draining.agent = "draining\n", "drain\n"
    await zone.wait_for("status", *("DRAIN" if one is draining else "UP" for one in pair))
    await asyncio.sleep(1.5)  # several checks
    assert await zone.answers() == {(200, other.host)}
    draining.finish.set()
    assert await slow == (200, draining.host)


@pytest.mark.parametrize(
    "answer", ["this node cannot serve the object now\n", pytest.param("", marks=pytest.mark.nightly)]
)
async def test_node_that_is_not_ready_finishes_its_responses_and_gets_no_new_requests(zone, pair, answer):
    slow = asyncio.create_task(zone.get("/slow"))
    unready = await until(lambda: next((one for one in pair if one.requests), None))
    (other,) = set(pair) - {unready}
    unready.ready = answer
    await asyncio.sleep(1)  # several checks, and the agent still says "ready"
    assert not other.requests  # the client would repeat a request that was cut
    await zone.wait_for("status", *("NOLB" if one is unready else "UP" for one in pair))
    assert await zone.answers() == {(200, other.host)}
    unready.finish.set()
    assert await slow == (200, unready.host)
    unready.ready = "ready\n"
    await zone.wait_for("status", "UP", "UP")


@pytest.mark.nightly(but="refuses")
@pytest.mark.parametrize("fault", ["refuses", "hangs", "hangs when not ready"])
async def test_request_at_a_node_that_does_not_answer_its_checks_is_ended(zone, pair, fault):
    slow = asyncio.create_task(zone.get("/slow"))
    failed = await until(lambda: next((one for one in pair if one.requests), None))
    (other,) = set(pair) - {failed}
    other.finish.set()
    if fault == "hangs when not ready":
        failed.ready = "joining\n"
        await zone.wait_for("status", *("NOLB" if one is failed else "UP" for one in pair))
    failed.ready = None
    if fault == "refuses":
        await failed.stop_listening()
    with suppress(aiohttp.ServerDisconnectedError):
        assert await asyncio.wait_for(slow, 30) != (200, failed.host)
    assert await zone.answers() == {(200, other.host)}


async def test_get_is_repeated_at_another_node_and_post_is_not(zone, pair):
    pair[0].status = 502
    assert await zone.answers() == {(200, pair[1].host)}
    assert {(await zone.get(method="POST"))[0] for _ in range(40)} == {200, 502}


async def test_node_whose_fills_fail_gets_few_connections(zone, pair):
    pair[0].status, pair[0].agent = 504, "ready 1%\n"
    await until(lambda: _equals(zone.column("weight"), ["1", "100"]))
    assert [(await zone.get())[0] for _ in range(100)].count(200) >= 90


async def test_full_nodes_and_unready_nodes_still_get_requests(zone, pair):
    for one in pair:
        one.agent = "ready 1%\n"
    await until(lambda: _equals(zone.column("weight"), ["1", "1"]))
    assert await zone.get("/v1/ready") == (200, "ready\n")
    assert {status for status, _ in await zone.answers()} == {200}
    for one in pair:
        one.ready = "starting\n"
    await zone.wait_for("status", "NOLB", "NOLB")
    assert await zone.get("/v1/ready") == (503, "no node is ready\n")
    assert {status for status, _ in await zone.answers()} == {200}


async def test_other_zone_gets_requests_only_while_no_node_is_ready(zone):
    node, backup = await zone.add_server("127.0.0.2"), await zone.add_server("127.0.0.3")
    await zone.start([node.url], backups=[backup.url])
    assert await zone.answers() == {(200, node.host)}
    node.ready = "starting\n"
    await zone.wait_for("status", "NOLB")
    assert await zone.answers() == {(200, backup.host)}
    assert (await zone.get("/v1/ready"))[0] == 503


@pytest.mark.nightly(but="https-keep")
@pytest.mark.parametrize("host", ["keep", "rewrite"])
@pytest.mark.parametrize("scheme", ["http", "https"])
async def test_other_zones_may_be_behind_an_ingress(zone, tmp_path, scheme, host):
    node, goa, leh = [await zone.add_server(f"127.0.0.{number}") for number in (2, 3, 4)]
    node.ready, authority = "starting\n", Authority(tmp_path)
    also = ["pune.test"] if host == "keep" else []
    urls = [
        await zone.add_ingress(server, [name, *also], authority if scheme == "https" else None)
        for server, name in ((goa, "goa.test"), (leh, "leh.test"))
    ]
    await zone.start([node.url], backups=urls, ca_file=str(authority.ca_file), rewrite_host=host == "rewrite")
    await zone.wait_for("status", "NOLB")
    await until(lambda: goa.preferences and leh.preferences)  # the checks have passed each Ingress
    assert await zone.answers(headers={"Host": "pune.test"}) == {(200, goa.host), (200, leh.host)}
    assert {one.url.host for one in goa.requests} == {"pune.test" if also else "goa.test"}
    leh.ready = "draining\n"

    async def is_down():
        return (await zone.column("status", "other_zones"))[1].startswith("DOWN")

    await until(is_down)
    assert await zone.answers(headers={"Host": "pune.test"}) == {(200, goa.host)}


@pytest.mark.parametrize(
    ("url", "host"),
    [("https://Goa.test/", "goa.test"), ("http://goa.test:443", "goa.test:443"), ("http://[::1]", "[::1]")],
)
def test_check_of_another_zone_has_the_host_that_a_browser_would_send(url, host):
    assert f" hdr Host {host}\n" in haproxy_config(["http://127.0.0.2"], bind="127.0.0.1:80", backups=[url])


async def test_certificates_of_nodes_are_checked_and_paths_stay_text(zone, tmp_path):
    folder = tmp_path / 'it\'s "$HOME" #1 {{ x }} %s \\n'
    folder.mkdir()
    authority, servers = Authority(folder), []
    for host, name in (("127.0.0.2", "pune.test"), ("127.0.0.3", "other.test")):
        context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
        context.load_cert_chain(*authority.sign(name, name))
        servers.append(await zone.add_server(host, context))
    pem = folder / "zone.pem"
    pem.write_text("".join(file.read_text() for file in authority.sign("zone", "127.0.0.1")))
    files = {"cert_file": str(pem), "ca_file": str(authority.ca_file)}
    await zone.start([one.url for one in servers], tls_name="pune.test", **files)
    await zone.wait_for("status", "UP", "DOWN")
    trusting = ssl.create_default_context(cafile=authority.ca_file)
    assert await request("GET", f"https://127.0.0.1:{zone.port}/", ssl=trusting) == (200, servers[0].host)


async def test_real_node_tells_haproxy_that_it_drains(zone, tmp_path):
    flags = (f"--public-agent-bind=127.0.0.1:{zone.agent_port}", "--node-drain-s=30")
    node = Node("node", tmp_path, *FREE_PORTS, *flags)
    try:
        await node.wait_until_running()
        await zone.start([node.public])
        await zone.wait_for("agent_status", "CHECKED")
        node.popen.terminate()
        await zone.wait_for("status", "DRAIN")
    finally:
        node.kill()


@pytest.fixture
def pem(authority, tmp_path):
    file = tmp_path / "zone.pem"
    file.write_text("".join(part.read_text() for part in authority.sign("zone", "127.0.0.1")))
    return str(file)


@needs("curl")
@pytest.mark.parametrize("program", ["haproxy3"])
@pytest.mark.parametrize("fault", ["closes", "fails its checks"])
@pytest.mark.parametrize("query", ["Content-Length=10", ""], ids=["with length", "chunked"])
async def test_cut_response_is_an_error_over_http_2(zone, pem, tmp_path, fault, query):
    node = await zone.add_server("127.0.0.2")
    await zone.start([node.url], cert_file=pem)
    url = f"https://127.0.0.1:{zone.port}/half?{query}"
    curl = Process("curl", tmp_path, "curl", "-sSkN", "--noproxy", "*", "-w", "version %{http_version}", url)
    try:
        await curl.wait_for_output("half")
        if fault == "closes":
            node.requests[0].transport.close()
        else:
            await node.stop_listening()
        await curl.wait_for_output("version 2")
        assert re.search("CANCEL|INTERNAL_ERROR", curl.output)  # HAProxy has reset the stream
    finally:
        curl.kill()


async def test_pair_resumes_sessions_and_changes_keys_without_a_reload(
    pem, authority, tmp_path_factory, program
):
    urls = []
    now_s = time.time()
    async with AsyncExitStack() as stack:
        for _ in range(2):
            folder = tmp_path_factory.mktemp("pair")  # the path of a socket must be short
            keys = folder / "keys"
            assert not update_ticket_keys(pem, str(keys), now_s)
            zone = Zone(folder, stack, program)
            await zone.start([(await zone.add_server("127.0.0.2")).url], cert_file=pem, ticket_keys=str(keys))
            assert [file.stat().st_mode & 0o777 for file in folder.glob("keys*")] == [0o600] * 2
            urls.append(f"https://127.0.0.1:{zone.port}")
        assert resumes(*urls, authority.ca_file)
        for days, expected in ((1, True), (1, True), (2, False), (-1, True)):
            assert update_ticket_keys(pem, str(keys), now_s + days * DAY_S)
            assert [resumes(*order, authority.ca_file) for order in (urls, urls[::-1])] == [expected] * 2


async def _equals(awaitable, expected):
    return await awaitable == expected
