"""`make try-kubernetes` and `make try-match`, with mocks of kind and minikube that hand out the tests' cluster."""

import json
import re
import socket
import subprocess
import time
import urllib.request
from urllib.parse import urljoin, urlsplit

import pytest

from helm.render import CHART, MANIFESTS, merged
from kube.commands import kubectl, until
from kube.forwarding import forwarded
from kube.overview import Overview
from kube.releases import READY_S, SMALL, Release, images
from manifests.machine import Machine
from trial.prerequisites import ENGINES, engine_problem

ZONES = ["delhi", "mumbai", "pune"]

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
    """The body; None after an error. As in a browser, names below localhost lead to this machine."""
    headers = {"Host": urlsplit(url).netloc} | ({"Authorization": f"Bearer {token}"} if token else {})
    request = urllib.request.Request(re.sub(r"[a-z.]*localhost", "127.0.0.1", url, count=1), headers=headers)
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(
            request, timeout=10
        ) as response:
            return response.read()
    except OSError:
        return None


def play(url, token=""):
    """Follow the playlists to the newest segment; whether it has come."""
    while body := fetch(url, token):
        if not body.startswith(b"#EXTM3U"):
            return b"moof" in body
        url = urljoin(url, [line for line in body.decode().split("\n") if line and line[0] != "#"][-1])
    return False


def check_addresses(output):
    """Returns the members by name, as the live page gets them."""
    page, token = printed(output, "live page"), printed(output, "its token")
    until(lambda: play(printed(output, "stream")), 30, "the stream plays")
    for zone in ZONES:
        url = printed(output, "stream").replace("localhost", f"{zone}.localhost")
        until(lambda url=url: play(url), 30, f"{zone} plays")
        echo, node = urljoin(url, "/v1/echo"), f'"edge-{zone}-0"'.encode()
        until(lambda echo=echo, node=node: node in (fetch(echo) or b""), 30, f"the host leads to {zone}")
    until(lambda: play(f"{page}v1/play/live/main.m3u8", token), 30, "the admin port plays")
    assert b"<title>edge" in fetch(page)
    assert fetch(f"{printed(output, 'Grafana')}api/health")
    return {one["name"]: one for one in json.loads(fetch(f"{page}v1/view", token))["members"]}


@pytest.mark.smoke
def test_from_the_sources_to_three_cities_at_three_addresses(machine, new_namespace):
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
    with forwarded(release, "prometheus", 9090) as url:
        until(lambda: sorted(Overview(release, url).now("Viewers by zone")) == ZONES, 60, "all are scraped")
    assert machine.stop() == 0
    for port in (30080, 7702, 3000):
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


@pytest.mark.usefixtures("packet_filter")
def test_a_match_moves_viewers_and_lowers_bitrates_and_ends_with_both_reports(machine, new_namespace, note):
    release = Release(new_namespace("quickstart"))
    assert "make try-match ARGS='--cut pune" in start(machine, release)
    began = time.time()
    status, output = machine.play_match(f"--namespace={release.namespace}", "--cut=pune")
    note(output[output.find("==> playing") :])
    with forwarded(release, "prometheus", 9090) as url:
        overview = Overview(release, url)
        viewers, bitrates = (overview.since(title, began) for title in ("Viewers by zone", "Bitrate by zone"))
    for zone in ZONES:
        note(f"{zone}: viewers {[round(one) for one in viewers[zone].values()]}")
        note(f"{zone}: kb/s {[round(one / 1000) for one in bitrates[zone].values()]}")
    assert status == 0
    assert re.search(
        r"^Passed.*==> the report of edge.*^Peak viewers +(9[5-9]|10[0-5]) ", output, re.DOTALL | re.MULTILINE
    )
    assert "could not reach edge-pune-0" in output
    peak = max(viewers["mumbai"], key=lambda at: sum(viewers[zone].get(at, 0) for zone in ZONES))
    assert viewers["pune"][peak] + viewers["delhi"][peak] > 40, "twice the viewers of these cities"
    before, after = (
        max(kbps for at, kbps in bitrates["mumbai"].items() if (at < peak) is is_before)
        for is_before in (True, False)
    )
    assert bitrates["mumbai"][peak] < 0.6 * min(before, after)


def test_it_follows_the_pods_and_goes_on_after_a_stop(machine, new_namespace):
    release = Release(new_namespace("quickstart"))
    output = start(machine, release)
    check_addresses(output)
    first = release.pods()[0]  # it has the page
    kubectl("delete", "pod", first.name, "-n", release.namespace)
    kubectl("delete", "pods", "-n", release.namespace, "-l", "app.kubernetes.io/component=proxy")
    until(lambda: release.is_replaced(first), READY_S, f"{first.name} is back")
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
            f"--values={MANIFESTS}/kind-values.yaml",
            "--set=image.pullPolicy=Never,nginx.image.pullPolicy=Never",
        ]
    ) as helm:
        try:
            until(release.pods, 60, "Helm has begun")
        finally:
            helm.kill()
    assert "pending-install" in release.helm("status")
    check_addresses(start(machine, release))
