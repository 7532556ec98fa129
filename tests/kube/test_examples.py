"""The chart's README for one site, with Traefik in front, TLS, and viewers outside the cluster."""

import base64
import time

import pytest

from kube.commands import CommandError, get, kubectl, until
from kube.production import FEW_RESOURCES, PODS, UPGRADE, prepared
from kube.readme import SECTIONS, Reader
from kube.releases import SECRET_S, Release

pytestmark = pytest.mark.timeout(1500)


def test_the_trial(new_namespace, tmp_path):
    namespace = new_namespace("trial")
    reader = Reader(namespace, tmp_path, FEW_RESOURCES)
    assert reader.follow("Try it").count("alive") >= 3
    reader.run("helm uninstall edge")


@pytest.fixture(scope="module")
def production(namespaces, traefik_image, custom_resources, tmp_path_factory):
    with prepared(
        namespaces, traefik_image, tmp_path_factory.mktemp("readme"), {"zones": None}
    ) as production:
        production.reader.follow("Install it for viewers")
        production.wait_for_pods(PODS)
        yield production


def test_helm_test_fails_if_the_public_address_does_not_play(production):
    reader = production.reader

    def fails_with(reason):
        try:
            reader.run("helm test edge")
        except CommandError:
            return reason in reader.run("kubectl logs edge-test-route")
        return False

    reader.run(f"{UPGRADE} --set ingress.className=other")
    until(lambda: fails_with("live.example.com/v1/route answered 404"), 60, "helm test finds no route")
    production.authority.sign("other", "other.example.com")
    replace = (
        "kubectl delete secret edge-tls; kubectl create secret tls edge-tls --cert={0}.crt --key={0}.key"
    )
    reader.run(replace.format("other"))
    until(
        lambda: fails_with("certificate is not valid for 'live.example.com'"),
        60,
        "helm test finds no certificate",
    )
    reader.run(replace.format("tls"))
    reader.run(f"{UPGRADE} --set ingress.className= && helm test edge")


def test_a_mistake_that_helm_cannot_find_is_in_the_description_of_the_pod(new_namespace):
    release = Release(new_namespace("mistake"))
    release.install({"replicas": 1, "config": {"routing": {"trusted_proxies": ["fd00::1/64"]}}}, wait=False)
    describe = ("describe", "pod", "edge-0", "-n", release.namespace)
    until(lambda: "use fd00::/64 or a longer prefix" in kubectl(*describe), 120, "the message is shown")


def update(production):
    """Replace all pods and proxies with the README's command."""

    def uids():
        pods = get(
            "pods", "-n", production.release.namespace, "-l", "app.kubernetes.io/component in (node,proxy)"
        )
        return {one["metadata"]["uid"] for one in pods}

    before, version = uids(), f"podAnnotations.version=v{time.time_ns()}"
    production.reader.run(f"{SECTIONS['Update and roll back'][0].strip()} --set {version},proxy.{version}")
    production.wait_for_pods(PODS)
    until(lambda: not before & uids(), 60, "all pods are replaced")


@pytest.mark.smoke
def test_viewers_play_through_an_update(production, note):
    with production.watched(note):
        update(production)
    production.reader.run("helm test edge")


def test_signed_viewers_play_through_updates_and_scaling(production, note):
    reader = production.reader
    signed_url = reader.follow("Require signed URLs").split()[-1]
    production.wait_for_pods(PODS)
    with production.watched(note, signed_url, f"--key-file={production.folder / 'signer.json'}"):
        update(production)
        reader.follow("Update and roll back", 1)
        production.wait_for_pods(PODS)
        more = "autoscaling.minReplicas=4,autoscaling.maxReplicas=4"
        reader.run(SECTIONS["Prepare for a match"][0].replace("zones.mumbai.nodes=20", more))
        production.wait_for_pods(4)
        reader.run(f"{UPGRADE} --set autoscaling.minReplicas=2,autoscaling.maxReplicas=2")
        production.wait_for_pods(2)
    reader.run("helm test edge")


def test_monitoring_and_a_rotation_of_the_key(production):
    reader, release = production.reader, production.release
    assert "Peak viewers" in reader.follow("Monitor it")
    reader.follow("Monitor it", 1)
    assert "final: starts at" in reader.follow("Check before the match")
    assert "no problems, no warnings" in reader.run(SECTIONS["Check before the match"][1].splitlines()[0])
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
    assert len(base64.b64decode(release.secret("edge-keys")["keys"]).split()) == 1
    until(lambda: old["id"] not in [key["id"] for key in keys()], SECRET_S, "the old key is gone")
    assert release.alive("edge-0") == names
