"""The tests that `helm test` runs, here against nodes in this process."""

import asyncio
import os
import ssl
import sys
from contextlib import ExitStack, suppress

import pytest
from aiohttp import web

from cache.fake_origin import MEDIA_PLAYLIST, PLAYLIST, SEGMENT
from certificates import Authority
from edge.demo.reserved_ports import reserve_port, reserve_ports
from helm.proxy import start_proxy
from helm.render import CHART, documented_values
from needs import needs
from programs import Process
from wait import PATIENCE_S, until

MOCK_GOOGLE = {"X-Forwarded-For": "198.51.100.7,203.0.113.10"}  # the viewer, and the load balancer


@pytest.fixture
async def nodes(running, tmp_path):
    """Two nodes whose admin port requires a token and a client certificate."""
    authority = Authority(tmp_path)
    cert, key = authority.sign("all", "127.0.0.1")
    (tmp_path / "token").write_text("a long random word\n")
    (tmp_path / "wrong").write_text("x" * 20)
    files = {"tls_cert_file": cert, "tls_key_file": key, "tls_ca_file": authority.ca_file}
    files |= {"tls_client_ca_file": authority.ca_file, "token_file": tmp_path / "token"}
    settings = {f"admin__{name}": str(path) for name, path in files.items()}
    members = [(await running.start(name, **settings)).member for name in ("a", "b")]
    return {
        "CHECK_HEADLESS": ",".join(one.admin.rpartition("/")[2] for one in members),
        "CHECK_SERVICE": members[0].public,
        "CHECK_ADMIN_SCHEME": "https",
        "CHECK_CERT_FILE": str(cert),
        "CHECK_KEY_FILE": str(key),
        "CHECK_TOKEN_FILE": str(tmp_path / "token"),
        "CHECK_REPLICAS": "2",
        "CHECK_PATH": SEGMENT,
        "CHECK_HAS_ORIGIN": "true",
        "CHECK_PATH_EXISTS": "true",
    }


async def check(name, env, **changed):
    """Run a test; its exit status, output and errors."""
    command = [sys.executable, "-I", "-S", str(CHART / "files/check.py"), name]  # standard library only
    pipes = {"stdout": asyncio.subprocess.PIPE, "stderr": asyncio.subprocess.PIPE}
    process = await asyncio.create_subprocess_exec(*command, env=os.environ | env | changed, **pipes)
    out, errors = await asyncio.wait_for(process.communicate(), PATIENCE_S)
    return process.returncode, out.decode(), errors.decode()


async def test_the_tests_pass_on_a_healthy_cluster(nodes):
    found = await asyncio.gather(
        check("members", nodes),
        check("purge", nodes),
        check("route", nodes),
        check("route", nodes, CHECK_ENTRIES=f"http://127.0.0.1:{reserve_port()}"),
    )
    assert [status for status, _, _ in found] == [0, 0, 0, 0], found
    members, purge, followed, named = (out for _, out, _ in found)
    assert members == "each of 2 pods sees the same 2 alive: a, b\n"
    assert purge == "purge acknowledged by all 2: a, b\n"
    assert "answered 200 with 5 bytes" in followed
    assert "not requested" in named


@pytest.mark.parametrize(
    ("name", "changed", "error"),
    [
        ("members", {"CHECK_REPLICAS": "3"}, "found 2 pods, expected 3"),
        # Fails without a DNS request.
        ("members", {"CHECK_HEADLESS": "[fe80::1%none]:7701"}, "does not resolve"),
        ("purge", {"CHECK_TOKEN_FILE": "wrong"}, "401"),
        ("route", {"CHECK_PATH": "/live/missing.m4s"}, "answered 404"),
        ("route", {"CHECK_IS_EXPOSED": "true"}, "which only the cluster can reach: set domain"),
    ],
)
async def test_a_failed_test_says_why(nodes, tmp_path, monkeypatch, name, changed, error):
    monkeypatch.chdir(tmp_path)
    status, _, errors = await check(name, nodes, CHECK_TIMEOUT_S="0.1", **changed)
    assert status == 1
    assert error in errors


