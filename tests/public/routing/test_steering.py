"""Content steering of running nodes."""

import asyncio
import random
import re

import m3u8
import orjson
import pytest
from prometheus_client.parser import text_string_to_metric_families

from cache.fake_origin import PLAYLIST, request
from edge.public.routing.shards import shard_number
from http_client import Viewer
from wait import until

MAIN = "/live/main.m3u8"
MPD = "/live/main.mpd"
MULTIVARIANT = b"#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=800000\nv240/playlist.m3u8\n"
LIVE_MPD = b'<MPD type="dynamic" minimumUpdatePeriod="PT2S"><Period id="1"/></MPD>'
ZONES = {"pune": "west", "goa": "west", "delhi": "north"}
ON = {"steering__enabled": "true"}


@pytest.fixture
async def origin(origin):
    origin.serve(MAIN, MULTIVARIANT, {"ETag": '"1"', "Cache-Control": "max-age=60"})
    origin.serve(MPD, LIVE_MPD)
    origin.serve(PLAYLIST, b"#EXTM3U\n#EXT-X-TARGETDURATION:2\n#EXTINF:2,\n7.m4s\n")
    return origin


@pytest.fixture
async def nodes(running):
    for name, zone in ZONES.items():
        await running.start(name, node__zone=zone, node__drain_s="5", **ON)
    found = running.nodes
    await until(lambda: all(available(one) == len(ZONES) and steers(one) for one in found.values()))
    return found


def steers(node):
    return all(node.serving.steering.shards.table.has_zone(zone) for zone in ZONES.values())


def available(node):
    return sum(one.load is not None and one.takes_viewers for one in node.gossip.view().nodes)


def viewer_of(node, http):
    return Viewer(http, node.member.public)


def priority(answer):
    return orjson.loads(answer.body)["PATHWAY-PRIORITY"]


@pytest.mark.parametrize(
    ("form", "content_type"), [("hls", "application/vnd.apple.steering-list"), ("dash", "application/json")]
)
async def test_manifest_lists_nodes_of_the_zone_first(nodes, http, form, content_type):
    answer = await viewer_of(nodes["delhi"], http).get(
        f"/v1/steering/{form}/west/3?_HLS_pathway=%22x%22&_HLS_throughput=1"
    )
    assert answer.status == 200
    manifest = orjson.loads(answer.body)
    assert manifest["VERSION"] == 1
    assert set(manifest["PATHWAY-PRIORITY"][:2]) == {"pune", "goa"}
    assert manifest["PATHWAY-PRIORITY"][2:] == ["delhi", "."]
    assert manifest["RELOAD-URI"] == f"{nodes['delhi'].member.public}/v1/steering/{form}/west/3"
    assert 8 <= manifest["TTL"] <= 12
    clones = {one["ID"]: (one["BASE-ID"], one["URI-REPLACEMENT"]) for one in manifest["PATHWAY-CLONES"]}
    ports = {name: nodes[name].member.public.rpartition(":")[2] for name in ZONES}
    hosts = {name: f"127.0.0.1:{ports[name]}" if form == "dash" else "127.0.0.1" for name in ZONES}
    assert clones == {name: (f"http-{ports[name]}", {"HOST": hosts[name]}) for name in ZONES}
    assert answer.headers["Content-Type"] == content_type
    assert answer.headers["Access-Control-Allow-Origin"] == "*"
    assert answer.headers["Edge-Steering"].startswith("west/3; zone west: ")


async def test_all_nodes_return_the_same_order(nodes, http):
    for number in range(16):
        path = f"/v1/steering/dash/west/{number}"
        given = [priority(await viewer_of(one, http).get(path)) for one in nodes.values()]
        assert given[0] == given[1] == given[2]


@pytest.mark.parametrize(
    ("path", "status"),
    [
        ("hls/nowhere/1", 503),  # dash.js would end steering on a 404
        ("dash/west/16", 503),
        ("hls/west/x", 404),
        ("hls/west", 404),
        ("smooth/west/1", 404),
        ("hls/west/1/2", 404),
    ],
)
async def test_unknown_manifest_is_refused(nodes, http, path, status):
    assert (await viewer_of(nodes["pune"], http).get(f"/v1/steering/{path}")).status == status


async def test_multivariant_playlist_lists_pathways_and_steering_server(nodes, http):
    viewer = viewer_of(nodes["pune"], http)
    answer = await viewer.get(MAIN + "?CMCD=sid%3D%22one%22")
    again = await viewer.get(MAIN, CMCD_Session='sid="one"')
    playlist = m3u8.loads(answer.body.decode())
    server = playlist.content_steering.uri
    assert server
    assert server.startswith("/v1/steering/hls/west/")
    manifest = await viewer.get(server)
    assert len({one.headers["Edge-Steering"] for one in (answer, again, manifest)}) == 1
    assert answer.body == again.body
    ids = [one.stream_info.pathway_id or "." for one in playlist.playlists]
    bases = {one["BASE-ID"] for one in orjson.loads(manifest.body)["PATHWAY-CLONES"]}
    assert [one for one in ids if one not in bases] == priority(manifest)
    assert bases < set(ids)
    assert playlist.content_steering.pathway_id == ids[0]
    variant = playlist.playlists[0].uri
    assert variant == nodes[ids[0]].member.public + PLAYLIST
    assert answer.headers["Cache-Control"] == "no-store"
    assert "ETag" not in answer.headers
    assert b"STEERING" not in (await viewer.get(PLAYLIST)).body


