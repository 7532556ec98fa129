"""What the chart does for an Ingress or a Gateway in front. tests/kube/test_examples.py tries it with Traefik."""

import pytest

from edge.public.viewers.proxies import Proxies
from helm.render import CUSTOM, Where, documented_values, merged, render

RECOMMENDED = documented_values("production.yaml")
POD_NAMES = documented_values("production.yaml", "pods.yaml")
GATEWAY = documented_values("production.yaml", "pods.yaml", "gateway.yaml")
DIRECT = documented_values("production.yaml", "direct.yaml")
GOOGLE = documented_values("production.yaml", "google.yaml")
ENVOY_API, GKE_API = "gateway.envoyproxy.io/v1alpha1/EnvoyProxy", "networking.gke.io/v1/GCPBackendPolicy"


def changed(**values):
    return merged(POD_NAMES, values)


@pytest.mark.parametrize(
    ("values", "port"),
    [
        (POD_NAMES, 80),
        (GATEWAY, 80),
        (changed(public={"template": "https://{pod}.example.com:8443"}), 80),
        (changed(public={"tls": {"secretName": "web"}}), 443),
        (changed(public={"podService": {"port": 8080}}), 8080),
        (DIRECT, 443),
    ],
)
def test_services_of_pods_have_port_443_only_with_tls(values, port):
    assert {one["spec"]["ports"][0]["port"] for one in render(values).all("Service", "pod")} == {port}


def test_there_are_routes_for_kubectl_scale_but_no_spare_load_balancers():
    fixed = {"replicas": 3, "autoscaling": {"enabled": False, "maxReplicas": 8}}
    made = render(merged(POD_NAMES, fixed))
    assert (len(made.all("Service", "pod")), len(made.one("Ingress")["spec"]["rules"])) == (8, 9)
    assert len(render(merged(DIRECT, fixed)).all("Service", "pod")) == 3


@pytest.mark.parametrize(
    ("values", "is_trusted", "is_warned"),
    [
        (RECOMMENDED, True, False),
        (POD_NAMES, True, False),
        (GATEWAY, True, False),
        ({"ingress": {"enabled": True}}, True, False),
        ({}, False, False),
        (DIRECT, False, False),
        (changed(config={"routing": {"trusted_proxies": []}}), False, False),
        (changed(config={"routing": {"trusted_proxies": ["10.9.0.0/16"]}}), False, False),
        (changed(service={"type": "NodePort"}, ingress={"enabled": True}), False, True),
        (changed(public={"podService": {"type": "NodePort"}}), False, True),
        (changed(hostNetwork=True), False, True),
        (changed(ingress={"pods": False}, public={"podService": {"type": "LoadBalancer"}}), False, True),
    ],
)
def test_private_networks_are_trusted_only_if_no_viewer_can_come_from_there(values, is_trusted, is_warned):
    made = render(values)
    proxies = Proxies(made.config().routing)
    assert (proxies.is_trusted("10.1.2.3"), proxies.is_trusted("198.51.100.7")) == (is_trusted, False)
    assert ("WARNING: config.routing.trusted_proxies" in made.notes) == is_warned


@pytest.mark.parametrize(
    ("values", "delay_s"),
    [
        ({}, 0),
        (RECOMMENDED, 5),
        (POD_NAMES, 5),
        (DIRECT, 30),
        (changed(config={"node": {"ready_delay_s": 0}}), 0),
    ],
)
def test_new_pods_wait_for_what_is_in_front_of_them(values, delay_s):
    assert render(values).config().node.ready_delay_s == delay_s


def test_variables_of_the_user_override_the_defaults():
    """Those from `extraEnvFrom` lose against variables of the chart, and Helm 4 refuses a second one in `extraEnv`."""
    made, own = (
        render(POD_NAMES),
        {"EDGE_ROUTING_TRUSTED_PROXIES": "10.9.0.0/16", "EDGE_NODE_READY_DELAY_S": "9"},
    )
    assert not own.keys() & made.env.keys()
    config = made.config(**own)
    assert (config.routing.trusted_proxies, config.node.ready_delay_s) == (("10.9.0.0/16",), 9)