async def test_the_default_path_need_not_exist_at_an_own_origin(nodes, tmp_path):
    missing = {"CHECK_PATH": "/live/missing.m4s", "CHECK_PATH_EXISTS": "false", "CHECK_TIMEOUT_S": "0.1"}
    status, found, _ = await check("route", nodes, **missing)
    assert (status, "answered 404" in found) == (0, True)


async def test_a_cluster_can_span_several_releases(nodes):
    """Each release tests its own pods, and tolerates the others."""
    own = {"CHECK_HEADLESS": nodes["CHECK_HEADLESS"].partition(",")[0], "CHECK_REPLICAS": "1"}
    assert await check("members", nodes, **own) == (0, "each of 1 pods sees the same 2 alive: a, b\n", "")
    assert await check("purge", nodes, **own) == (0, "purge acknowledged by all 1: a\n", "")


async def test_a_missing_node_is_named(nodes, running):
    address = running.nodes["b"].member.admin
    await running.crash("b")
    status, _, errors = await check("members", nodes, CHECK_TIMEOUT_S="0.1")
    assert status == 1
    assert address in errors


@pytest.fixture
async def ingress(nodes, http, tmp_path):
    """A mock of an ingress controller: starts a proxy to the first node, which fails for paths with some text."""
    runners = []

    async def start(*, fails="", certified="", to=nodes["CHECK_SERVICE"], adds=None):
        async def forward(request):
            if fails and fails in request.path:
                return web.Response(status=404, text="404 page not found")
            async with http.get(to + request.raw_path, headers=adds, allow_redirects=False) as answer:
                headers = {name: answer.headers[name] for name in ("Location",) if name in answer.headers}
                return web.Response(status=answer.status, body=await answer.read(), headers=headers)

        tls, port = None, reserve_port()
        if certified:
            tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            tls.load_cert_chain(*Authority(tmp_path, "private").sign("ingress", certified))
        runners.append(web.ServerRunner(web.Server(forward)))
        await runners[-1].setup()
        await web.TCPSite(runners[-1], "127.0.0.1", port, ssl_context=tls).start()
        return f"{'https' if tls else 'http'}://127.0.0.1:{port}"

    yield start
    for runner in runners:
        await runner.cleanup()


@pytest.mark.parametrize(
    ("fault", "status", "text"),
    [
        ({"certified": "127.0.0.1"}, 0, "7.m4s answered 200 with 5 bytes"),
        ({"certified": "other.example"}, 1, "certificate is not valid for '127.0.0.1'"),
        ({"fails": "/"}, 1, "answered 404 with 404 page not found, not with the choice of a node"),
        ({"fails": ".m4s"}, 1, "7.m4s answered 404"),
    ],
)
async def test_a_public_address_that_is_reachable_must_play(nodes, origin, ingress, fault, status, text):
    origin.serve(PLAYLIST, MEDIA_PLAYLIST)
    settings = {
        "CHECK_PATH": f"{PLAYLIST}?token=secret",
        "CHECK_PATH_EXISTS": "false",
        "CHECK_TIMEOUT_S": "0.1",
    }
    found, *output = await check("route", nodes, CHECK_ENTRIES=await ingress(**fault), **settings)
    assert (found, text in "".join(output)) == (status, True), output
    assert "secret" not in "".join(output)


async def test_the_names_of_all_pods_must_be_reachable_if_one_public_address_is(nodes, running, ingress):
    closed = f"http://127.0.0.1:{reserve_port()}"
    member = (await running.start("c", public__advertise=closed)).member
    own = {
        "CHECK_HEADLESS": member.admin.rpartition("/")[2],
        "CHECK_ADMIN_SCHEME": "http",
        "CHECK_REPLICAS": "1",
    }
    own |= {"CHECK_PODS_ARE_PUBLIC": "true", "CHECK_TIMEOUT_S": "0.1"}
    status, output, _ = await check("route", nodes, **own)
    assert (status, f"not reachable from here: {closed}" in output) == (0, True)
    status, _, errors = await check("route", nodes, CHECK_ENTRIES=await ingress(), **own)
    assert (status, f"is reachable, but these are not: {closed}" in errors) == (1, True)


