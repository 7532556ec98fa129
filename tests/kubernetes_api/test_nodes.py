"""Nodes that find each other by the EndpointSlices of a fake API server."""

import asyncio
import base64
import socket

import aiohttp
import pytest

from cache.fake_origin import PretendOrigin
from edge.model import Status
from edge.node.joining import PATIENCE_S
from edge.wire.errors import Drop
from kubernetes_api.fake_apiserver import CONFIG_MAP, NAMESPACE, SERVICE, FakeApiServer, pod
from public.signing.signer import Signer
from running_node import Running, joined
from wait import until

HOSTS = {"edge-0": "127.0.0.2", "edge-1": "127.0.0.3", "edge-2": "127.0.0.4"}
LONG_SUSPICION = {"gossip__suspicion_min_s": "30"}  # if a suspicion ends sooner, a deletion has confirmed it


class Release:
    """Pods of a StatefulSet, each in its own EndpointSlice with its port."""

    def __init__(self, server, running):
        self.server = server
        self.running = running

    async def start(self, name, seeds="", **settings):
        at = {f"{section}__bind": f"{HOSTS[name]}:0" for section in ("gossip", "public", "admin")}
        at |= {"gossip__seeds": seeds, "node__zone": ""}
        on = {
            "discovery": "true",
            "namespace": NAMESPACE,
            "service": SERVICE,
            "node_name": f"machine of {name}",
        }
        self.server.machines[on["node_name"]] = {"topology.kubernetes.io/zone": f"zone of {name}"}
        node = await self.running.start(
            name,
            **at,
            **{f"kubernetes__{field}": text for field, text in on.items()},
            **LONG_SUSPICION,
            **settings,
        )
        await self.list(name)
        return node

    async def list(self, name):
        await self.server.put(name, pod(HOSTS[name]), port=self.running.nodes[name].member.port)


@pytest.fixture
async def release(monkeypatch, tmp_path):
    server, origin = FakeApiServer(), PretendOrigin()
    await server.start()
    await origin.start()
    monkeypatch.setenv("KUBECONFIG", str(server.kubeconfig(tmp_path)))
    running = Running(origin.url)
    yield Release(server, running)
    await running.end()
    await server.stop()
    await origin.stop()


def status(at, name):
    found = at.gossip.view().node(name)
    return found.member.status if found else None


def endpoints(node):
    return len(node._kubernetes.pods.addresses)


async def test_pods_find_each_other_without_dns(release):
    first, second = await release.start("edge-0"), await release.start("edge-1")
    await joined(first, second)
    assert first.member.zone == "zone of edge-0"
    async with aiohttp.ClientSession() as http, http.get(first.member.admin + "/metrics") as answer:
        lines = (await answer.text()).splitlines()
    assert "edge_kubernetes_endpoints 2.0" in lines
    assert "edge_kubernetes_lists_total 1.0" in lines
    assert 'edge_kubernetes_errors_total{reason="denied"} 0.0' in lines


async def test_an_origin_survives_the_only_pod_and_a_failed_write_is_reported(release):
    first = await release.start("edge-0", kubernetes__orders_config_map=CONFIG_MAP)
    async with aiohttp.ClientSession() as http:
        saved = await http.post(first.member.admin + "/v1/origins", json={"add": "http://127.0.0.1:1"})
        assert "ConfigMap" not in await saved.text()
        release.server.errors["update"] = 403
        refused = await http.post(first.member.admin + "/v1/origins", json={"add": "http://127.0.0.1:2"})
        assert "may not use ConfigMap edge-orders" in (await refused.json())["not_stored"]
    await release.running.crash("edge-0")
    second = await release.start("edge-1", kubernetes__orders_config_map=CONFIG_MAP)
    await until(lambda: [one.key for one in second.gossip.durables()] == ["origins//http://127.0.0.1:1"])


async def test_deleted_pod_that_does_not_answer_is_unreachable_at_once(release):
    nodes = [await release.start(name) for name in HOSTS]
    await joined(*nodes)
    await release.running.crash("edge-2")
    await release.server.delete("edge-2")
    await until(lambda: status(nodes[0], "edge-2") is status(nodes[1], "edge-2") is Status.UNREACHABLE)
    assert sum(node._kubernetes.confirmed_suspicions for node in nodes) >= 1


async def test_a_zone_that_fails_is_an_event_but_not_one_that_shuts_down(release):
    def told():
        events = [one for one in release.server.events if one["involvedObject"]["name"] == "edge-0"]
        return [(one["type"], one["reason"], one["message"]) for one in events if "Zone" in one["reason"]]

    nodes = [await release.start(name) for name in HOSTS]
    await joined(*nodes)
    await release.running.stop("edge-1")
    await release.running.crash("edge-2")
    await release.server.delete("edge-2")
    await until(told)
    await asyncio.sleep(1)  # incarnations are in seconds
    await release.start("edge-2")
    await until(lambda: len(told()) > 1)
    assert told() == [
        ("Warning", "ZoneLost", "no node of the zone zone of edge-2 answers this pod"),
        ("Normal", "ZoneBack", "the zone zone of edge-2 answers again"),
    ]


