"""What follows from `domain` and `zones`. tests/kube/test_cities.py tries it behind Traefik."""

import asyncio
from contextlib import ExitStack, suppress

import helm_python
import pytest

from edge.demo.reserved_ports import reserve_ports
from edge.public.viewers.echo import ECHO_PATH
from helm.proxy import MockClusterDns, start_proxy
from helm.render import OLDEST, Where, documented_values, merged, render
from helm.validate import errors
from needs import needs
from wait import until

ONE_SITE = documented_values("production.yaml")
CITIES = documented_values("production.yaml", "cities.yaml")
NAMES = ("delhi", "mumbai", "pune")


def changed(**values):
    return merged(CITIES, values)


def backends(made):
    """The Service of each host of the Ingress."""
    rules = made.one("Ingress")["spec"]["rules"]
    return {rule["host"]: rule["http"]["paths"][0]["backend"]["service"]["name"] for rule in rules}


@pytest.mark.parametrize(
    ("values", "url", "has_proxy"),
    [
        ("domain=tv.example.com", "http://tv.example.com", True),
        ("domain=tv.example.com,certificate=web", "https://tv.example.com", True),
        ("domain=https://tv.example.com:8443/", "https://tv.example.com:8443", True),
        ("domain=tv.example.com,ingress.className=alb", "http://tv.example.com", False),
        (
            "domain=tv.example.com,httpRoute.enabled=true,httpRoute.parentRefs[0].name=a",
            "http://tv.example.com",
            True,
        ),
        ("domain=tv.example.com,service.type=LoadBalancer,certificate=web", "https://tv.example.com", False),
        ("ingress.enabled=true,ingress.hosts[0].host=tv.example.com", "http://tv.example.com", False),
        ("ingress.enabled=true,ingress.tls[0].secretName=web", "https://edge.example.com", False),
        ("", "", False),
        ("service.type=NodePort,hostNetwork=true", "", False),
    ],
)
def test_viewers_stay_at_the_name_by_which_they_come(values, url, has_proxy):
    made = render(values)
    assert (made.config().public.zone_advertise, bool(made.all("DaemonSet"))) == (url, has_proxy)
    assert errors(made) == []


@pytest.mark.parametrize(
    "values",
    [
        "service.type=LoadBalancer",
        "service.type=NodePort",
        "ingress.enabled=true,ingress.hosts[0].host=*.example.com",
        "httpRoute.enabled=true,httpRoute.parentRefs[0].name=a,httpRoute.hostnames={tv.example.com}",
    ],
)
def test_a_way_in_without_a_name_is_refused_or_fails_its_test(values):
    with pytest.raises(helm_python.HelmError, match="sent on to the addresses of pods: set domain"):
        render(values)
    (check,) = render(f"{values},public.advertise=podIP").pods()["Pod/edge-test-route"]["containers"]
    assert {"name": "CHECK_IS_EXPOSED", "value": "true"} in check["env"]


def test_the_short_values_give_what_their_long_form_gives():
    spelled_out = {
        "domain": "",
        "certificate": "",
        "public": {"zoneUrl": "https://live.example.com"},
        "proxy": {"enabled": True},
        "ingress": {
            "enabled": True,
            "hosts": [{"host": "live.example.com"}],
            "tls": [{"secretName": "edge-tls", "hosts": ["live.example.com"]}],
        },
    }
    short, long = (
        [one for one in render(values).objects if one["kind"] != "Secret"]
        for values in (ONE_SITE, merged(ONE_SITE, spelled_out))
    )
    assert short == long


@pytest.mark.parametrize(("name", "nodes"), [("mumbai", 4), ("pune", 2), ("delhi", 2)])
def test_each_zone_has_its_own_pods_and_address_in_one_cluster(name, nodes):
    zone = render(CITIES).of_zone(name)
    config, one_site = zone.config(), render(ONE_SITE).config()
    assert (config.node.zone, config.public.zone_advertise) == (name, f"https://{name}.live.example.com")
    assert (config.node.cluster, config.gossip.seeds) == (one_site.node.cluster, one_site.gossip.seeds)
    assert (config.signing.authority, config.steering.enabled) == ("https://live.example.com", None)
    assert zone.pod["nodeSelector"] == {"topology.kubernetes.io/zone": name}
    pods, scaler = zone.one("StatefulSet"), zone.one("HorizontalPodAutoscaler")["spec"]
    assert (scaler["minReplicas"], scaler["scaleTargetRef"]["name"]) == (nodes, pods["metadata"]["name"])
    assert zone.one("PodDisruptionBudget")["spec"]["selector"] == pods["spec"]["selector"]
    assert pods["spec"]["selector"]["matchLabels"]["edge/zone"] == name


