import asyncio
import logging
import subprocess
import sys

import pytest

from edge.kubernetes import api as kube_api
from edge.kubernetes import platform, watch
from edge.kubernetes.platform import connect_kubernetes, with_kubernetes_zone
from edge.model import Address, ConfigError
from kubernetes_api.conftest import OWN, settings
from kubernetes_api.fake_apiserver import SERVICE, pod
from wait import PATIENCE_S, until


@pytest.fixture(autouse=True)
def short_pauses(monkeypatch):
    monkeypatch.setattr(watch, "_RETRY_S", (0.01, 0.05))
    monkeypatch.setattr(watch, "DENIED_S", 0.01)


@pytest.fixture
async def kubernetes(server):
    async with connect_kubernetes(settings()) as kubernetes:
        yield kubernetes


def has_pods(kubernetes, *hosts):
    return lambda: kubernetes.pods.addresses == [Address(host, 7700) for host in hosts]


async def test_slices_are_listed_and_watched(server, kubernetes):
    await server.put("edge-a", pod(OWN), pod("10.0.0.3"))
    await until(has_pods(kubernetes, "10.0.0.3", OWN))
    await server.put("edge-b", pod("10.0.0.4"), pod("fd00::4"))  # IPv6 is ignored
    await until(has_pods(kubernetes, "10.0.0.3", "10.0.0.4", OWN))
    await server.put("edge-a", pod(OWN))
    await until(has_pods(kubernetes, "10.0.0.4", OWN))
    await server.delete("edge-b")
    await until(has_pods(kubernetes, OWN))
    await server.put("edge-a")
    await until(has_pods(kubernetes))
    assert server.requests.count("list") == 1


async def test_interrupted_watch_continues_from_its_version(server, kubernetes):
    await until(lambda: server.watching)
    await server.put("edge-a", pod(OWN))
    await until(has_pods(kubernetes, OWN))
    await server.bookmark(40)
    await until(lambda: kubernetes.watch._version == "40")
    server.drop()
    await server.put("edge-a", pod(OWN), pod("10.0.0.3"))
    await until(has_pods(kubernetes, "10.0.0.3", OWN))
    assert server.requests == ["list", "watch from 1", "watch from 40"]


@pytest.mark.parametrize("by", ["status", "line"])
async def test_expired_version_causes_a_new_list(server, by):
    await server.put("edge-a", pod(OWN), pod("10.0.0.3"))
    async with connect_kubernetes(settings()) as kubernetes:
        await until(has_pods(kubernetes, "10.0.0.3", OWN))
        await until(lambda: server.watching)
        server.slices["edge-a"]["endpoints"] = [pod(OWN), pod("10.0.0.4")]  # without a watch event
        if by == "line":
            await server.send(
                {"type": "ERROR", "object": {"kind": "Status", "code": 410, "message": "too old"}}
            )
        else:
            server.expire()
            server.drop()
        await until(has_pods(kubernetes, "10.0.0.4", OWN))
        assert kubernetes.watch.errors["expired"] == 1


async def test_missing_permission_is_logged_once(server, caplog):
    caplog.set_level(logging.INFO)
    server.errors["list"] = 403
    async with connect_kubernetes(settings(gossip__seeds="127.0.0.1:9")) as kubernetes:
        await until(lambda: kubernetes.watch.errors["denied"] > 2)
        [record] = [record for record in caplog.records if record.name == watch.__name__]
        assert "may not list and watch endpointslices.discovery.k8s.io" in record.getMessage()
        await server.put("edge-a", pod(OWN))
        server.errors = {}
        await until(has_pods(kubernetes, OWN))


async def test_pods_are_kept_while_the_api_server_is_down(server, kubernetes, caplog):
    caplog.set_level(logging.INFO)
    await server.put("edge-a", pod(OWN), pod("10.0.0.3"))
    await until(has_pods(kubernetes, "10.0.0.3", OWN))
    await server.stop()
    await until(lambda: kubernetes.watch.errors["unreachable"] > 3)
    assert has_pods(kubernetes, "10.0.0.3", OWN)()
    await server.start()
    await server.put("edge-a", pod(OWN), pod("10.0.0.4"))
    await until(has_pods(kubernetes, "10.0.0.4", OWN))
    await server.put("edge-a", pod(OWN))
    await until(lambda: "are watched again" in caplog.text)
    messages = [record.getMessage() for record in caplog.records if record.name == watch.__name__]
    assert len(messages) == len(set(messages))


async def test_pauses_grow_while_the_api_server_is_silent(server, monkeypatch):
    monkeypatch.setattr(kube_api, "RESPONSE_MAX_S", 0.02)
    monkeypatch.setattr(watch, "STABLE_S", 0.01)  # a long silence is not a success
    server.is_silent.set()
    async with connect_kubernetes(settings()) as kubernetes:
        await until(lambda: kubernetes.watch.errors["unreachable"] > 4)
        assert kubernetes.watch._backoff.pause_s() >= watch._RETRY_S[1] / 2


