"""nginx in front of every node: updates, purges, a crash, and a renewed certificate."""

import base64
import time

import pytest

from certificates import Authority
from helm.render import merged
from kube.clients import uris
from kube.commands import apply, kubectl, until
from kube.releases import SMALL, Release, run_helm_test

VIEWERS = 60
PLAY_S = 12.0
RECOVERY_S = 45.0
SECRET_S = 180.0  # the kubelet needs up to a minute and a half to update a Secret
HITS = 'edge_nginx_served_total{reason="HIT"}'
PURGED = "edge_nginx_purged_files_total"
_CERTIFICATE = "import ssl; print(ssl.get_server_certificate(('localhost', 7780)))"
# A QUIC server answers a packet of an unknown version with those it knows (RFC 9000, 17.2.1).
_QUIC_VERSIONS = """
import socket
sock = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
sock.settimeout(5)
sock.connect(("127.0.0.1", 7780))
sock.send((bytes.fromhex("c0 1a2a3a4a 08") + b"12345678" + bytes.fromhex("08") + b"87654321").ljust(1200, b"0"))
print(sock.recv(1500)[23:].hex())
"""


def test_a_rolling_update_fails_no_request(live, viewers, note):
    audience = viewers(VIEWERS)
    uids = {pod.uid for pod in live.release.pods()}
    began, before = time.time(), audience.totals()
    live.release.upgrade({"config": {"nginx": {"workers": 1}}, "minReadySeconds": None})
    live.wait_until_agreed()
    played, took_s = audience.totals().since(before), time.time() - began
    assert not uids & {pod.uid for pod in live.release.pods()}
    hits = sum(live.release.metric(name, HITS) for name in live.names())
    note(f"update of 3 in {took_s:.0f} s: {played}; {hits:.0f} nginx hits since")
    assert played.segments > VIEWERS * took_s / 4, "at least a segment every four seconds"
    assert hits > VIEWERS
    assert not played.failures


def test_a_purge_reaches_all_nodes_and_empties_nginx(live, viewers, note):
    audience = viewers(VIEWERS)
    before, metric = audience.totals(), live.release.metric
    # Viewers of one stream gather on its owners, so not all nodes need to have hits.
    used = until(
        lambda: [name for name in live.names() if metric(name, HITS) > VIEWERS], RECOVERY_S, "nginx hits"
    )
    purged = [metric(name, PURGED) for name in used]
    result = live.release.edge("edge-0", "purge", "--prefix", "/live/", "--wait", "10")
    assert sorted(result["reached"]) == live.names()
    removed = [metric(name, PURGED) - count for name, count in zip(used, purged, strict=True)]
    note(f"purge acknowledged by all, {removed} files removed")
    assert all(count > 0 for count in removed)
    time.sleep(PLAY_S)
    assert not audience.totals().since(before).failures


def test_a_crashed_nginx_restarts_with_its_cache(live, viewers, note):
    audience, release = viewers(VIEWERS), live.release
    victim = busiest(live)
    files = ["ls", "/var/cache/edge/nginx/cache"]
    cached = set(release.execute(victim, *files, container="nginx").split())
    expected, began, before = release.restarts(victim), time.time(), audience.totals()
    expected["nginx"] += 1
    # Delayed, because the shell that runs the command ends with the container.
    kill = "(sleep 1; kill -KILL $(cat /var/cache/edge/nginx/nginx.pid)) >/dev/null 2>&1 &"
    release.execute(victim, "/bin/sh", "-c", kill, container="nginx")
    until(lambda: release.restarts(victim) == expected, RECOVERY_S, f"restarts are {expected}")
    until(lambda: release.metric(victim, "edge_nginx_up") == 1, RECOVERY_S, "nginx answers")
    live.wait_until_agreed()
    took_s, lost = time.time() - began, audience.totals().since(before).failures
    assert cached
    assert cached <= set(release.execute(victim, *files, container="nginx").split())
    assert serves_hits(live, victim)
    played = audience.play(PLAY_S)
    note(f"{victim} recovered after {took_s:.0f} s; failures until then: {dict(lost)}")
    assert not played.failures
    assert played.segments > VIEWERS * PLAY_S / 4
    assert not live.observer.suspicions(began)


def busiest(live):
    """The node whose nginx serves most viewers at the moment."""
    before = {name: live.release.metric(name, HITS) for name in live.names()}
    time.sleep(PLAY_S / 2)
    gained = {name: live.release.metric(name, HITS) - count for name, count in before.items()}
    assert max(gained.values()) > 0, gained
    return max(gained, key=gained.get)


def serves_hits(live, name):
    """Whether nginx answers from its cache when the newest segments of two tracks are requested again."""
    base = f"http://{live.release.pod(name).ip}:7780/live/"
    (main,) = live.observer.fetch(f"{base}main.m3u8")
    tracks = [f"{base}{uri}" for uri in uris(main)[:2]]
    playlists = zip(tracks, live.observer.fetch(*tracks), strict=True)
    newest = [f"{track.rpartition('/')[0]}/{uris(playlist)[-1]}" for track, playlist in playlists]
    live.observer.fetch(*newest)
    again = [one["headers"]["cache-status"] for one in live.observer.fetch(*newest)]
    return all(one.startswith(f'"{name}"; hit') for one in again)


@pytest.mark.timeout(600)
def test_a_renewed_certificate_is_used_without_a_restart(new_namespace, tmp_path, note):
    release, authority = Release(new_namespace("tls")), Authority(tmp_path)

    def renew():
        names = ("tls.crt", "tls.key")
        files = [path.read_bytes() for path in authority.sign("web", "edge.example.com")]
        data = {name: base64.b64encode(text).decode() for name, text in zip(names, files, strict=True)}
        metadata = {"name": "web", "namespace": release.namespace}
        apply(
            {
                "apiVersion": "v1",
                "kind": "Secret",
                "type": "kubernetes.io/tls",
                "metadata": metadata,
                "data": data,
            }
        )
        return files[0].decode().strip()

    def served():
        return release.execute("edge-0", "python3", "-c", _CERTIFICATE).strip()

    first = renew()
    tls = {"secretName": "web", "peerName": "edge.example.com"}
    config = {"nginx": {"http3": True}}
    release.install(merged(SMALL, {"replicas": 1, "public": {"tls": tls}, "config": config}))
    assert served() == first
    assert "00000001" in release.execute("edge-0", "python3", "-c", _QUIC_VERSIONS)
    second, began = renew(), time.time()
    until(lambda: served() == second, SECRET_S, "the renewed certificate is served")
    note(f"a renewed certificate was served after {time.time() - began:.0f} s")
    assert set(release.restarts("edge-0").values()) == {0}
    run_helm_test(release)


@pytest.mark.smoke
def test_an_init_container_tunes_tcp(new_namespace):
    release = Release(new_namespace("tcp", "privileged"))
    release.install(merged(SMALL, {"replicas": 1, "tuneTcp": True}))
    [pod] = release.pods()
    assert "initial window 32" in kubectl("logs", "-n", release.namespace, pod.name, "-c", "tune-tcp")