def test_settings_beside_a_table_stay_in_their_section():
    node = render(changed(config={"node": {"tags": {"lang": "hi"}, "zone": "pune"}})).config().node
    assert (node.tags, node.zone, node.ready_delay_s) == ({"lang": "hi"}, "pune", 5)


def test_the_startup_probe_must_outlast_the_delay():
    long = {"config": {"node": {"ready_delay_s": 90}}}
    with pytest.raises(Exception, match="the startup probe restarts a pod after 60 s: raise probes"):
        render(long)
    assert render(long | {"probes": {"startup": {"failureThreshold": 120}}}).config().node.ready_delay_s == 90


@pytest.mark.parametrize(
    ("values", "urls"),
    [
        (POD_NAMES, "https://live.example.com"),
        (GATEWAY, "https://live.example.com"),
        (DIRECT, "https://live.example.com"),
        (documented_values("production.yaml", "gateway.yaml"), "https://live.example.com"),
        (
            merged(documented_values("production.yaml", "balancers.yaml"), {"zones": {"pune": {}}}),
            "https://live.example.com,https://pune.live.example.com",
        ),
        (changed(public={"template": "https://{pod}.example.com:30443/"}), "https://live.example.com:30443"),
        ({"ingress": {"enabled": True}}, "http://edge.example.com"),
        (
            changed(
                domain="",
                ingress={
                    "enabled": True,
                    "hosts": [{"host": "*.a"}, {"host": "b", "paths": [{"path": "/img"}]}],
                },
            ),
            "",
        ),
    ],
)
def test_helm_test_begins_where_players_do(values, urls):
    for pod in render(values).all("Pod", "test"):
        assert {"name": "CHECK_ENTRIES", "value": urls} in pod["spec"]["containers"][0]["env"]


@pytest.mark.parametrize(
    ("timeout", "installed", "expected", "is_warned"),
    [
        ("auto", (), None, False),
        ("auto", (ENVOY_API,), "1h", False),
        (None, (ENVOY_API,), "1h", False),  # after --reuse-values
        ("auto", (ENVOY_API, GKE_API), None, True),
        ("omit", (ENVOY_API,), None, False),
        ("0s", (ENVOY_API, GKE_API), "0s", False),
    ],
)
def test_routes_have_a_timeout_where_the_gateway_needs_one(timeout, installed, expected, is_warned):
    made = render(merged(GATEWAY, {"httpRoute": {"timeout": timeout}}), Where(custom=CUSTOM + installed))
    rules = [rule for route in made.all("HTTPRoute") for rule in route["spec"]["rules"]]
    assert [rule.get("timeouts") for rule in rules] == [expected and {"request": expected}] * 25
    assert ("Set httpRoute.timeout" in made.notes) == is_warned


def test_the_values_for_google_find_the_viewer_and_no_forged_address():
    proxies = Proxies(render(GOOGLE).config().routing)
    for sender in ("35.191.7.7", "130.211.3.7"):
        assert proxies.viewer_address(sender, "192.0.2.66,198.51.100.7,203.0.113.10") == "198.51.100.7"


@pytest.mark.parametrize(
    ("values", "name", "is_warned"),
    [
        (merged(RECOMMENDED, {"proxy": {"enabled": True}}), "gce", True),
        (GOOGLE, "gce", False),
        (RECOMMENDED, "nginx", False),
    ],
)
def test_notes_name_what_googles_ingress_needs(values, name, is_warned):
    notes = render(merged(values, {"ingress": {"annotations": {"kubernetes.io/ingress.class": name}}})).notes
    assert ["Set proxy.enabled to false" in notes, "Set config.routing.trusted" in notes] == [is_warned] * 2
    assert "if a machine goes silent" not in notes


@pytest.mark.parametrize("routing", [{}, {"trusted_proxies": []}, {"trusted_proxies": ["10.9.0.0/16"]}])
def test_helm_test_accepts_that_nobody_is_trusted_on_purpose(routing):
    (container,) = render(changed(config={"routing": routing})).pods()["Pod/edge-test-route"]["containers"]
    is_set = {"name": "CHECK_TRUSTS_NOBODY", "value": "true"} in container["env"]
    assert is_set == (routing == {"trusted_proxies": []})
