"""Services, the addresses of single pods, Ingress and HTTPRoute, NetworkPolicy."""

import pytest

from helm.render import CI, component_of, example, render


def test_services():
    made = render()
    headless, public = made.one("Service", "headless")["spec"], made.one("Service", "public")["spec"]
    assert (headless["clusterIP"], headless["publishNotReadyAddresses"]) == ("None", True)
    assert {one["name"]: one["protocol"] for one in headless["ports"]} == {
        "udp-gossip": "UDP",
        "http-admin": "TCP",
    }
    assert "publishNotReadyAddresses" not in public
    (port,) = public["ports"]
    assert (port["name"], port["port"], port["appProtocol"]) == ("http-public", 80, "http")


@pytest.mark.parametrize("path", CI, ids=lambda path: path.stem)
def test_gossip_and_admin_ports_are_only_on_the_headless_service(path):
    made = render(path)
    for one in made.all("Service"):
        internal = {port["name"] for port in one["spec"]["ports"]} & {"udp-gossip", "http-admin"}
        if component_of(one) != "gossip":
            assert bool(internal) is (component_of(one) == "headless")
    assert made.one("Service", "headless")["spec"]["clusterIP"] == "None"
    assert {port["name"] for port in made.last_zone().ports if "hostPort" in port} <= {"http-public"}


def test_dual_stack_applies_to_all_services():
    families = {"ipFamilyPolicy": "PreferDualStack", "ipFamilies": ["IPv6", "IPv4"]}
    for one in render({"service": families, "public": {"advertise": "template"}}).all("Service"):
        assert families.items() <= one["spec"].items()


@pytest.mark.parametrize(
    ("service", "listen", "headless"),
    [
        ({}, "0.0.0.0", {}),
        ({"ipFamilyPolicy": "SingleStack"}, "0.0.0.0", {"ipFamilyPolicy": "SingleStack"}),
        ({"ipFamilyPolicy": "PreferDualStack"}, "[::]", {"ipFamilyPolicy": "SingleStack"}),
        (
            {"ipFamilyPolicy": "RequireDualStack", "ipFamilies": ["IPv4", "IPv6"]},
            "[::]",
            {"ipFamilyPolicy": "SingleStack", "ipFamilies": ["IPv4"]},
        ),
    ],
)
def test_dual_stack_is_for_viewers(service, listen, headless):
    """Nodes listen to each other at one address only, and Prometheus must scrape each pod once."""
    made = render({"service": service})
    spec = made.one("Service", "headless")["spec"]
    assert made.config().public.bind == f"{listen}:7780"
    assert {name: spec[name] for name in ("ipFamilyPolicy", "ipFamilies") if name in spec} == headless


@pytest.mark.parametrize(
    ("values", "address"),
    [
        ({"hostPort": 7711}, "192.0.2.7:7711"),
        ({"advertise": "{hostIP}:3270{ordinal}"}, "192.0.2.7:32701"),
        ({"advertise": "{pod}.west.example.com:7700"}, "edge-1.west.example.com:7700"),
    ],
)
def test_gossip_address_for_other_networks(values, address):
    gossip = render({"gossip": values}).config().gossip
    assert (gossip.bind, gossip.advertise) == ("[10.1.2.3]:7700", address)
    assert (7700, "UDP", False) in allowed("ingress", {"gossip": values})


def test_each_pod_can_have_a_service_for_gossip():
    values = {
        "advertise": "{pod}.west.example.com:7711",
        "podService": {"enabled": True, "nodePortBase": 32700},
    }
    found = render({"gossip": values, "replicas": 2}).all("Service", "gossip")
    assert [one["metadata"]["name"] for one in found] == ["edge-0-gossip", "edge-1-gossip"]
    port = {"name": "udp-gossip", "port": 7711, "targetPort": "udp-gossip", "protocol": "UDP"}
    assert [one["spec"]["ports"] for one in found] == [
        [port | {"nodePort": 32700}],
        [port | {"nodePort": 32701}],
    ]
    annotations = found[1]["metadata"]["annotations"]
    assert annotations["external-dns.alpha.kubernetes.io/hostname"] == "edge-1.west.example.com"
    assert found[1]["spec"]["selector"]["statefulset.kubernetes.io/pod-name"] == "edge-1"


