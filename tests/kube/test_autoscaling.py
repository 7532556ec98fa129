"""Scaling by load."""

import time

import pytest

from helm.render import merged, render
from kube.clients import ORIGIN_URL, Observer, Viewers, origin_of
from kube.commands import apply, until
from kube.releases import SMALL, Release, pods_wanted, scale

MIN, MAX = 2, 5
FIRST, MORE, GROUPS = 10, 70, 6  # viewers
ARRIVE_S, MEASURED_S = 15, 30  # for one group
UP_S, DOWN_S, PEAK_S = 240.0, 300.0, 15.0
AUTOSCALED = merged(
    SMALL,
    {
        "origin": {"url": ORIGIN_URL},  # with the chart's demo origin, all viewers would run on its machine
        "config": {"node": {"drain_s": 5}},  # the default, in which viewers move to other pods
        "resources": {"requests": {"cpu": "500m"}},  # so that few viewers stay below the target
        # So that few viewers need more pods. An idle nginx must stay below 2/3 of the target, or three pods remain.
        "nginx": {"resources": {"requests": {"cpu": "55m"}}},
        "autoscaling": {
            "enabled": True,
            "minReplicas": MIN,
            "maxReplicas": MAX,
            "cpu": {"targetUtilization": 60},
            "scaleDownStabilizationSeconds": 15,
            "scaleDownPeriodSeconds": 15,
        },
    },
)


@pytest.mark.usefixtures("metrics")
@pytest.mark.timeout(1200)
def test_pods_follow_the_viewers(new_namespace, note):
    """Viewers arrive until they need all pods. How many that takes depends on the speed of the machine."""
    release = Release(new_namespace("load"))
    release.install(AUTOSCALED)
    apply(*origin_of(release, render().edge["image"]))
    until(lambda: len(release.all_ready()) == MIN, UP_S, "the least number of pods is ready")
    observer, began = Observer(release), time.time()
    first = Viewers(release, FIRST, group="0")
    more = []
    while len(more) < GROUPS and pods_wanted(release) < MAX:
        more.append(Viewers(release, MORE, group=str(len(more) + 1), arrive_s=ARRIVE_S))
        time.sleep(MEASURED_S)
    until(lambda: len(release.all_ready()) == MAX, UP_S, "more pods are ready")
    up = time.time()
    time.sleep(PEAK_S)
    assert [pod.restarts for pod in release.pods()] == [0] * MAX, "none was killed, for memory or otherwise"
    played = [group.leave() for group in more]
    until(lambda: len(release.all_ready()) == MIN, DOWN_S, "the additional pods are gone")
    down_s, played = time.time() - up - PEAK_S, [first.totals(), *played]
    note(f"{MAX} pods after {up - began:.0f} s, {MIN} again after {down_s:.0f} s: {played}")
    assert [pod.restarts for pod in release.pods()] == [0] * MIN
    names = [pod.name for pod in release.pods()]
    until(lambda: observer.agreed(names), 30, "the remaining nodes agree")
    assert not any(totals.stalls or totals.failures for totals in played)
    assert not observer.suspicions(began)


def test_a_release_that_gets_an_autoscaler_keeps_its_pods(new_namespace):
    release = Release(new_namespace("keep"))
    release.install(merged(SMALL, {"replicas": 3}))
    uids = {pod.uid for pod in release.pods()}
    release.upgrade({"autoscaling": {"enabled": True, "minReplicas": 2, "maxReplicas": 5}})
    assert {pod.uid for pod in release.pods()} == uids
    scale(release, 4)
    release.upgrade({"headless": {"annotations": {"e2e.example.com/upgrade": "2"}}})
    assert pods_wanted(release) == 4
    assert uids < {pod.uid for pod in release.pods()}


def test_upgrades_and_rollbacks_do_not_change_the_autoscaled_number(new_namespace):
    release = Release(new_namespace("auto"))
    release.install(merged(SMALL, {"autoscaling": {"enabled": True, "minReplicas": 2, "maxReplicas": 5}}))
    until(lambda: pods_wanted(release) == 2, 60, "the autoscaler has started the minimum")
    scale(release, 3)
    release.upgrade({"headless": {"annotations": {"e2e.example.com/upgrade": "2"}}})
    assert pods_wanted(release) == 3
    release.helm("rollback", "1")
    assert pods_wanted(release) == 3
