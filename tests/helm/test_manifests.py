"""Generated files are up to date; the plain manifests and quick starts in manifests/ are valid and consistent."""

import re
import runpy

import pytest

from edge.cli.demo import demo_viewers
from helm.render import MANIFESTS, NEWEST, OLDEST, ROOT, Rendered, merged, parse, render, values_of
from helm.validate import errors, restricted_violations, schema_errors
from loadtest.load.drive.play_command import play_command
from trial.cluster import ZONE_LABEL, check_pod, missing_zones
from trial.forwards import POD_PORTS
from trial.image import Image

README = (MANIFESTS / "README.md").read_text("utf-8")


def objects(*paths):
    return Rendered([one for path in paths for one in parse((MANIFESTS / path).read_text("utf-8"))])


DEMO = objects("plain/edge.yaml", "demo/demo.yaml")
DRIVE = objects("loadtest/drive.yaml")


def test_generated_files_are_up_to_date():
    tool = runpy.run_path(str(ROOT / ".ci/chart.py"))
    stale = [path for path, text in tool["generated"]().items() if path.read_text("utf-8") != text]
    assert not stale, "run `make chart ARGS=--write`"


@pytest.mark.parametrize("kube", [OLDEST, NEWEST])
def test_all_manifests_are_valid(kube):
    assert errors(DEMO, kube) == []
    others = [*DRIVE.objects, *objects("plain/namespace.yaml").objects]
    assert [error for one in others for error in schema_errors(one, kube)] == []


def test_all_pods_and_namespaces_meet_the_restricted_standard():
    for one in (DEMO, DRIVE):
        assert not [violation for spec in one.pods().values() for violation in restricted_violations(spec)]
    labels = objects("plain/namespace.yaml").one("Namespace")["metadata"]["labels"]
    assert labels["pod-security.kubernetes.io/enforce"] == "restricted"


def test_plain_manifests_have_no_secret_and_no_helm_labels():
    assert not DEMO.all("Secret")
    for one in DEMO.objects:
        assert not {"helm.sh/chart", "app.kubernetes.io/managed-by"} & one["metadata"]["labels"].keys()
    origin = DEMO.one("Service", "origin")
    url = f"http://{origin['metadata']['name']}:{origin['spec']['ports'][0]['port']}"
    assert DEMO.config().cache.origin == url


def test_the_readme_creates_the_secrets_that_the_pods_mount():
    created = dict(re.findall(r"create secret generic (\S+) --from-literal=(\w+)=", README))
    assert created.keys() == {one["secret"]["secretName"] for one in DEMO.pod["volumes"] if "secret" in one}
    assert DEMO.env["EDGE_GOSSIP_KEYS_FILE"].endswith(f"/{created['edge-keys']}")
    assert DEMO.env["EDGE_ADMIN_TOKEN_FILE"].endswith(f"/{created['edge-admin']}")


def test_the_readme_names_existing_files():
    named = set(re.findall(r"(?:manifests|helm/edge)/[\w./-]+\.yaml|manifests/\w+(?=[ \n;:])", README))
    assert len(named) > 8
    assert [path for path in named if not (ROOT / path).exists()] == []
    links = [link for link in re.findall(r"\]\(([^)#]+)\)", README) if "://" not in link]
    assert [link for link in links if not (MANIFESTS / link).exists()] == []


def test_drive_machines_have_consistent_settings():
    lines = (MANIFESTS / "loadtest/drive.env").read_text("utf-8").splitlines()
    env = dict(line.split("=", 1) for line in lines if not line.startswith("#"))
    job, service = DRIVE.one("Job"), DRIVE.one("Service")
    assert job["spec"]["completionMode"] == "Indexed"
    assert job["spec"]["completions"] == job["spec"]["parallelism"] == int(env["MACHINES"])
    (spec,) = DRIVE.pods().values()
    assert spec["containers"][0]["command"] == ["edge", "loadtest"]
    arguments = [
        re.sub(r"\$\((\w+)\)", lambda match: env[match[1]], one) for one in spec["containers"][0]["args"]
    ]
    given = play_command.make_context("loadtest", arguments).params
    assert given["urls"] == ("http://edge/v1/route?path=/live/main.m3u8",)
    assert (given["curve"], given["viewers"], given["of"]) == ("toss-to-toss", 2000, 4)
    host = f"{job['metadata']['name']}-0.{service['metadata']['name']}"
    assert given["meet"] == f"{host}:{service['spec']['ports'][0]['port']}"
    assert spec["subdomain"] == service["metadata"]["name"]


def test_quick_start_forwards_the_ports_that_pods_advertise():
    made = render(MANIFESTS / "kind-values.yaml")
    assert made.pod_env["EDGE_PUBLIC_ADVERTISE"] == f"http://127.0.0.1:{POD_PORTS[1]}"
    assert {one["spec"].get("type", "ClusterIP") for one in made.all("Service")} == {"ClusterIP"}


def test_viewers_of_the_quick_start_reach_forwarded_ports_by_the_services_of_the_pods():
    def options(**public):
        made = render(merged(values_of(MANIFESTS / "kind-values.yaml"), {"public": public}))
        (container,) = made.one("Deployment", "viewers")["spec"]["template"]["spec"]["containers"]
        return made, demo_viewers.make_context("demo-viewers", container["args"][1:]).params

    made, given = options()
    services = [
        (one["metadata"]["name"], one["spec"]["ports"][0]["port"]) for one in made.all("Service", "pod")
    ]
    assert [port for _, port in services] == list(POD_PORTS[:3])
    assert given["connect_to"] == tuple(f"127.0.0.1:{port}={name}:{port}" for name, port in services)
    assert given["viewers"] < 2 * made.config().node.capacity, "two pods can carry them"
    assert options(template="https://{pod}.example.com")[1]["connect_to"] == ()


def test_quick_start_checks_the_image_with_a_restricted_pod():
    pod = check_pod(Image(None, "localhost/edge:1", ""), "worker")
    assert not [*schema_errors(pod, OLDEST), *restricted_violations(pod["spec"])]


def test_quick_start_has_three_zones_with_kind_and_minikube():
    (cluster,) = parse((MANIFESTS / "kind-config.yaml").read_text("utf-8"))
    zones = [one["labels"][ZONE_LABEL] for one in cluster["nodes"] if one["role"] == "worker"]
    assert zones == ["mumbai", "pune", "delhi"]

    def node(name, labels=(), **spec):
        return {"metadata": {"name": name, "labels": dict(labels)}, "spec": spec}

    control_plane = node("control-plane", taints=[{"key": "node-role.kubernetes.io/control-plane"}])
    assert missing_zones([control_plane, node("worker", cluster["nodes"][1]["labels"])]) == {}
    names = ["edge-trial", "edge-trial-m02", "edge-trial-m03"]
    assert missing_zones(list(map(node, names))) == dict(zip(names, zones, strict=True))
