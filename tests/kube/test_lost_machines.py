"""Faults behind Traefik stall nobody. Signed viewers and hls.js watch through an Ingress or a Gateway."""

import time
from contextlib import contextmanager, nullcontext

import pytest

from helm.render import documented_values, merged
from kube.commands import get, kubectl, until
from kube.production import STREAM, assert_no_stall, prepared, stalls_in
from kube.traefik import ROUTES

PODS, VIEWERS = 4, 24
SILENT_S, CUT_S, KILLED_S = 60, 70, 7
ARRIVE_S, AFTER_S = 15, 5
CASES = [(route, api) for route in ROUTES for api in ("running", "paused")]

pytestmark = [pytest.mark.timeout(720), pytest.mark.usefixtures("faults")]


@pytest.fixture(scope="module")
def production(namespaces, traefik_image, tmp_path_factory):
    more = {"ingress": {"enabled": True}, "autoscaling": {"enabled": False}, "replicas": PODS}
    values = merged(documented_values("signed.yaml", "gateway.yaml"), more)
    with prepared(
        namespaces, traefik_image, tmp_path_factory.mktemp("lost"), values, low_latency=False
    ) as production:
        production.signed_url = production.create_secrets()
        production.reader.run("helm install edge helm/edge -f production.yaml --wait --timeout 10m")
        yield production


@contextmanager
def undisturbed(production, route, note):
    """Nobody stalls or gives up during the block, or while all pods return.

    Yields the pods that have viewers, that of hls.js first.
    """
    production.wait_for_pods(PODS)
    before = production.traefik.statuses(route)
    with production.audience(route) as audience:
        # The browser first: while it starts, it takes most of a small machine.
        player = audience.hls_js(production.signed_url)
        until(player, 60, "hls.js plays")
        check_control = production.control(audience, note)
        stop = audience.load_test(STREAM, range(VIEWERS), f"--key-file={production.folder / 'signer.json'}")
        time.sleep(ARRIVE_S)  # pods may still count the viewers of the test before
        production.wait_for_viewers(VIEWERS + 1)
        watched = [pod for pod, viewers in production.counted().items() if viewers]
        began, first = time.time(), player()
        yield sorted(watched, key=lambda pod: pod.name != first["node"])
        time.sleep(AFTER_S)
        ready = ["wait", "pods", "--all", "--for=condition=Ready", "--timeout=170s"]
        kubectl(*ready, "-n", production.release.namespace, timeout_s=180)
        took_s, last, report = time.time() - began, player(), stop()
        check_control()
    statuses = production.traefik.statuses(route) - before
    note(f"{stalls_in(report)}, errors {report['errors']}, Traefik {dict(statuses)}")
    note(f"hls.js stalled {last['stalled_s']:.1f} s, least buffer {last['least_buffer_s']:.1f} s")
    assert_no_stall(report)
    assert (report["counts"].get("gave_up", 0), statuses[302]) == (0, 0)
    assert report["counts"]["segments"] > VIEWERS * took_s / 2
    assert (last["stalled_s"], last["fatal"]) == (0, [])
    assert last["position_s"] - first["position_s"] > 0.9 * took_s - 2


def api_server(faults, state):
    return faults.paused("kube-apiserver") if state == "paused" else nullcontext()


def elsewhere(production, pods):
    """The first pod that is not on the machine of Traefik."""
    return next(pod for pod in pods if pod.node != production.traefik.machine)


def kill_soon(release, pod, container, pids):
    """Delayed, so that the API server can be paused first."""
    script = f"(sleep 2; kill -KILL {pids}) >/dev/null 2>&1 &"
    release.execute(pod, "/bin/sh", "-c", script, container=container)


@pytest.mark.parametrize(("route", "api"), [pytest.param(*CASES[0], marks=pytest.mark.smoke), *CASES[1:]])
def test_a_machine_is_silent(production, faults, note, route, api):
    with (
        undisturbed(production, route, note) as pods,
        api_server(faults, api),
        faults.silent(elsewhere(production, pods).node),
    ):
        time.sleep(SILENT_S)


@pytest.mark.parametrize(("route", "api"), CASES)
def test_a_zone_is_cut_off(production, faults, note, route, api):
    """Another zone, or that of Traefik, which then serves its viewers alone."""
    with undisturbed(production, route, note) as pods:
        own = next(pod for pod in pods if pod.node == production.traefik.machine)
        zone = production.release.zone(own if api == "paused" else elsewhere(production, pods))
        with api_server(faults, api), faults.cut(zone):
            time.sleep(CUT_S)


@pytest.mark.parametrize(("route", "api"), CASES)
def test_nginx_is_killed(production, faults, note, route, api):
    release = production.release
    with undisturbed(production, route, note) as (pod, *_):
        kill_soon(release, pod.name, "nginx", "$(cat /var/cache/edge/nginx/nginx.pid)")
        with api_server(faults, api):
            time.sleep(KILLED_S)
    assert release.pod(pod.name).restarts > pod.restarts


def test_the_proxy_of_the_controller_is_killed(production, note):
    release, here = production.release, f"--field-selector=spec.nodeName={production.traefik.machine}"
    (proxy,) = get("pods", "-n", release.namespace, "-l", "app.kubernetes.io/component=proxy", here)
    name = proxy["metadata"]["name"]
    with undisturbed(production, "ingress", note):
        kill_soon(release, name, "haproxy-0", "$(cat /proc/1/task/1/children)")
        time.sleep(KILLED_S)
    assert release.restarts(name) == {"haproxy-0": 1, "haproxy-1": 0}