def test_a_zone_overrides_its_defaults_and_those_of_no_other():
    pune = {"host": "pnq.example.net", "nodeSelector": {"rack": "p"}, "config": {"admission": {"kbps": 9000}}}
    made = render(changed(zones={"pune": pune, "delhi": None}, nodeSelector={"pool": "edge"}))
    assert [made.of_zone(name).config().admission.kbps for name in ("mumbai", "pune")] == [0, 9000]
    assert made.of_zone("pune").pod["nodeSelector"] == {"rack": "p", "pool": "edge"}
    assert made.of_zone("mumbai").config().steering.enabled is True
    hosts = ["live.example.com", "mumbai.live.example.com", "pnq.example.net"]
    assert backends(made) == dict.fromkeys(hosts, "edge-proxy")
    assert made.one("Ingress")["spec"]["tls"] == [{"secretName": "edge-tls", "hosts": hosts}]


def test_networks_become_the_places_file_and_restart_no_pod():
    before = render(CITIES).of_zone("pune")
    after = render(changed(zones={"pune": {"networks": ["2001:db8::/32  jio"]}})).of_zone("pune")
    file = after.config().routing.places_file.removeprefix("/etc/edge/config/")
    assert after.one("ConfigMap")["data"][file].splitlines() == [
        "203.0.113.0/24 delhi",
        "198.51.100.0/24 mumbai",
        "2001:db8::/32 pune jio",
    ]
    assert after.one("StatefulSet") == before.one("StatefulSet")


def test_without_proxies_each_host_leads_to_the_service_of_its_zone():
    gateway = documented_values("gateway.yaml")
    made = render(changed(proxy={"enabled": False}, ingress={"enabled": True}, **gateway))
    expected = {"live.example.com": "edge"} | {f"{name}.live.example.com": f"edge-{name}" for name in NAMES}
    routes = [route["spec"] for route in made.all("HTTPRoute")]
    assert backends(made) == expected
    assert {one["hostnames"][0]: one["rules"][0]["backendRefs"][0]["name"] for one in routes} == expected


def test_each_zone_has_one_load_balancer_and_ends_tls():
    made = render(merged(CITIES, documented_values("balancers.yaml")))
    balancers = [one for one in made.all("Service") if one["spec"]["type"] == "LoadBalancer"]
    assert [
        (
            one["metadata"]["annotations"]["external-dns.alpha.kubernetes.io/hostname"],
            one["spec"]["ports"][0]["port"],
        )
        for one in balancers
    ] == [(f"{name}.live.example.com,live.example.com", 443) for name in NAMES]
    assert not made.all("DaemonSet") + made.all("Ingress")
    assert made.of_zone("pune").config().public.tls_peer_name == "live.example.com"


def test_keda_scales_each_zone_by_its_own_pods():
    scaler = render(merged(CITIES, documented_values("keda.yaml"))).of_zone("pune").one("ScaledObject")
    load, events = (trigger["metadata"]["query"] for trigger in scaler["spec"]["triggers"])
    assert load.count('pod=~"edge-pune-[0-9]+"') == 2
    assert 'zone="pune"' in events


@pytest.mark.parametrize(
    "name", ["keda.yaml", "persistence.yaml", "pods.yaml", "direct.yaml", "gateway.yaml"]
)
def test_zones_go_with_other_examples(name):
    made = render(merged(CITIES, documented_values(name)), Where(kube=OLDEST))
    assert errors(made, OLDEST) == []


def test_zones_in_several_clusters_have_a_gossip_address_for_each_pod():
    values = merged(
        documented_values("production.yaml", "cities.yaml", "west.yaml"), {"public": {"zoneUrl": ""}}
    )
    names = {one["metadata"]["name"] for one in render(values).all("Service", "gossip")}
    assert names == {f"edge-{name}-{number}-gossip" for name in NAMES for number in range(24)}


