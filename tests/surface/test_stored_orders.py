"""Today's node opens the `state.db` and the ConfigMap of a release, and obeys their orders. See `store.py`."""

import asyncio
import json
import re
import shutil
import time

import pytest
from aiohttp import web

from edge.demo.reserved_ports import reserve_port
from http_client import Viewer
from kubernetes_api.fake_apiserver import FakeApiServer, pod
from surface.orders import KUBERNETES, LISTS, orders_in
from surface.origin import PLAYLISTS
from surface.processes import NOWHERE
from surface.releases import STORED, read_stored, with_stored
from surface.sessions import SETTINGS
from virtual_time import CLOCK
from wait import until

HOUR = {"Cache-Control": "max-age=3600"}
IN_CONFIG_MAP = ("event:", "origins/", "cdns/", "monsoon/")
PURGED = ("by-url", "soft", "by-prefix/1", "tagged", "batch-1", "batch-2", "by-second-node")
WITH_PURGE_EVENT = ("0.3.0", "0.4.0")  # their files have a purge that is only a durable event

pytestmark = pytest.mark.parametrize("release", with_stored("state.db"))


@pytest.fixture(autouse=True)
async def _at_the_time_of_the_orders(release):
    CLOCK._epoch += round(read_stored(release, "orders.json")["time"] - time.time())


@pytest.fixture
def listed(release):
    return read_stored(release, "orders.json")["listed"]


@pytest.fixture
def with_state(release, running, tmp_path):
    """Starts a node with a copy of the file."""
    shutil.copy(STORED / release / "state.db", tmp_path)

    async def start():
        seed = f"127.0.0.1:{reserve_port()}"  # without one it would ask the peers in the file
        return await running.start("first", node__state_path=str(tmp_path), gossip__seeds=seed, **SETTINGS)

    return start


@pytest.fixture
async def api_server(release, monkeypatch, tmp_path):
    server = FakeApiServer()
    await server.start()
    server.config_map = read_stored(release, "configmap.json")
    monkeypatch.setenv("KUBECONFIG", str(server.kubeconfig(tmp_path)))
    monkeypatch.delenv("KUBERNETES_SERVICE_HOST", raising=False)
    yield server
    await server.stop()


async def test_every_order_in_the_state_file_is_restored(with_state, listed, http):
    node = await with_state()
    assert await _orders_at(http, node) == listed
    assert (node.store.problem, node.store.errors) == ("", 0)


async def test_override_origin_and_cdn_in_the_state_file_are_obeyed(with_state, http, origin):
    await _assert_obeyed(http, await with_state(), origin)


async def test_revoked_viewers_in_the_state_file_are_refused(release, with_state, http, origin):
    origin.serve("/paid/v240/7.m4s", b"media", HOUR)
    viewer, sessions = Viewer(http, (await with_state()).member.public), read_stored(release, "sessions.json")
    expected = {"unpaid": 403, "shared": 403, "paid-late": 200, "signed HS256": 200}
    assert {name: (await viewer.get(sessions[name][-1])).status for name in expected} == expected
    for name in ("unpaid", "shared"):
        other_ids = re.sub(r"(?<=edge-token=)\w+\.\w+", f"{16 * '0'}.", sessions[name][-1])
        assert (await viewer.get(other_ids)).status == 403, name


async def test_purges_in_the_state_file_reach_a_node_that_has_missed_them(
    release, with_state, running, http, origin, tmp_path
):
    purged = (*PURGED, "by-old-node") if release in WITH_PURGE_EVENT else PURGED

    async def numbered(request):
        tag = {"Surrogate-Key": "final"} if "tagged" in request.path else {}
        return web.Response(text=str(origin.counts[request.path]), headers=HOUR | tag)

    async def bodies(node):
        viewer = Viewer(http, node.member.public)
        return {name: (await viewer.get(f"/vod/{name}.mp4")).body for name in (*purged, "kept")}

    origin.otherwise = numbered
    settings = SETTINGS | {"cache__disk_path": str(tmp_path / "disk"), "cache__peer_fill": "false"}
    assert set((await bodies(await running.start("away", **settings))).values()) == {b"1"}
    await asyncio.sleep(1)  # for the disk
    await running.stop("away")
    await with_state()
    returned = await running.start("away", **settings)
    await bodies(returned)  # after a soft purge, the first viewer may get the stale object
    await asyncio.sleep(1)
    assert await bodies(returned) == dict.fromkeys(purged, b"2") | {"kept": b"1"}


async def test_orders_in_the_config_map_are_restored_and_obeyed(api_server, running, listed, http, origin):
    await api_server.put("pods", pod("127.0.0.1"), port=(port := reserve_port()))
    node = await running.start("first", gossip__bind=f"127.0.0.1:{port}", **KUBERNETES, **SETTINGS)
    await until(node.gossip.durables)
    events = [one for one in listed["events"] if one[1].startswith(IN_CONFIG_MAP)]
    assert await _orders_at(http, node) == listed | {"events": events, "revocations": [], "prewarm": []}
    await _assert_obeyed(http, node, origin)
    assert not node._kubernetes.order_errors


async def _admin(http, node, route):
    return json.loads((await Viewer(http, node.member.admin).get(f"/v1/{route}")).body)


async def _orders_at(http, node):
    await asyncio.sleep(2)  # some parts look at the events once a second
    return orders_in({route: await _admin(http, node, route) for route in LISTS})


async def _assert_obeyed(http, node, origin):
    viewer = Viewer(http, node.member.public)
    origin.serve("/free/main.m3u8", PLAYLISTS["main.m3u8"], HOUR)
    origin.serve("/free/failing.mp4", status=503)
    await asyncio.sleep(2)
    assert (await _admin(http, node, "monsoon"))["level"] == 1
    routed = await viewer.get("/v1/route?path=/free/main.m3u8")
    assert routed.headers["Location"].startswith(f"{NOWHERE}/partner/free/main.m3u8")
    await viewer.get("/free/failing.mp4")
    asked = {one["url"]: one["requests"] for one in (await _admin(http, node, "origins"))["origins"]}
    assert asked[NOWHERE] > 0
