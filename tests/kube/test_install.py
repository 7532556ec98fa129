"""A first installation without any values, in a namespace that enforces the restricted Pod Security level."""

from helm.render import merged
from kube.clients import Viewers, pod_next_to, stop_viewers
from kube.commands import apply, kubectl, until
from kube.releases import SMALL, Release, run_helm_test


def test_the_defaults_form_a_cluster_in_a_restricted_namespace(default_install, note):
    release, took_s = default_install
    pods, names = release.pods(), ["edge-0", "edge-1", "edge-2"]
    assert [pod.name for pod in pods] == names
    assert [pod.restarts for pod in pods] == [0, 0, 0]
    note(f"three pods ready after {took_s:.0f} s")
    assert took_s < 60
    until(lambda: all(release.alive(name) == names for name in names), 15, "every pod sees three alive")


def test_nodes_know_their_zones(default_install):
    release, _ = default_install
    zones = {pod.name: release.zone(pod) for pod in release.pods()}
    assert {name: one["zone"] for name, one in release.members("edge-0").items()} == zones


def test_helm_test_passes(default_install):
    run_helm_test(default_install[0])


def test_helm_test_passes_with_an_own_origin(new_namespace):
    """One without the path that the test requests."""
    release = Release(new_namespace("origin"))
    release.install(merged(SMALL, {"replicas": 1}))
    apply(
        pod_next_to(
            release, "files", "test", {"command": ["python3", "-m", "http.server", "8000", "-d", "/tmp"]}
        )
    )
    until(lambda: address_of("files", release), 60, "the origin has an address")
    release.upgrade({"origin": {"url": f"http://{address_of('files', release)}:8000"}})
    run_helm_test(release)


def address_of(pod, release):
    return kubectl("get", "pod", pod, "-n", release.namespace, "-o", "jsonpath={.status.podIP}")


def test_the_stream_plays_through_the_client_service(live):
    played = Viewers(live.release, 5).play(10)
    stop_viewers(live.release)
    assert played.segments >= 5 * 10 / 4  # segments last two seconds
    assert not played.failures
    run_helm_test(live.release)  # with an origin, it also requests the playlist
