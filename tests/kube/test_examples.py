"""The chart's README from top to bottom, with Traefik in front, TLS, and viewers outside the cluster."""

import base64
import json
import signal
import sys
import time
from contextlib import ExitStack, contextmanager

import pytest

from certificates import Authority
from helm.render import merged, render
from kube.clients import ORIGIN_URL, origin_of
from kube.commands import CommandError, apply, kubectl, until
from kube.readme import SECTIONS, Reader
from kube.releases import READY_S, Release
from kube.test_keys import SECRET_S
from kube.traefik import NAMES, Traefik

VIEWERS, PODS = 100, 3
STREAM = "https://live.example.com/v1/route/live/main.m3u8"
UPGRADE = "helm upgrade edge helm/edge --reset-then-reuse-values --wait --timeout 10m"
FEW_RESOURCES = {
    "resources": {"requests": {"cpu": "100m", "memory": "128Mi"}},
    "nginx": {"resources": {"requests": {"cpu": "50m", "memory": "64Mi"}}},
}
SCALED_DOWN = merged(
    FEW_RESOURCES,
    {
        "image": {"registry": "localhost"},
        "origin": {"url": ORIGIN_URL},
        "config": {"node": {"capacity": 1000}},
        "autoscaling": {"minReplicas": PODS, "maxReplicas": PODS},
        "cache": {"volume": {"size": "1Gi"}},
        "tests": {"timeoutSeconds": 20},
    },
)

pytestmark = pytest.mark.timeout(1500)


def test_the_trial(new_namespace, tmp_path):
    namespace = new_namespace("trial")
    reader = Reader(namespace, tmp_path, FEW_RESOURCES)
    assert reader.follow("Try it").count("alive") >= 3
    reader.run("helm uninstall edge")


class Production:
    """The recommended installation."""

    def __init__(self, namespace, traefik, folder):
        self.release, self.traefik, self.folder = Release(namespace), traefik, folder
        aliases = {"hostAliases": [{"ip": traefik.address, "hostnames": NAMES}]}
        self.reader = Reader(namespace, folder, SCALED_DOWN | aliases)
        self.authority = Authority(folder)
        self.authority.sign("tls", "live.example.com", "*.edge.example.com")
        apply(*origin_of(self.release, render().edge["image"]))
        self.reader.follow("Install it for viewers")
        self.wait_for_pods(PODS)

    def wait_for_pods(self, count):
        until(lambda: len(self.release.all_ready()) == count, READY_S, f"{count} pods are ready")
        self.release.wait_for_rollout()

    def counted(self):
        """The viewers that all pods count together."""
        return sum(self.release.metric(pod.name, "edge_streams") for pod in self.release.pods())

    def assert_test_fails(self, reason):
        def has_failed():
            try:
                self.reader.run("helm test edge")
            except CommandError:
                return reason in self.reader.run("kubectl logs edge-test-route")
            return False

        until(has_failed, 60, f"helm test fails: {reason}")


@pytest.fixture(scope="module")
def production(namespaces, traefik_image, custom_resources, tmp_path_factory):
    namespace, folder = namespaces.create("readme"), tmp_path_factory.mktemp("readme")
    traefik = Traefik(namespace, traefik_image, folder)
    try:
        yield Production(namespace, traefik, folder)
    finally:
        traefik.delete()
        namespaces.finish(namespace)


def test_helm_test_fails_if_the_public_address_does_not_play(production):
    reader = production.reader
    reader.run(f"{UPGRADE} --set public.podService.port=443")  # Traefik then speaks TLS to the pods
    production.assert_test_fails("edge.example.com/v1/route answered 500")
    reader.run(f"{UPGRADE} --set public.podService.port=0 --set 'ingress.tls[0].secretName=missing'")
    production.assert_test_fails("certificate is not valid for 'live.example.com'")
    reader.run(f"{UPGRADE} -f production.yaml -f small.yaml && helm test edge")


def start_viewers(production, stack, url, options):
    """The load test and ffmpeg. Viewers differ only in the address that Traefik reports."""
    folder, ca_file = production.folder, production.authority.ca_file
    (folder / "addresses").write_text("".join(f"198.51.100.{number}\n" for number in range(VIEWERS)))
    command = [sys.executable, "-m", "edge", "loadtest", STREAM, f"--viewers={VIEWERS}", "--duration=30m"]
    command += [*options, f"--ca-file={ca_file}", "--cmcd=off", "--workers=1"]
    command += [f"--tokens={folder / 'addresses'}", "--header=X-Forwarded-For: {token}"]
    command += [f"--out={folder / 'report'}", "--no-page"]
    ffmpeg = [
        "ffmpeg",
        "-nostats",
        "-loglevel",
        "warning",
        "-progress",
        folder / "progress",
        "-i",
        url,
    ]
    ffmpeg += ["-map", "0:p:0", "-c", "copy", "-f", "null", "-"]
    return [
        stack.enter_context(production.traefik.outside(folder / f"{name}.log", *words))
        for name, words in (("viewers", command), ("ffmpeg", ffmpeg))
    ]


