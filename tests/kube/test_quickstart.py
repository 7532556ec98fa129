"""`make try-kubernetes`, with mocks of kind and minikube that hand out the cluster of the tests."""

import json
import re
import socket
import subprocess
import urllib.request
from urllib.parse import urljoin

import pytest

from helm.render import CHART, merged
from kube.clients import json_logs
from kube.commands import get, kubectl, until
from kube.forwarding import forwarded, get_json
from kube.releases import READY_S, SMALL, Release, images
from manifests.machine import Machine
from trial.prerequisites import ENGINES, engine_problem

POD_PORTS = (30000, 30001, 30002)
VIEWERS = 60

pytestmark = pytest.mark.timeout(1200)


@pytest.fixture
def machine(tmp_path):
    """With the Docker or Podman of this machine."""
    machine = Machine(tmp_path)
    machine.install("kubectl", "helm")
    machine.install_mocks("kind", "minikube", next(name for name in ENGINES if not engine_problem(name)))
    (tmp_path / "kubeconfig").write_text(kubectl("config", "view", "--minify", "--flatten", "-o", "json"))
    (tmp_path / "values.json").write_text(json.dumps(merged(SMALL, images())))
    yield machine
    machine.close()


def start(machine, release, *options):
    return machine.start(
        f"--namespace={release.namespace}", f"--values={machine.folder}/values.json", *options
    )


def steps(machine):
    """What the trial has asked of the mocks to get a cluster with the image."""
    calls = machine.take_calls("create", "start", "export", "load", "image", "delete")
    return [call[1] for call in calls if call[1:3] != ["image", "inspect"]]


def printed(output, name):
    found = re.search(rf"^{name}  +(\S+)$", output, re.MULTILINE)
    assert found, output
    return found[1]


def fetch(url, token=""):
    """The final URL and the body; None after an error."""
    request = urllib.request.Request(url, headers={"Authorization": f"Bearer {token}"} if token else {})
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(
            request, timeout=10
        ) as response:
            return response.url, response.read()
    except OSError:
        return None


def play(url, token=""):
    """Follow the playlists to the newest segment; the port that has sent it, or None after an error."""
    while got := fetch(url, token):
        url, body = got
        if not body.startswith(b"#EXTM3U"):
            return int(url.split("/")[2].partition(":")[2]) if b"moof" in body else None
        url = urljoin(url, [line for line in body.decode().split("\n") if line and line[0] != "#"][-1])
    return None


def check_addresses(output):
    """Returns the members by name, as the live page gets them."""
    page, token = printed(output, "live page"), printed(output, "its token")
    until(lambda: play(printed(output, "stream")), 30, "the stream plays")
    for port in POD_PORTS:
        until(lambda port=port: play(f"http://127.0.0.1:{port}/live/main.m3u8") == port, 30, f"{port} plays")
    until(lambda: play(f"{page}v1/play/live/main.m3u8", token), 30, "the admin port plays")
    assert b"<title>edge" in fetch(page)[1]
    assert fetch(f"{printed(output, 'Grafana')}api/health")
    return {one["name"]: one for one in json.loads(fetch(f"{page}v1/view", token)[1])["members"]}


def check_viewers(release):
    """All pods have viewers, who get their segments, and Prometheus has their number."""
    (pod,) = get("pods", "-n", release.namespace, "-l", "app.kubernetes.io/component=viewers")

    def totals():
        return json_logs(release, pod["metadata"]["name"], 0)[-1][1]

    with forwarded(release, "prometheus", 9090) as url:

        def are_counted():
            series = get_json(f"{url}/api/v1/query?query=edge_streams")["data"]["result"]
            counts = [float(one["value"][1]) for one in series]
            return len(counts) == 3 and min(counts) > 0 and abs(sum(counts) / VIEWERS - 1) < 0.25

        until(are_counted, 120, "Prometheus has the viewers of all pods")

        def have_their_stream():
            query = "min(edge_cluster_stream_viewers)by(stream)"
            series = get_json(f"{url}/api/v1/query?query={query}")["data"]["result"]
            counts = {row["metric"]["stream"]: float(row["value"][1]) for row in series}
            return abs(counts.get("/live/main.m3u8", 0) / VIEWERS - 1) < 0.25

        until(have_their_stream, 60, "each pod knows the viewers of the stream")
    before = totals()
    until(lambda: totals()["segments"] > before["segments"] + 2 * VIEWERS, 60, "the viewers get segments")
    assert totals()["failures"] == before["failures"]


@pytest.mark.smoke
def test_from_the_sources_to_a_match_at_three_addresses(machine, new_namespace):
    release = Release(new_namespace("quickstart"))
    (machine.folder / "failing-load").touch()
    with socket.create_server(("127.0.0.1", 7701)):  # as while `make run` runs
        output = start(machine, release)
        assert printed(output, "live page") == "http://127.0.0.1:7702/"
    assert steps(machine) == ["create", "load", "load"]
    members = check_addresses(output)
    assert {pod.name: release.zone(pod) for pod in release.pods()} == {
        name: member["zone"] for name, member in members.items()
    }
    assert "Succeeded" in release.helm("status")  # the phase of its tests
    check_viewers(release)
    assert machine.stop() == 0
    for port in (*POD_PORTS, 30080, 7702, 3000):
        socket.create_server(("127.0.0.1", port)).close()


@pytest.mark.smoke
def test_load_that_fails_without_an_error_is_noticed(machine, new_namespace):
    release = Release(new_namespace("quickstart"))
    for number in range(3):
        (machine.folder / f"failing-load-{number}").touch()
    output = start(machine, release, "--tool=minikube", f"--image={machine.empty_archive()}")
    assert re.search(r"try-kubernetes: the image did not reach \S+, \S+, \S+, 3 times", output), output
    assert (machine.process.returncode, steps(machine)) == (1, ["start", "image", "image", "image"])
    assert not release.pods()


def test_it_follows_the_pods_and_goes_on_after_a_stop(machine, new_namespace):
    release = Release(new_namespace("quickstart"))
    output = start(machine, release)
    check_addresses(output)
    first = release.pod("edge-0")  # it has the stream's address, the page, and a port of its own
    kubectl("delete", "pod", first.name, "-n", release.namespace)
    until(lambda: release.is_replaced(first), READY_S, "edge-0 is back")
    check_addresses(output)
    assert (machine.stop(), steps(machine)) == (0, ["create", "load"])

    pods = {pod.uid for pod in release.pods()}
    for options, expected in (
        ((), ["start", "export", "load"]),
        (("--tool=minikube", f"--image={machine.folder}/edge-trial.tar"), ["start", "image"]),
    ):
        (machine.folder / "stopped").touch()
        check_addresses(start(machine, release, *options))
        assert (machine.stop(), steps(machine)) == (0, expected)
    assert {pod.uid for pod in release.pods()} == pods

    machine.start("--remove")
    assert (machine.process.returncode, steps(machine)) == (0, ["delete"])
    assert not (machine.folder / "edge-trial.kubeconfig").exists()


def test_it_goes_on_after_helm_was_killed(machine, new_namespace):
    release = Release(new_namespace("quickstart"))
    with subprocess.Popen(
        [
            "helm",
            "install",
            "edge",
            CHART,
            "-n",
            release.namespace,
            "--wait",
            "--set=image.pullPolicy=Never,nginx.image.pullPolicy=Never",
        ]
    ) as helm:
        try:
            until(release.pods, 60, "Helm has begun")
        finally:
            helm.kill()
    assert "pending-install" in release.helm("status")
    check_addresses(start(machine, release))
