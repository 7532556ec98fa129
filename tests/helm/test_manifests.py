"""Generated files are up to date; the plain manifests and quick starts in manifests/ are valid and consistent."""

import re
import runpy
import subprocess

import pytest

from helm.render import MANIFESTS, NEWEST, OLDEST, ROOT, Rendered, parse, render
from helm.validate import errors, restricted_violations, schema_errors
from loadtest.load.drive.play_command import play_command
from trial.cluster import ZONE_LABEL, check_pod, missing_zones
from trial.forwards import POD_TARGETS, PORTS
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
    assert {"manifests/loadtest", "manifests/monitoring/stack-values.yaml"} < named
    assert [path for path in named if not (ROOT / path).exists()] == []
    links = [link for link in re.findall(r"\]\(([^)#]+)\)", README) if "://" not in link]
    assert [link for link in links if not (MANIFESTS / link).exists()] == []


def drive_options(folder, **changed):
    """The settings of the Job, and the options that `edge loadtest` gets from its command."""
    lines = (MANIFESTS / "loadtest/drive.env").read_text("utf-8").splitlines()
    env = dict(line.split("=", 1) for line in lines if not line.startswith("#")) | changed
    (spec,) = DRIVE.pods().values()
    (container,) = spec["containers"]
    arguments = [re.sub(r"\$\((\w+)\)", lambda match: env[match[1]], one) for one in container["args"]]
    (mock := folder / "edge").write_text('#!/bin/sh\nprintf "%s\\n" "$@"')
    mock.chmod(0o755)
    command = [*container["command"], *arguments]
    name, *words = subprocess.check_output(command, env=env | {"PATH": str(folder)}, text=True).splitlines()
    return env, play_command.make_context(name, words).params


def test_the_job_takes_cities_a_duration_and_an_authority(tmp_path):
    settings = {"CITIES": "mumbai=80% pune=20%", "DURATION": "20m", "CA_FILE": "/files/our ca.pem"}
    _, given = drive_options(tmp_path, OPTIONS="--tokens=/* --keep-query", **settings)
    assert (given["cities"], given["duration_s"], given["speed"]) == (
        {"mumbai": 0.8, "pune": 0.2},
        1200,
        None,
    )
    assert (given["ca_file"], given["tokens"], given["keep_query"]) == ("/files/our ca.pem", "/*", True)


def test_drive_machines_have_consistent_settings(tmp_path):
    env, given = drive_options(tmp_path)
    job, service = DRIVE.one("Job"), DRIVE.one("Service")
    assert job["spec"]["completionMode"] == "Indexed"
    assert job["spec"]["completions"] == job["spec"]["parallelism"] == int(env["MACHINES"])
    (spec,) = DRIVE.pods().values()
    assert (given["urls"], given["speed"]) == (("http://edge/v1/route/live/main.m3u8",), 6)
    assert (given["curve"], given["viewers"], given["of"]) == ("toss-to-toss", 2000, 4)
    host = f"{job['metadata']['name']}-0.{service['metadata']['name']}"
    assert given["meet"] == f"{host}:{service['spec']['ports'][0]['port']}"
    assert spec["subdomain"] == service["metadata"]["name"]


def test_quick_start_forwards_the_port_of_all_zones_to_a_proxy():
    made = render(MANIFESTS / "kind-values.yaml")
    assert made.of_zone("pune").config().public.zone_advertise == f"http://pune.localhost:{PORTS['stream']}"
    assert {one["spec"]["type"] for one in made.all("Service")} == {"ClusterIP"}
    component, port = POD_TARGETS["stream"]
    assert f":{port} " in made.one("ConfigMap", component)["data"]["haproxy.cfg"]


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