@pytest.mark.parametrize(
    ("values", "bind", "advertise"),
    [
        ({"interface": "net1"}, "net1:7709", ""),
        (
            {"interface": "net1", "port": 7800, "advertise": "10.9.0.1{ordinal}:7709"},
            "net1:7800",
            "10.9.0.11:7709",
        ),
        ({"advertise": "{hostIP}:7709"}, "[10.1.2.3]:7709", "192.0.2.7:7709"),
    ],
)
def test_second_network(values, bind, advertise):
    made = render({"gossip": {"backup": values}})
    gossip = made.config().gossip
    assert (gossip.backup_bind, gossip.backup_advertise) == (bind, advertise)
    assert {"name": "udp-backup", "containerPort": int(bind[-4:]), "protocol": "UDP"} in made.ports


@pytest.mark.parametrize(
    ("values", "url"),
    [
        ("", "http://10.1.2.3:7780"),
        ("advertise=template", "https://edge-1.edge.example.com"),
        ("advertise=template,template=http://a.example:3000{ordinal}", "http://a.example:30001"),
        ("advertise=template,template=http://{pod}.{namespace}.{node}/", "http://edge-1.video.worker-2"),
        ("advertise=hostPort", "http://192.0.2.7:7780"),
        ("advertise=hostPort,hostPort.port=8080", "http://192.0.2.7:8080"),
        ("advertise=hostPort,hostPort.template=https://{node}:{port}", "https://worker-2:7780"),
    ],
)
def test_public_url_of_a_pod(values, url):
    values = ",".join(f"public.{one}" for one in values.split(",") if one)
    assert render(values).pod_env["EDGE_PUBLIC_ADVERTISE"] == url


@pytest.mark.parametrize(
    ("scheme", "suffix", "port"), [("https", "", 443), ("http", "", 80), ("http", ":8080", 8080)]
)
def test_each_pod_has_a_service_with_a_dns_name(scheme, suffix, port):
    made = render(f"public.advertise=template,public.template={scheme}://{{pod}}.example.com{suffix}")
    names = ["edge-0", "edge-1", "edge-2"]
    for name, one in zip(names, made.all("Service", "pod"), strict=True):
        spec, annotations = one["spec"], one["metadata"]["annotations"]
        assert spec["selector"]["statefulset.kubernetes.io/pod-name"] == one["metadata"]["name"] == name
        assert (spec["type"], spec["publishNotReadyAddresses"]) == ("LoadBalancer", True)
        assert spec["ports"][0]["port"] == port
        assert annotations["external-dns.alpha.kubernetes.io/hostname"] == f"{name}.example.com"


@pytest.mark.parametrize(
    ("values", "count"),
    [
        ("", 0),
        ("public.advertise=hostPort", 0),
        ("public.advertise=template,public.podService.enabled=false", 0),
        ("public.advertise=template,autoscaling.enabled=true,autoscaling.maxReplicas=7", 7),
    ],
)
def test_number_of_pod_services(values, count):
    assert len(render(values).all("Service", "pod")) == count


def test_node_ports_count_up():
    found = render(example("nodeport")).all("Service", "pod")
    assert [one["spec"]["ports"][0]["nodePort"] for one in found] == [30_000, 30_001, 30_002, 30_003, 30_004]
    assert "annotations" not in found[0]["metadata"]


def test_host_port_and_host_network():
    made = render("public.advertise=hostPort,public.hostPort.port=8080")
    assert made.container("nginx")["ports"][0]["hostPort"] == 8080
    assert ("hostNetwork" in made.pod, made.pod["dnsPolicy"]) == (False, "ClusterFirst")
    pod = render(example("hostnetwork")).pod
    assert (pod["hostNetwork"], pod["dnsPolicy"]) == (True, "ClusterFirstWithHostNet")


def test_ingress_and_route_use_the_client_service():
    assert not render().all("Ingress") + render().all("HTTPRoute")
    made = render(example("nodeport"))
    ingress, (route,) = made.one("Ingress")["spec"], made.one("HTTPRoute")["spec"]["rules"]
    assert ingress["ingressClassName"] == "nginx"
    paths = [path for rule in ingress["rules"] for path in rule["http"]["paths"]]
    assert [one["path"] for one in paths] == ["/", "/live"]
    service = {"name": "edge", "port": {"name": "http-public"}}
    assert all(one["backend"]["service"] == service for one in paths)
    assert route["backendRefs"] == [{"name": "edge", "port": 80}]


