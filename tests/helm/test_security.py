"""Pod Security, API permissions, Secrets, signing keys, and the admin port."""

import base64
import re

import pytest

from edge.wire.keys import KeyRing
from helm.render import CHART, example, mounts, render, render_again
from helm.validate import restricted_violations

DEMO = "demo.origin.enabled=true,demo.viewers.count=5"


@pytest.mark.parametrize("values", [DEMO, example("minimal")])
def test_every_pod_meets_the_restricted_standard(values):
    for name, spec in render(values).pods().items():
        assert not restricted_violations(spec), name
        assert all(one["securityContext"]["readOnlyRootFilesystem"] for one in spec["containers"]), name
        assert all(one["emptyDir"]["sizeLimit"] for one in spec.get("volumes", []) if "emptyDir" in one), name


@pytest.mark.parametrize(
    "values",
    [
        "hostNetwork=true",
        "securityContext.capabilities=null",
        "podSecurityContext.runAsUser=0",
        "extraVolumes[0].name=h,extraVolumes[0].hostPath.path=/",
    ],
)
def test_violations_of_the_standard_are_found(values):
    assert restricted_violations(render(values).pod)


def test_the_platform_can_choose_users():
    pod, default = render(example("minimal")).pod, render().pod
    assert pod["securityContext"].keys() & {"runAsUser", "runAsGroup", "fsGroup"} == set()
    # Without a group, the files of Secrets must be readable by all users of the pod.
    assert {one["secret"]["defaultMode"] for one in pod["volumes"] if "secret" in one} == {0o444}
    assert {one["secret"]["defaultMode"] for one in default["volumes"] if "secret" in one} == {0o440}


@pytest.mark.parametrize(
    ("values", "holders"),
    [
        (DEMO, ["StatefulSet/edge/edge"]),
        (example("ipv6"), ["StatefulSet/cdn/edge"]),  # it has a sidecar
        ("discovery.kubernetes.enabled=false", []),
    ],
)
def test_only_the_edge_container_has_an_api_token(values, holders):
    found = []
    for name, spec in render(values).pods().items():
        assert spec["automountServiceAccountToken"] is False
        tokens = {one["name"] for one in spec.get("volumes", []) if "projected" in one}
        found += [f"{name}/{one['name']}" for one in spec["containers"] if tokens & mounts(one).keys()]
    assert found == holders


READ = {("endpointslices", verb) for verb in ("get", "list", "watch")}


@pytest.mark.parametrize(
    ("discovery", "permissions"),
    [
        ({}, READ | {("events", "create"), ("configmaps", "get"), ("configmaps", "update")}),
        ({"events": False, "orders": False}, READ),
        ({"events": False, "orders": False, "nodeLabels": True}, READ | {("nodes", "get")}),
        ({"enabled": False}, set()),
    ],
)
def test_permissions(discovery, permissions):
    made = render({"discovery": {"kubernetes": discovery}})
    roles = made.all("Role") + made.all("ClusterRole")
    rules = [rule for one in roles for rule in one["rules"]]
    assert {
        (what, verb) for rule in rules for what in rule["resources"] for verb in rule["verbs"]
    } == permissions
    assert bool(made.all("ClusterRole")) is ("nodeLabels" in discovery)
    kubernetes = made.config().kubernetes
    assert (kubernetes.discovery, kubernetes.service) == (
        (True, "edge-headless") if permissions else (False, "")
    )
    for one in made.all("RoleBinding") + made.all("ClusterRoleBinding"):
        assert one["subjects"] == [{"kind": "ServiceAccount", "name": "edge", "namespace": "video"}]
        assert one["roleRef"]["name"] in {role["metadata"]["name"] for role in roles}


def test_service_account():
    made = render("serviceAccount.name=ours")
    assert made.one("ServiceAccount")["metadata"]["name"] == made.pod["serviceAccountName"] == "ours"
    assert render("serviceAccount.create=false").pod["serviceAccountName"] == "default"


