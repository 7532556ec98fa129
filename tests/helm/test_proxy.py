"""The zone address and the proxies. tests/kube/test_lost_machines.py tries them behind Traefik."""

import asyncio
from contextlib import ExitStack, closing, suppress

import pytest

from edge.demo.reserved_ports import reserve_ports
from edge.public.viewers.echo import ECHO_PATH
from helm.proxy import MockClusterDns, start_proxy
from helm.render import OLDEST, Where, documented_values, example, merged, pod_spec, render
from helm.validate import restricted_violations
from http_client import fetch
from needs import needs
from wait import PATIENCE_S, until

RECOMMENDED = documented_values("production.yaml")
OWN_HOST = {"domain": "", "ingress": {"enabled": True, "hosts": [{"host": "*.live.example.com"}]}}


def changed(**values):
    return merged(RECOMMENDED, values)


def test_the_recommended_way_has_nothing_for_single_pods_and_no_more_rights():
    made = render(RECOMMENDED)
    assert made.config().public.zone_advertise == "https://live.example.com"
    assert {one["metadata"]["name"] for one in made.all("Service")} == {"edge", "edge-headless", "edge-proxy"}
    assert [rule["host"] for rule in made.one("Ingress")["spec"]["rules"]] == ["live.example.com"]
    proxy = pod_spec(made.one("DaemonSet"))
    assert (proxy["automountServiceAccountToken"], restricted_violations(proxy)) == (False, [])
    assert made.one("Role", "node") == render().one("Role", "node")


@pytest.mark.parametrize(
    ("values", "backend", "daemon_sets"),
    [
        ({}, "edge-proxy", 1),
        ({"public": {"advertise": "template"}, "proxy": {"enabled": True}}, "edge", 1),
        ({"proxy": {"enabled": False}}, "edge", 0),
    ],
)
def test_routes_lead_to_the_proxies_once_there_is_a_zone_address(values, backend, daemon_sets):
    made = render(changed(ingress={"enabled": True}, **documented_values("gateway.yaml"), **values))
    assert (
        made.one("Ingress")["spec"]["rules"][0]["http"]["paths"][0]["backend"]["service"]["name"] == backend
    )
    assert made.one("HTTPRoute")["spec"]["rules"][0]["backendRefs"] == [{"name": backend, "port": 80}]
    assert len(made.all("DaemonSet")) == daemon_sets
    assert ("WARNING: if a machine goes silent" in made.notes) == (backend == "edge")


@pytest.mark.parametrize(
    ("kube", "local_only", "expected"),
    [
        (OLDEST, False, ["Local", None]),
        ("1.34", False, ["Cluster", "PreferSameNode"]),
        ("1.34", None, ["Cluster", "PreferSameNode"]),  # after --reuse-values
        ("1.34", True, ["Local", None]),
    ],
)
def test_a_controller_uses_the_proxy_of_its_machine(kube, local_only, expected):
    made = render(changed(proxy={"localOnly": local_only}), Where(kube=kube))
    spec = made.one("Service", "proxy")["spec"]
    assert [spec["internalTrafficPolicy"], spec.get("trafficDistribution")] == expected
    env = made.pods()["Pod/edge-test-route"]["containers"][0]["env"]
    assert ({"name": "CHECK_PROXY", "value": "http://edge-proxy"} in env) == ("PreferSameNode" in expected)


def test_helm_test_reaches_proxies_that_admit_only_the_controller():
    made = render(example("proxy"))
    _, source = made.one("NetworkPolicy", "proxy")["spec"]["ingress"][0]["from"]
    assert source["podSelector"] == made.one("NetworkPolicy", "test")["spec"]["podSelector"]


def test_proxies_and_peers_reach_pods_that_admit_only_the_controller():
    admitted = {
        (
            source.get("podSelector", {}).get("matchLabels", {}).get("app.kubernetes.io/component"),
            port["port"],
        )
        for rule in render(example("proxy")).one("NetworkPolicy", "node")["spec"]["ingress"]
        for source in rule["from"]
        for port in rule["ports"]
    }
    assert {("proxy", 7780), ("proxy", 7783), ("node", 7780), ("test", 7780)} <= admitted


@pytest.mark.parametrize("container", ["nginx", "edge"])
def test_a_cloud_finds_its_check_at_the_container_that_serves(container):
    made = render(changed(nginx={"enabled": container == "nginx"}, proxy={"enabled": False}))
    expected = {"path": "/v1/ready", "port": "http-public", "scheme": "HTTP"}
    assert made.container(container)["readinessProbe"]["httpGet"] == expected


def test_pods_get_no_probe_that_they_cannot_pass():
    assert "readinessProbe" not in render("ingress.enabled=true,config.node.capacity=0").container("nginx")