def test_viewers_reach_each_pod_through_the_ingress_or_the_gateway():
    made = render(example("ingress"))
    hosts = {f"edge-{number}.edge.example.com": f"edge-{number}" for number in range(25)}
    rules = made.one("Ingress")["spec"]["rules"]
    services = {one["host"]: one["http"]["paths"][0]["backend"]["service"]["name"] for one in rules}
    assert services == {"live.example.com": "edge", **hosts}
    routes = [one["spec"] for one in made.all("HTTPRoute", "pod")]
    assert {one["hostnames"][0]: one["rules"][0]["backendRefs"][0]["name"] for one in routes} == hosts
    ports = {one["metadata"]["name"]: one["spec"]["ports"][0]["port"] for one in made.all("Service", "pod")}
    for one in routes:
        (backend,) = one["rules"][0]["backendRefs"]
        assert backend["port"] == ports[backend["name"]]
    for one in made.all("Service", "pod"):  # no DNS names
        assert all(name.endswith("/service.nativelb") for name in one["metadata"]["annotations"])


def allowed(direction, values=""):
    """Each port that the policy allows, its protocol, and whether only for selected peers."""
    rules = render(values).one("NetworkPolicy", "node")["spec"][direction]
    peers = {"ingress": "from", "egress": "to"}[direction]
    return {(port["port"], port["protocol"], peers in rule) for rule in rules for port in rule["ports"]}


NODES = {(7700, "UDP", True), (7701, "TCP", True), (7780, "TCP", True)}
DNS = {(53, "UDP", False), (53, "TCP", False)}


def test_the_network_policy_allows_only_what_is_needed():
    assert allowed("ingress") == {(7700, "UDP", True), (7701, "TCP", True), (7780, "TCP", False)}
    assert allowed("egress") == NODES | DNS | {(443, "TCP", False), (6443, "TCP", False)}
    policy, own = (
        render().one("NetworkPolicy", "node")["spec"],
        render().one("StatefulSet")["spec"]["selector"],
    )
    assert (policy["policyTypes"], policy["podSelector"]) == (["Ingress", "Egress"], own)
    for direction, peers in (("ingress", "from"), ("egress", "to")):
        (gossip,) = [one for one in policy[direction] if 7700 in {port["port"] for port in one["ports"]}]
        assert gossip[peers] == [{"podSelector": own}]
    assert not render("networkPolicy.enabled=false,demo.origin.enabled=true").all("NetworkPolicy")


@pytest.mark.parametrize(
    ("values", "ports"),
    [
        ("origin.url=https://a.example", {(443, "TCP")}),
        ("origin.url=http://a.example/", {(80, "TCP")}),
        (
            "origin.servers[0].url=http://10.0.0.1:8080,origin.servers[1].url=https://b",
            {(8080, "TCP"), (443, "TCP")},
        ),
        (
            "services[0].name=a,services[0].origins={http://a:8080;weight=2,https://b}",
            {(8080, "TCP"), (443, "TCP")},
        ),
        ("cdns[0].name=a,cdns[0].url=https://a:8443,cdns[0].purge=fastly", {(8443, "TCP"), (443, "TCP")}),
        ("gossip.extraSeeds={a.example:7799}", {(7799, "UDP"), *((port, kind) for port, kind, _ in NODES)}),
        ("gossip.backup.interface=net1", {(7709, "UDP")}),
        ("networkPolicy.dnsPorts={53,5353}", {(5353, "UDP"), (5353, "TCP")}),
    ],
)
def test_more_destinations(values, ports):
    found = allowed("egress", f"{values},discovery.kubernetes.enabled=false")
    assert found == NODES | DNS | {(*port, False) for port in ports}


def test_who_can_reach_the_admin_port():
    made = render(
        {"networkPolicy": {"scrapeNamespaceLabels": {"team": "ops", "kubernetes.io/metadata.name": None}}}
    )
    rules = made.one("NetworkPolicy", "node")["spec"]["ingress"]
    (peers,) = [one["from"] for one in rules if one["ports"] == [{"port": 7701, "protocol": "TCP"}]]
    assert {"namespaceSelector": {"matchLabels": {"team": "ops"}}} in peers
    labels = made.all("Pod", "test")[0]["metadata"]["labels"].items()
    assert any(one["podSelector"]["matchLabels"].items() <= labels for one in peers if "podSelector" in one)


@pytest.mark.parametrize(
    ("public", "expected"),
    [
        ("advertise=podIP", None),
        ("advertise=template", "http://10.1.2.3:7780"),
        ("advertise=hostPort", "http://10.1.2.3:7780"),
        ("advertise=template,public.tls.secretName=web", None),  # the certificate has no addresses
        (
            "advertise=template,public.tls.secretName=web,public.tls.peerName=a.example",
            "https://10.1.2.3:7780",
        ),
    ],
)
def test_pods_fill_from_each_other_at_their_own_addresses(public, expected):
    assert render(f"public.{public}").pod_env.get("EDGE_PUBLIC_PEER_ADVERTISE") == expected