@pytest.mark.parametrize("what", ["list", "watch"])
async def test_server_errors_are_retried(server, what):
    server.errors[what] = 500
    async with connect_kubernetes(settings()) as kubernetes:
        await until(lambda: kubernetes.watch.errors["failed"] > 2)
        server.errors = {}
        await server.put("edge-a", pod(OWN))
        await until(has_pods(kubernetes, OWN))


async def test_slow_line_is_read_completely(server, kubernetes):
    server.piece_bytes, server.every_s = 64, 0.02
    await server.put("edge-a", pod(OWN), pod("10.0.0.3"))
    await until(has_pods(kubernetes, "10.0.0.3", OWN))
    assert not kubernetes.watch.errors


@pytest.mark.parametrize(
    "line",
    [
        {"type": "ADDED", "object": {"metadata": {"name": "x" * kube_api.LINE_MAX_BYTES}}},
        {"type": "ADDED", "object": {"metadata": 7}},
        {"type": 7},
        {"type": "ERROR", "object": "lost"},
    ],
    ids=["too long", "no slice", "no change", "no status"],
)
async def test_invalid_line_causes_a_new_list(server, kubernetes, line):
    await until(lambda: server.watching)
    await server.send(line)
    await until(lambda: kubernetes.watch.lists == 2)
    assert kubernetes.watch.errors == {"failed" if line["type"] == "ERROR" else "unreadable": 1}
    await server.put("edge-a", pod(OWN))
    await until(has_pods(kubernetes, OWN))


async def test_size_of_a_list_is_limited(server, monkeypatch):
    monkeypatch.setattr(kube_api, "BODY_MAX_BYTES", 1000)
    await server.put("edge-a", *(pod(f"10.0.0.{n}") for n in range(100)))
    async with connect_kubernetes(settings()) as kubernetes:
        await until(lambda: kubernetes.watch.errors["unreadable"] > 1)


async def test_service_without_the_gossip_port_is_logged(server, kubernetes, caplog):
    await server.put("edge-a", pod(OWN), port_name="gossip")
    await until(lambda: f"Service {SERVICE} has no port with the name udp-gossip" in caplog.text)
    assert has_pods(kubernetes)()


async def zone(**changes):
    config = settings(**changes)
    async with connect_kubernetes(config) as kubernetes:
        return (await with_kubernetes_zone(config, kubernetes)).node.zone


async def test_zone_comes_from_the_slices(server):
    await server.put("edge-a", pod(OWN, "pune"), pod("10.0.0.3", "delhi"))
    assert await zone() == "pune"
    assert await zone(node__zone="configured") == "configured"


async def test_zone_is_known_when_the_pod_is_listed(server):
    task = asyncio.create_task(zone())
    await until(lambda: server.watching)
    await server.put("edge-a", pod("10.0.0.3", "delhi"))
    await server.put("edge-b", pod(OWN, "pune"))
    assert await task == "pune"


async def test_zone_can_come_from_another_pod_on_the_machine(server):
    await server.put("edge-a", pod("10.0.0.3", "delhi", "kubelet-2"), pod("10.0.0.4", "pune", "kubelet-1"))
    assert await zone(kubernetes__node_name="kubelet-1") == "pune"


async def test_zone_can_come_from_the_label_of_the_machine(server):
    server.machines["kubelet-1"] = {"topology.kubernetes.io/zone": "pune"}
    assert await zone(kubernetes__node_name="kubelet-1") == "pune"
    server.errors["list"] = 403
    assert await zone(kubernetes__node_name="kubelet-1") == "pune"


async def test_a_pod_starts_without_a_zone_if_kubernetes_has_none(server, monkeypatch):
    await server.put("edge-a", pod(OWN))
    assert await zone() == ""  # listed without a zone: no wait
    server.errors = {"list": 403, "node": 403}
    assert await zone(kubernetes__node_name="kubelet-1") == ""
    await server.stop()
    monkeypatch.setattr(platform, "ZONE_WAIT_S", 0.2)
    async with asyncio.timeout(3):
        assert await zone(kubernetes__node_name="kubelet-1") == ""


async def test_missing_settings_and_credentials_are_rejected(monkeypatch, tmp_path):
    monkeypatch.delenv("KUBERNETES_SERVICE_HOST", raising=False)
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "none"))
    monkeypatch.setattr(platform, "NAMESPACE_FILE", tmp_path / "namespace")
    for changes, field in (
        ({}, "kubernetes.discovery"),
        ({"kubernetes__service": ""}, "kubernetes.service"),
        ({"kubernetes__namespace": ""}, "kubernetes.namespace"),
    ):
        with pytest.raises(ConfigError, match=field):
            await zone(**changes)


@pytest.mark.nightly
def test_client_library_is_imported_only_if_it_is_used():
    code = "import sys, edge.cli.node; sys.exit('kubernetes' in sys.modules)"
    assert subprocess.run([sys.executable, "-c", code], timeout=PATIENCE_S, check=False).returncode == 0