@pytest.mark.parametrize(
    ("values", "message"),
    [
        (
            {"public": {"tls": {"secretName": "web"}}, "proxy": {"enabled": True}},
            "TLS ends at the controller",
        ),
        (OWN_HOST | {"public": {"zoneUrl": "https://tv.example.com"}}, "add tv.example.com to ingress.hosts"),
        ({"public": {"zoneUrl": "live.example.com"}}, 'public.zoneUrl is "live.example.com": write a URL'),
        ({"proxy": {"agentPort": 7781}}, "proxy.agentPort is 7781"),
        ({"services": [{"name": "a", "tls_cert_file": "/a"}]}, "TLS does not end in the pods"),
        ({"servicesByName": {"a": {"allow": ["10.0.0.0/8", "IN"]}}}, "the service a names countries"),
        ({"servicesByName": {"a": {"s3_keys_file": "/etc/edge/mounts/s3/keys"}}}, "add mounts.s3"),
        ({"servicesByName": {"a": {}}, "services": [{"name": "a"}]}, "two entries named a"),
    ],
)
def test_combinations_that_cannot_work_are_refused(values, message):
    with pytest.raises(Exception, match=message):
        render(changed(**values))


@pytest.mark.parametrize("rule", ["allow", "deny"])
def test_places_need_that_not_every_pod_can_name_an_address(rule):
    services = {"servicesByName": {"a": {rule: ["1.0.0.0/8"]}}}
    controller = {"publicFrom": [{"namespaceSelector": {"matchLabels": {"name": "ingress"}}}]}
    for policy in ({}, controller | {"enabled": False}):
        with pytest.raises(Exception, match="any pod of the cluster could claim a viewer's address"):
            render(changed(networkPolicy=policy, **services))
    assert render(changed(networkPolicy=controller, **services)).config().routing.trusted_proxies
    own = {"routing": {"trusted_proxies": ["10.1.0.0/24"]}}
    assert render(changed(config=own, **services)).config().routing.trusted_proxies == ("10.1.0.0/24",)


def test_extra_volume_mounts_may_use_the_folder_of_mounts():
    own = {"name": "s3", "mountPath": "/etc/edge/mounts/s3"}
    config = {"cache": {"s3_keys_file": "/etc/edge/mounts/s3/keys"}}
    assert own in render({"config": config, "extraVolumeMounts": [own]}).edge["volumeMounts"]


def test_a_wildcard_host_covers_the_zone_address():
    made = render(changed(public={"zoneUrl": "https://a.live.example.com"}, **OWN_HOST))
    assert [rule["host"] for rule in made.one("Ingress")["spec"]["rules"]] == ["*.live.example.com"]


async def check_that_the_proxy_ends_a_connection(port, *, busy):
    reader, writer = await asyncio.open_connection("127.0.0.1", port)

    async def is_kept():
        writer.write(b"HEAD /v1/ready HTTP/1.1\r\nHost: edge\r\n\r\n")
        return b"connection: close" not in (await reader.readuntil(b"\r\n\r\n")).lower()

    with closing(writer):
        async with asyncio.timeout(PATIENCE_S):
            assert await is_kept()
            while busy:
                await asyncio.sleep(1)
                busy = await is_kept()
            assert await reader.read() == b""


@pytest.mark.nightly
@pytest.mark.integration
@needs("haproxy")
async def test_the_proxy_serves_whatever_dns_and_its_checks_say(running, http, tmp_path):
    port, agent_port, stats_port, dns_port = reserve_ports(4)
    hosts = {"a": "127.0.0.2", "b": "127.0.0.3", "starting": "127.0.0.4", "service": "127.0.0.5"}
    for name, host in hosts.items():
        agent = "" if name == "starting" else f"{host}:{agent_port}"
        await running.start(name, public__bind=f"{host}:{port}", public__agent_bind=agent)
    dns = MockClusterDns({"edge": [hosts.pop("service")], "edge-headless": [*hosts.values()]})
    ports = {"public": {"port": port}, "service": {"port": port}}
    values = changed(proxy={"agentPort": agent_port}, **ports)

    async def node_of(viewer):
        async with http.get(
            f"http://127.0.0.1:{port}{ECHO_PATH}", headers={"User-Agent": viewer}
        ) as response:
            return (await response.json())["node"] if response.ok else None

    async def are_used(*names):
        with suppress(OSError):
            return {await node_of(f"viewer {number}") for number in range(40)} == {*names}

    with ExitStack() as stack:
        loop = asyncio.get_running_loop()
        stack.callback((await loop.create_datagram_endpoint(lambda: dns, ("127.0.0.1", dns_port)))[0].close)
        stack.callback(start_proxy(values, "worker-1", tmp_path, (port, stats_port, dns_port)).kill)
        await until(lambda: are_used("a", "b"), every_s=0.2)
        assert len({await node_of("one viewer") for _ in range(10)}) == 1
        dns.addresses, dns.questions = {}, 0
        await asyncio.gather(
            until(lambda: dns.questions > 10),
            check_that_the_proxy_ends_a_connection(port, busy=True),
            check_that_the_proxy_ends_a_connection(port, busy=False),
        )
        await running.stop("a")
        await until(lambda: are_used("b"), every_s=0.2)
        await running.stop("b")
        await until(lambda: are_used("service"), every_s=0.2)
        assert (await fetch(http, f"http://127.0.0.1:{stats_port}/ready")).status == 200