async def test_deletion_confirms_a_suspicion(release):
    nodes = [await release.start(name) for name in HOSTS]
    await joined(*nodes)
    await release.running.crash("edge-2")
    await until(lambda: status(nodes[0], "edge-2") is Status.SUSPECT)
    await asyncio.sleep(0.5)
    assert status(nodes[0], "edge-2") is Status.SUSPECT
    await release.server.delete("edge-2")
    await until(lambda: status(nodes[0], "edge-2") is Status.UNREACHABLE)


async def test_deletion_does_not_affect_a_node_that_answers(release):
    first, second = await release.start("edge-0"), await release.start("edge-1")
    await joined(first, second)
    await until(lambda: endpoints(first) == 2)
    await release.server.delete("edge-1")
    await until(lambda: endpoints(first) == 1)
    await asyncio.sleep(0.5)
    assert status(first, "edge-1") is status(second, "edge-0") is Status.ALIVE
    assert "suspect" not in [event.kind for event in first._history]


async def test_service_without_this_pod_confirms_no_suspicion(release):
    first, second = await release.start("edge-0"), await release.start("edge-1")
    await joined(first, second)
    await until(lambda: endpoints(first) == 2)
    await release.server.delete("edge-0")
    await until(lambda: endpoints(first) == 1)
    await release.running.crash("edge-1")
    await release.server.delete("edge-1")
    await until(lambda: status(first, "edge-1") is Status.SUSPECT)
    await asyncio.sleep(0.3)
    assert status(first, "edge-1") is Status.SUSPECT


async def test_cluster_forms_again_after_all_pods_were_deleted(release):
    before = [await release.start(name) for name in HOSTS]
    await joined(*before)
    await asyncio.gather(*(release.running.crash(name) for name in HOSTS))
    for name in HOSTS:
        await release.server.delete(name)
    await asyncio.sleep(1)  # incarnations are in seconds
    after = [await release.start(name) for name in reversed(HOSTS)]
    await joined(*after)
    assert sorted(node.name for node in after[0].gossip.view().nodes) == sorted(HOSTS)


async def test_two_releases_with_one_key_are_separate_clusters(release, tmp_path):
    keys = tmp_path / "keys"
    keys.write_bytes(base64.b64encode(bytes(range(32))))
    ours = await release.start("edge-0", node__cluster="live/edge", gossip__keys_file=str(keys))
    other = await release.start("edge-1", node__cluster="live/edge-2", gossip__keys_file=str(keys))
    await until(lambda: ours.gossip.counters.dropped[Drop.AUTHENTICATION] > 0)
    await until(lambda: other.gossip.counters.dropped[Drop.AUTHENTICATION] > 0)
    assert status(ours, "edge-1") is status(other, "edge-0") is None


@pytest.fixture
def silent_seeds():
    """Two addresses that answer nothing, like the pods of another release behind a firewall."""
    with socket.socket(type=socket.SOCK_DGRAM) as one, socket.socket(type=socket.SOCK_DGRAM) as other:
        for seed in (one, other):
            seed.bind(("127.0.0.1", 0))
        yield ",".join(f"127.0.0.1:{seed.getsockname()[1]}" for seed in (one, other))


@pytest.fixture
def paid(tmp_path):
    return {"signing__keys_file": str(Signer(tmp_path).file), "signing__required_prefixes": "/live/"}


async def test_a_release_without_tokens_begins_while_other_releases_are_silent(release, silent_seeds):
    node = await release.start("edge-0", silent_seeds, kubernetes__orders_config_map=CONFIG_MAP)
    await until(lambda: not node._joining.problem)


async def test_a_release_with_tokens_does_not_wait_for_the_name_of_its_own_service(release, paid):
    own = f"{SERVICE}.{NAMESPACE}..:7700"  # fails without a question to a name server
    node = await release.start("edge-0", own, kubernetes__orders_config_map=CONFIG_MAP, **paid)
    await until(lambda: not node._joining.problem)


async def test_a_release_with_tokens_waits_for_others_however_many_pods_it_has(release, silent_seeds, paid):
    starts = (
        release.start(name, silent_seeds, kubernetes__orders_config_map=CONFIG_MAP, **paid) for name in HOSTS
    )
    nodes = await asyncio.gather(*starts)
    await joined(*nodes)
    await asyncio.sleep(PATIENCE_S + 1)
    assert all(node._joining.problem.startswith("it has not reached its seeds (127.0.0.1:") for node in nodes)