def played_s(production):
    """Of ffmpeg."""
    lines = (production.folder / "progress").read_text().split()
    return int([line for line in lines if line.startswith("out_time_us=")][-1].partition("=")[2]) / 1e6


def assert_counted(production, note, when):
    def counted():
        count = production.counted()
        if abs(count / (VIEWERS + 1) - 1) > 0.05:
            raise CommandError(f"{count:.0f} viewers")
        return count

    note(f"{until(counted, 90, f'viewers are counted within 5% {when}'):.0f} viewers counted {when}")


@contextmanager
def watched(production, note, url, *options):
    """Viewers and ffmpeg play during the block, without a failed request."""
    traefik, before = production.traefik, production.traefik.statuses()
    with ExitStack() as stack:
        viewers, ffmpeg = start_viewers(production, stack, url, options)
        assert_counted(production, note, "at the start")
        began, began_at_s = time.time(), played_s(production)
        yield
        took_s, ffmpeg_s = time.time() - began, played_s(production) - began_at_s
        assert ffmpeg.poll() is None
        statuses = traefik.statuses() - before
        viewers.send_signal(signal.SIGINT)
        viewers.wait(60)
    report = json.loads((production.folder / "report/report.json").read_text())
    note(
        f"in {took_s:.0f} s: Traefik {dict(statuses)}, stalls {report['stalls']}, ffmpeg played {ffmpeg_s:.0f} s"
    )
    assert (report["errors"], report["failed_starts"]["count"]) == ({}, 0)
    assert statuses.keys() <= {200, 206, 302, 499}  # 499: a player has changed its mind
    assert statuses[200] > VIEWERS * took_s / 4
    assert ffmpeg_s > took_s - 15
    assert "HTTP error" not in (production.folder / "ffmpeg.log").read_text()


def update(production):
    """Replace all pods with the README's command."""
    uids = {pod.uid for pod in production.release.pods()}
    production.reader.run(
        f"{SECTIONS['Update and roll back'][0].strip()} --set podAnnotations.version=v{time.time_ns()}"
    )
    production.wait_for_pods(PODS)
    assert not uids & {pod.uid for pod in production.release.pods()}


@pytest.mark.smoke
def test_viewers_play_through_an_update(production, note):
    with watched(production, note, STREAM):
        update(production)
    production.reader.run("helm test edge")


def test_signed_viewers_play_through_updates_and_scaling(production, note):
    reader, traefik = production.reader, production.traefik
    signed_url = reader.follow("Require signed URLs").split()[-1]
    production.wait_for_pods(PODS)
    with traefik.outside(
        production.folder / "curl.log", "curl", "-skf", "--noproxy", "*", STREAM
    ) as unsigned:
        unsigned.wait(30)
    until(lambda: traefik.statuses()[403] == 1, 10, "a viewer without a token is refused")
    with watched(production, note, signed_url, f"--key-file={production.folder / 'signer.json'}"):
        update(production)
        assert_counted(production, note, "after the update")
        reader.follow("Update and roll back", 1)
        production.wait_for_pods(PODS)
        reader.run(SECTIONS["Prepare for a match"][0].replace("=20", "=4,autoscaling.maxReplicas=4"))
        production.wait_for_pods(4)
        reader.run(f"{UPGRADE} --set autoscaling.enabled=false,autoscaling.maxReplicas=2,replicas=2")
        production.wait_for_pods(2)
        assert_counted(production, note, "after the scale-down")
    reader.run("helm test edge")


def test_monitoring_and_a_rotation_of_the_key(production):
    reader, release = production.reader, production.release
    reader.follow("Monitor it")
    assert (
        kubectl("get", "servicemonitor,prometheusrule", "-n", release.namespace, "-o", "name").count("/edge")
        == 2
    )

    def keys():
        return release.edge("edge-0", "keys", "list")["keys"]

    (old,), names = keys(), [pod.name for pod in release.pods()]
    reader.follow("Rotate the encryption key")
    until(
        lambda: (new := keys()[0])["id"] != old["id"] and sorted(new["seals"]) == names,
        SECRET_S,
        "the new key",
    )
    reader.follow("Rotate the encryption key", 1)
    assert len(base64.b64decode(release.secret("edge-ring")["keys"]).split()) == 1
    until(lambda: old["id"] not in [key["id"] for key in keys()], SECRET_S, "the old key is gone")
    assert release.alive("edge-0") == names