@pytest.mark.parametrize(
    ("values", "message"),
    [
        ({"domain": ""}, "zones needs domain"),
        ({"domain": "Live.example.com"}, "write a host name in lower case"),
        ({"domain": f"{'x' * 44}.example.com"}, "more than 63 characters: choose a shorter domain"),
        ({"zones": {"Goa": {}}}, 'a name in zones is "Goa": write lower-case letters'),
        ({"zones": {"proxy": {}}}, "zones.proxy would be called edge-proxy, like another object"),
        ({"zones": {"x" * 48: {}}}, "more than 52 characters"),
        ({"zones": {"goa": {"node": 2}}}, "additional properties 'node' not allowed"),
        (
            {"zones": {"goa": {"host": "live.example.com"}}},
            "zones.goa has live.example.com, and so has domain",
        ),
        (
            {"zones": {"goa": {"networks": ["192.0.2.0/24"]}}},
            "zones.pune has 192.0.2.0/24, and so has zones.goa",
        ),
        (
            {"zones": {"goa": {"networks": ["10.1.2.0/33"]}}},
            'networks[0] is "10.1.2.0/33": write a network such as',
        ),
        ({"zones": {"goa": {"networks": ["10.1.130.3/18 jio"]}}}, "write 10.1.128.0/18, or a longer prefix"),
        (
            {"zones": {"goa": {"config": {"cache": {"memory_bytes": "a"}}}}},
            "zones.goa.config.cache.memory_bytes is",
        ),
        ({"config": {"routing": {"places_file": "/a"}}}, "move the networks into that file"),
        ({"public": {"zoneUrl": "https://tv.example.com"}}, "with zones each has its own address"),
        (
            {"gossip": {"advertise": "{hostIP}:3270{ordinal}"}},
            "pods of different zones have the same ordinal",
        ),
        ({"dns": {"servers": ["192.0.2.53"]}}, "as the address of each zone"),
    ],
)
def test_mistakes_are_named(values, message):
    with pytest.raises(helm_python.HelmError) as raised:
        render(changed(**values))
    assert message in str(raised.value)


def test_notes_name_the_hosts_and_warn_if_an_upgrade_would_stop_all_pods():
    assert all(f"  https://{name}.live.example.com\n" in render(CITIES).notes for name in NAMES)
    single = changed(autoscaling={"enabled": False}, zones={name: {"nodes": 1} for name in NAMES})
    assert ["restarts all pods at once" in render(values).notes for values in (CITIES, single)] == [
        False,
        True,
    ]


@pytest.mark.integration
@needs("haproxy")
async def test_the_proxy_leads_each_host_to_its_zone_and_the_domain_to_its_own(running, http, tmp_path):
    port, agent_port, stats_port, dns_port = reserve_ports(4)
    hosts = {name: f"127.0.0.{number}" for number, name in enumerate(NAMES, 2)}
    for name, host in hosts.items():
        await running.start(name, public__bind=f"{host}:{port}", public__agent_bind=f"{host}:{agent_port}")
    dns = MockClusterDns(
        {"edge-headless": [*hosts.values()]}
        | {f"edge-{name}-headless": [host] for name, host in hosts.items()}
    )
    values = changed(proxy={"agentPort": agent_port}, public={"port": port})

    async def node_of(host, viewer):
        headers = {"Host": host, "User-Agent": f"viewer {viewer}"}
        async with http.get(f"http://127.0.0.1:{port}{ECHO_PATH}", headers=headers) as response:
            return (await response.json())["node"] if response.ok else None

    async def wait_until_led(host, *names):
        async def is_led():
            with suppress(OSError):
                return {await node_of(host, viewer) for viewer in range(30)} == {*names}

        await until(is_led, every_s=0.2)

    with ExitStack() as stack:
        loop = asyncio.get_running_loop()
        stack.callback((await loop.create_datagram_endpoint(lambda: dns, ("127.0.0.1", dns_port)))[0].close)
        stack.callback(
            start_proxy(values, "worker-1", tmp_path, (port, stats_port, dns_port), zone="pune").kill
        )
        await wait_until_led("Mumbai.live.example.com:443", "mumbai")
        await wait_until_led("live.example.com", "pune")
        await running.stop("pune")
        await wait_until_led("pune.live.example.com", "delhi", "mumbai")
        await wait_until_led("live.example.com", "delhi", "mumbai")
        await wait_until_led("delhi.live.example.com", "delhi")