@pytest.mark.parametrize(
    ("trusted", "headers", "error"),
    [
        ("10.0.0.0/8", MOCK_GOOGLE, "take the proxy 127.0.0.1 for the viewer"),
        ("127.0.0.1", MOCK_GOOGLE, "take the proxy 203.0.113.10 for the viewer"),
        ("127.0.0.1", {"Forwarded": "for=198.51.100.7"}, "config.routing.address_header"),
        ("127.0.0.1,203.0.113.10", MOCK_GOOGLE, ""),
        # The test's pod, through Traefik and the chart's proxy.
        ("127.0.0.1,10.0.0.0/8", [("X-Forwarded-For", "10.1.0.7, 10.1.0.8"), ("X-Real-IP", "10.1.0.7")], ""),
        ("", MOCK_GOOGLE, ""),
    ],
)
async def test_pods_must_not_take_a_proxy_for_the_viewer(nodes, running, ingress, trusted, headers, error):
    node = await running.start("c", routing__trusted_proxies=trusted)
    own = {"CHECK_TIMEOUT_S": "0.1", "CHECK_TRUSTS_NOBODY": "" if trusted else "true"}
    entry = await ingress(to=node.member.public, adds=headers)
    status, _, errors = await check("route", nodes, CHECK_ENTRIES=entry, **own)
    assert (status, error in errors) == (int(bool(error)), True), errors


async def test_a_route_need_not_lead_to_the_echo(nodes, ingress):
    assert (await check("route", nodes, CHECK_ENTRIES=await ingress(fails="/v1/echo")))[0] == 0


@pytest.mark.integration
@needs("haproxy")
async def test_the_service_must_prefer_the_proxy_of_the_machine(nodes, http, tmp_path):
    """The proxies are real. A third HAProxy is the mock of a Service that takes them in turn."""
    first, second, spreading = ports = reserve_ports(3)
    servers = "".join(f" server {port} 127.0.0.1:{port}\n" for port in (first, second))
    (file := tmp_path / "service.cfg").write_text(
        f"listen mock\n balance roundrobin\n bind 127.0.0.1:{spreading}\n{servers}"
    )

    async def status_for_viewer(port):
        headers = {"Edge-Test-Machine": "worker-1", "X-Forwarded-For": "198.51.100.7"}
        with suppress(OSError):
            async with http.get(f"http://127.0.0.1:{port}/v1/ready", headers=headers) as response:
                return response.status

    with ExitStack() as stack:
        for machine, port in (("worker-1", first), ("worker-2", second)):
            own = (port, *reserve_ports(2))
            stack.callback(start_proxy(documented_values("production.yaml"), machine, tmp_path, own).kill)
        stack.callback(Process("service", tmp_path, "haproxy", "-db", "-n", "100", "-f", file).kill)
        for port in ports:  # they have no pods, and tell viewers nothing of machines
            assert await until(lambda port=port: status_for_viewer(port)) == 503
        for port, machine, status, text in (
            (first, "worker-1", 0, "leads to the proxy of this machine"),
            (spreading, "worker-1", 1, "set proxy.localOnly to true"),
            (spreading, "worker-3", 0, "is not checked"),
            (first, "worker-2", 0, "is not checked"),  # machines that share one kube-proxy
        ):
            own = {"CHECK_PROXY": f"http://127.0.0.1:{port}", "CHECK_MACHINE": machine}
            found, *output = await check("route", nodes, CHECK_TIMEOUT_S="0.1", **own)
            assert (found, text in "".join(output)) == (status, True), output
