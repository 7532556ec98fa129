"""Upgrades keep the encryption key and lose no request; uninstalling leaves only the key."""

import base64
import secrets
import time

import pytest

from edge.wire.keys import KEY_BYTES
from helm.render import CHART, merged
from kube.clients import Observer
from kube.commands import apply, helm, kubectl, until
from kube.releases import SMALL, Release

VIEWERS = 100
# Resources that change by themselves.
VOLATILE = {
    "events",
    "events.events.k8s.io",
    "pods.metrics.k8s.io",
    "endpointslices.discovery.k8s.io",
    "endpoints",
}
# With `nodeLabels` the chart also creates cluster-wide objects.
VALUES = merged(SMALL, {"replicas": 2, "discovery": {"kubernetes": {"nodeLabels": True}}})


def test_an_upgrade_keeps_the_key(live):
    (key_before, pods_before), (key_after, pods_after) = live.before, live.after
    assert key_before == key_after
    assert not pods_before & pods_after, "the upgrade restarted nothing, so this shows nothing"


@pytest.mark.timeout(720)
def test_a_rolling_restart_fails_no_request(live, viewers, note):
    live.scale(6)
    audience = viewers(VIEWERS)
    uids = {pod.uid for pod in live.release.pods()}
    began, before = time.time(), audience.totals()
    live.release.upgrade({"podAnnotations": {"e2e.example.com/restarted": "yes"}, "minReadySeconds": None})
    live.wait_until_agreed(6)
    played, took_s = audience.totals().since(before), time.time() - began
    assert not uids & {pod.uid for pod in live.release.pods()}
    note(f"restart of 6 in {took_s:.0f} s: {played}")
    assert played.watching == VIEWERS
    assert played.segments > VIEWERS * took_s / 4, "at least a segment every four seconds"
    assert not played.failures
    assert not live.observer.suspicions(began)


def test_uninstalling_leaves_only_the_key(new_namespace, tmp_path):
    release = Release(new_namespace("cycle"))
    empty = objects(release)
    release.install(VALUES, chart=previous_chart(tmp_path))
    key = release.secret("edge-keys")
    release.upgrade({"config": {"log": {"level": "debug"}}})
    assert release.secret("edge-keys") == key
    release.helm("rollback", "1", "--wait", "--timeout", "120s")
    release.wait_for_rollout()
    assert release.secret("edge-keys") == key
    names = ["edge-0", "edge-1"]
    until(lambda: all(release.alive(name) == names for name in names), 30, "one cluster")
    release.uninstall()
    until(lambda: objects(release) == empty | {"secret/edge-keys"}, 60, "only the key is left")
    release.install(VALUES)
    assert release.secret("edge-keys") == key, "a new release uses the key that was kept"
    release.uninstall()


def test_changing_to_an_own_key_and_back(new_namespace):
    """The new Secret also has the old key, as the chart's README says, so that all nodes understand each other."""
    release = Release(new_namespace("ring"))
    release.install(VALUES)
    observer, began = Observer(release), time.time()
    old = base64.b64decode(release.secret("edge-keys")["keys"]).decode()
    new = base64.b64encode(secrets.token_bytes(KEY_BYTES)).decode()
    metadata = {"name": "ring", "namespace": release.namespace}
    apply(
        {
            "apiVersion": "v1",
            "kind": "Secret",
            "metadata": metadata,
            "stringData": {"keys": f"{new}\n{old}\n"},
        }
    )
    release.upgrade({"gossip": {"existingSecret": "ring"}})
    release.helm("rollback", "1", "--wait", "--timeout", "120s")
    release.wait_for_rollout()
    until(lambda: observer.agreed(["edge-0", "edge-1"]), 30, "one cluster")
    assert not observer.suspicions(began)


def previous_chart(folder):
    """Today's chart with a lower version. test_versions.py has the update from a release."""
    helm("package", str(CHART), "--version", "0.0.1", "-d", str(folder))
    return folder / "edge-0.0.1.tgz"


def objects(release):
    """Names of all objects in the namespace of a release, and of its cluster-wide objects."""
    kinds = kubectl("api-resources", "--verbs=list", "--namespaced", "-o", "name").split()
    kinds = ",".join(one for one in kinds if one not in VOLATILE)
    found = kubectl("get", kinds, "-n", release.namespace, "-o", "name", "--ignore-not-found").split()
    selector = f"app.kubernetes.io/instance={release.name}"
    cluster_wide = kubectl("get", "clusterroles,clusterrolebindings", "-l", selector, "-o", "name").split()
    return {*found, *(one for one in cluster_wide if f"/{release.namespace}-" in one)}