async def test_routed_playlist_is_not_steered(nodes, http):
    """Its URIs lead to the router, which moves viewers by itself."""
    body = (await viewer_of(nodes["pune"], http).get(f"/v1/route{MAIN}")).body
    assert re.sub(rb"\.\./edge-node=\w+/live/", b"", body) == MULTIVARIANT


async def test_playlists_of_services_lead_to_paths_inside_the_cluster(running, http, tmp_path):
    """Other nodes know the service by its name, because viewers reach them at another host."""
    file = tmp_path / "services.toml"
    file.write_text(
        '[[services]]\nname = "live"\nhosts = ["live.example.com"]\n'
        '[[services]]\nname = "plain"\nhosts = ["plain.example.com"]\nsteering = false\n'
    )
    node = await running.start("pune", cache__services_file=str(file), **ON)
    await until(lambda: available(node) == 1)
    viewer = viewer_of(node, http)
    playlist = (await viewer.get(MAIN, Host="live.example.com")).body.decode()
    assert f"\n{node.member.public}/@live{PLAYLIST}\n" in playlist
    mpd = (await viewer.get(MPD, Host="live.example.com")).body.decode()
    assert f"{node.member.public}/@live/live/</BaseURL>" in mpd
    assert "<Location>/@live/live/main.mpd?edge-shard=" in mpd
    assert (await viewer.get(MAIN, Host="plain.example.com")).body == MULTIVARIANT


async def test_mpd_lists_nodes_and_keeps_the_shard(nodes, http):
    viewer = viewer_of(nodes["pune"], http)
    text = (await viewer.get(MPD)).body.decode()
    for name in ZONES:
        assert f' serviceLocation="{name}">{nodes[name].member.public}/live/</BaseURL>' in text
        assert f"<Location>{nodes[name].member.public}/live/main.mpd?" in text
    again = text.partition("<Location>")[2].partition("<")[0]
    server = text.partition("<ContentSteering")[2].partition(">")[2].partition("<")[0]
    first = text.partition('defaultServiceLocation="')[2].partition('"')[0]
    assert server == f"{nodes[first].member.public}/v1/steering/dash/west/{again.rpartition('=')[2]}"
    assert (await viewer.get(again)).body.decode() == text


async def test_draining_node_is_removed_and_refers_players_to_another(running, nodes, http):
    path = "/v1/steering/hls/west/3"
    leaves = priority(await viewer_of(nodes["delhi"], http).get(path))[0]
    stays = {"pune": "goa", "goa": "pune"}[leaves]
    stopping = asyncio.create_task(running.stop(leaves))
    for asked in (leaves, "delhi"):

        async def left_out(asked=asked):
            answer = await viewer_of(nodes[asked], http).get(path)
            return answer if leaves not in priority(answer) else None

        async with asyncio.timeout(4):
            while not (answer := await left_out()):
                await asyncio.sleep(0.01)
        assert priority(answer) == [stays, "delhi", "."]
        reason = answer.headers["Edge-Steering"]
        assert asked == leaves or reason.endswith(f"; {leaves} is draining or unhealthy")
        next_node = stays if asked == leaves else "delhi"
        assert orjson.loads(answer.body)["RELOAD-URI"] == nodes[next_node].member.public + path
    await stopping


async def test_failed_node_is_removed(running, nodes, http):
    path = "/v1/steering/hls/west/3"
    dies = priority(await viewer_of(nodes["delhi"], http).get(path))[0]
    await running.crash(dies)
    async with asyncio.timeout(8):
        while dies in priority(answer := await viewer_of(nodes["delhi"], http).get(path)):
            await asyncio.sleep(0.02)
    assert answer.headers["Edge-Steering"].rpartition(f"; {dies} is ")[2] in ("suspect", "unreachable")


async def test_disabled_steering_responds_with_gone(running, http):
    viewer = viewer_of(await running.start("pune", steering__enabled="false"), http)
    assert (await viewer.get("/v1/steering/hls/pune/1")).status == 410
    assert (await viewer.get(MAIN)).body == MULTIVARIANT


async def test_steering_metrics(nodes, http):
    viewer = viewer_of(nodes["pune"], http)
    for path in ("/v1/steering/hls/west/3", "/v1/steering/hls/west/99", MAIN, MPD):
        await viewer.get(path)
    async with http.get(f"{nodes['pune'].member.admin}/metrics") as answer:
        families = text_string_to_metric_families(await answer.text())
    found = {
        (one.name, *one.labels.values()): one.value
        for family in families
        for one in family.samples
        if "steering" in one.name and "_created" not in one.name
    }
    assert found["edge_steering_manifests_total", "hls"] == 1
    assert found["edge_steering_refused_total", "unknown"] == 1
    assert found["edge_steering_playlists_total", "hls"] == 1
    assert found["edge_steering_playlists_total", "dash"] == 1
    assert found["edge_steering_shards",] >= 1


def test_viewer_without_session_gets_a_random_shard():
    rng = random.Random(1)
    assert {shard_number(request(MAIN), 16, rng) for _ in range(300)} == set(range(16))
    assert shard_number(request(MAIN, "edge-shard=7"), 16, rng) == 7
    assert shard_number(request(MAIN, "edge-shard=77"), 16, rng) < 16
