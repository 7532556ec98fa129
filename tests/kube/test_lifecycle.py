"""Upgrades and rollbacks with Helm 3 and 4, also after other programs have changed the release."""

import base64
import json
import secrets

import pytest

from edge.wire.keys import KEY_BYTES
from helm.render import merged
from kube.commands import get, kubectl, until
from kube.releases import SMALL, Release, pods_wanted, run_helm_test, scale
from surface.releases import LAST

TWO = merged(SMALL, {"replicas": 2, "nginx": {"enabled": False}})
# With equal limits, the number of pods does not depend on their load.
AUTOSCALED = {"autoscaling": {"enabled": True, "minReplicas": 3, "maxReplicas": 3}}

pytestmark = pytest.mark.timeout(900)


def rollback(release, revision, *options):
    release.helm("rollback", str(revision), "--wait", "--timeout", "180s", *options)
    release.wait_for_rollout()


def turn_off_autoscaler(release, replicas):
    """As documented: Helm would delete it too late."""
    kubectl("delete", "hpa", release.fullname, "-n", release.namespace)
    release.upgrade({"autoscaling": {"enabled": False}, "replicas": replicas})


def keys(release):
    return base64.b64decode(release.secret("edge-keys")["keys"]).decode()


def add_key(release):
    """The first step of a rotation, as documented; returns the content of the Secret."""
    both = f"{base64.b64encode(secrets.token_bytes(KEY_BYTES)).decode()}\n{keys(release)}\n"
    patch = json.dumps({"stringData": {"keys": both}})
    kubectl("patch", "secret", "edge-keys", "-n", release.namespace, "-p", patch)
    return both


def assert_one_cluster(release):
    names = [pod.name for pod in release.pods()]
    until(lambda: all(release.alive(name) == names for name in names), 90, "one cluster")
    assert not get(
        "pods,roles,serviceaccounts", "-n", release.namespace, "-l", "app.kubernetes.io/component=disown"
    )


def test_scaling_and_a_new_key_stop_no_upgrade_or_rollback(new_namespace, helm_program):
    release = Release(new_namespace("life"), program=helm_program)
    release.install(TWO)
    first_key, uids = keys(release), {pod.uid for pod in release.pods()}

    scale(release, 3)
    rotated = add_key(release)
    release.upgrade({"headless": {"annotations": {"revision": "second"}}})
    assert (pods_wanted(release), keys(release)) == (2, rotated)

    scale(release, 3)
    rollback(release, 1)
    assert (pods_wanted(release), keys(release)) == (2, first_key)

    release.upgrade(AUTOSCALED)  # revision 4
    release.upgrade({"autoscaling": {"minReplicas": 4, "maxReplicas": 4}})
    until(lambda: pods_wanted(release) == 4, 60, "the autoscaler has added a pod")
    rollback(release, 4)
    assert pods_wanted(release) == 3

    release.upgrade({"autoscaling": {"minReplicas": 2, "maxReplicas": 2}})
    until(lambda: pods_wanted(release) == 2, 60, "the autoscaler has removed a pod")
    turn_off_autoscaler(release, 3)
    assert pods_wanted(release) == 3
    assert uids < {pod.uid for pod in release.pods()}, "the first pods were never stopped"
    assert_one_cluster(release)


def test_an_autoscaler_from_the_start_can_be_turned_off_and_on(new_namespace, helm_program):
    release = Release(new_namespace("off"), program=helm_program)
    release.install(merged(TWO, AUTOSCALED))
    until(lambda: pods_wanted(release) == 3, 60, "the autoscaler has started the minimum")
    release.wait_for_rollout()
    uids = {pod.uid for pod in release.pods()[:2]}
    turn_off_autoscaler(release, 2)
    assert pods_wanted(release) == 2
    release.upgrade(AUTOSCALED)
    assert pods_wanted(release) == 3
    assert uids < {pod.uid for pod in release.pods()}
    assert_one_cluster(release)


def test_the_update_of_a_release_that_was_scaled_and_got_a_new_key(
    new_namespace, helm_program, released_chart
):
    release = Release(new_namespace("old"), program=helm_program)
    release.install(merged(SMALL, {"replicas": 2, "image": {"tag": LAST}}), released_chart)
    scale(release, 3)
    release.upgrade({"image": {"tag": ""}})
    assert pods_wanted(release) == 2
    assert_one_cluster(release)
    run_helm_test(release)
    rollback(release, 1)
    assert_one_cluster(release)

    first_key, rotated = keys(release), add_key(release)
    release.upgrade()
    assert keys(release) == rotated
    rollback(release, 1)
    assert keys(release) == first_key
    assert_one_cluster(release)