def test_generated_secrets():
    made = render()
    keys, admin = made.one("Secret", "keys"), made.one("Secret", "admin")
    ring, token = keys["stringData"]["keys"].encode(), base64.b64decode(admin["data"]["token"])
    assert len(KeyRing.parse(ring.decode(), "keys").keys) == 1
    assert re.fullmatch(rb"[A-Za-z0-9]{40}", token)
    assert keys["metadata"]["annotations"]["helm.sh/resource-policy"] == "keep"
    assert "annotations" not in admin["metadata"]
    assert render_again().one("Secret", "keys")["stringData"] != keys["stringData"]
    # tests/kube checks that an upgrade keeps them.
    assert (
        sum(
            (CHART / "templates" / name).read_text("utf-8").count('lookup "v1" "Secret"')
            for name in ("secrets.yaml", "_names.tpl")
        )
        == 2
    )
    others = "".join(text for path, text in made.texts.items() if not path.endswith("secrets.yaml")).encode()
    assert not [one for one in (ring, token) if one in others or base64.b64encode(one) in others]


def test_existing_secrets():
    secrets = (
        "gossip.existingSecret=ring,gossip.secretKey=ring.txt,admin.existingSecret=door,admin.secretKey=word"
    )
    made = render(f"{secrets},admin.tokensKey=tokens")
    assert not made.all("Secret")
    mounted = {one["name"]: one["secret"]["secretName"] for one in made.pod["volumes"] if "secret" in one}
    assert mounted == {"keys": "ring", "admin": "door"}
    gossip, admin = made.config().gossip, made.config().admin
    assert gossip.keys_file == "/etc/edge/keys/ring.txt"
    assert (admin.token_file, admin.tokens_file) == ("/etc/edge/admin/word", "/etc/edge/admin/tokens")
    # Kubernetes never updates a subPath mount, so a rotated key would not arrive.
    assert not any("subPath" in one for one in made.edge["volumeMounts"])


@pytest.mark.parametrize(("mode", "holders"), [("off", []), ("verify", ["edge"]), ("require", ["edge"])])
def test_the_signing_key_is_in_memory_and_only_in_the_edge_container(mode, holders):
    made = render(f"config.identity.signatures={mode}")
    containers = made.pod["initContainers"] + made.pod["containers"]
    volumes = [one["emptyDir"] for one in made.pod["volumes"] if one["name"] == "identity"]
    assert made.config().identity.signatures == mode
    assert made.config().identity.file == ("/var/lib/edge/identity.pem" if holders else "")
    assert [one["name"] for one in containers if "identity" in mounts(one)] == holders
    assert volumes == [{"medium": "Memory", "sizeLimit": "1Mi"} for _ in holders]


def test_the_admin_port_can_use_tls():
    made = render(
        "admin.tls.secretName=a,admin.tls.peerName=edge.example.com,admin.tls.clientCaKey=clients.crt"
    )
    admin, folder = made.config().admin, mounts(made.edge)["admin-tls"][0]
    assert (admin.tls_cert_file, admin.tls_key_file) == (f"{folder}/tls.crt", f"{folder}/tls.key")
    assert (admin.tls_ca_file, admin.tls_client_ca_file) == (f"{folder}/ca.crt", f"{folder}/clients.crt")
    assert (admin.tls_peer_name, admin.advertise) == ("edge.example.com", "https://10.1.2.3:7701")
    assert (made.env["EDGE_CA"], made.env["EDGE_CERT"]) == (f"{folder}/ca.crt", f"{folder}/tls.crt")
    for one, scheme in ((made, "https"), (render(), "http")):
        assert one.config().admin.scheme == scheme
        assert one.env["EDGE_ADMIN"] == f"{scheme}://localhost:7701"
        probes = [one.edge[probe]["httpGet"] for probe in ("startupProbe", "readinessProbe", "livenessProbe")]
        assert {probe.get("scheme", "HTTP") for probe in probes} == {scheme.upper()}
