import asyncio
import time

import orjson
import pytest

from edge.decide.orders.table import REROUTES
from edge.decide.routing.reroutes import Phase, Reroute, Target
from needs import needs
from nginx.site import (
    MPD,
    backend,
    cached_files,
    nodes_for_viewers,
    not_stored,
    reported,
    seconds_touched,
    total,
)
from wait import until

pytestmark = [pytest.mark.integration, needs("nginx")]
PATH = "/v1/steering/hls/west/3"


@pytest.fixture
async def site(site):
    site.settings |= {"steering__enabled": "true", "node__zone": "west"}
    return site


def names(answer):
    found: list[str] = orjson.loads(answer.body)["PATHWAY-PRIORITY"]
    return found


async def manifest_count(node):
    assert node.serving.steering
    return sum(node.serving.steering.manifests.values())


async def test_manifest_is_stored_for_all_queries(site, running):
    node = await site.start_node(running)
    seen = []
    since = time.time()
    while time.time() < since + 2.5:
        for query in ("", "?_HLS_pathway=%22pune%22&_HLS_throughput=123", "?_DASH_pathway=pune"):
            answer = await site.get(PATH + query)
            assert names(answer) == ["pune", "."]
            assert answer.headers["Edge-Steering"].startswith("west/3; zone west: pune by hash")
            assert answer.headers["Cache-Control"] == "no-store"
            internal = ("X-Accel-Expires", "Edge-Fill", "Edge-Control")
            assert not [name for name in internal if name in answer.headers]
            seen.append(answer.cache)
        await asyncio.sleep(0.02)
    assert await manifest_count(node) <= seconds_touched(since)
    assert seen.count("hit") >= len(seen) - seconds_touched(since)
    assert total(await reported(node), "nginx_answers_stored") == 0
    assert node.traffic.requests_total == 0


async def test_stored_manifest_is_replaced_when_a_node_fails(site, running, speed_limit):
    node = await site.start_node(running)
    other = await running.start("goa", node__zone="west")
    await until(lambda: nodes_for_viewers(node) == nodes_for_viewers(other) == 2)
    for number in range(16):
        path = f"/v1/steering/hls/west/{number}"
        assert set(names(await site.get(path))) == {"pune", "goa", "."}
    await running.crash("goa")

    def is_known_as_failed():
        member = node.gossip.view().node("goa")
        return member is not None and not member.alive

    while not is_known_as_failed():
        await site.get(PATH)
        await asyncio.sleep(0.01)

    async def is_left_out():
        return "goa" not in names(await site.get(PATH))

    begun = time.monotonic()
    await until(is_left_out)
    speed_limit(time.monotonic() - begun, 0.5)
    assert backend(node).route_cache.purges >= 1


async def test_purge_removes_the_file_at_once(site, running, speed_limit):
    node = await site.start_node(running)
    steering = backend(node).route_cache
    for _ in range(5):
        await until(lambda: _stored(site))
        begun = time.monotonic()
        steering.purge()
        await until(lambda: not cached_files(site.folder))
        speed_limit(time.monotonic() - begun, 0.5)


async def _stored(site):
    await site.get(PATH)
    return bool(cached_files(site.folder))


async def test_nginx_stores_one_of_many_concurrent_responses(site, running):
    node = await site.start_node(running)
    since = time.time()
    answers = await asyncio.gather(*(site.get(PATH) for _ in range(50)))
    assert {tuple(names(answer)) for answer in answers} == {("pune", ".")}
    assert backend(node).route_cache.stored <= seconds_touched(since)


async def test_other_responses_are_not_stored(site, running):
    await site.start_node(running)
    for _ in range(2):
        answer = await site.get("/v1/steering/hls/nowhere/3")
        assert (answer.status, answer.cache) == (503, "")
    odd = await site.get(PATH + "?_HLS_msn=3")
    assert names(odd) == ["pune", "."]
    assert cached_files(site.folder) == []


async def test_steered_mpd_is_not_stored(site, running, origin):
    origin.serve("/live/main.mpd", MPD, {"Cache-Control": "max-age=60"})
    node = await site.start_node(running)
    since = time.time()
    shards = {(await site.get("/live/main.mpd")).body.partition(b"edge-shard=")[2][:2] for _ in range(20)}
    assert len(shards) > 3
    assert not_stored(await reported(node)).keys() == {"steered"}
    assert origin.counts["/live/main.mpd"] <= 1 + (time.time() - since)  # it lives for a second


async def test_during_a_reroute_each_provider_gets_its_own_manifest(site, running, tmp_path):
    (places := tmp_path / "places").write_text("10.1.0.0/16 west jio\n10.2.0.0/16 west airtel\n")
    site.settings |= {"routing__places_file": str(places), "routing__trusted_proxies": "127.0.0.1"}
    node = await site.start_node(running)
    await running.start("delhi")
    await until(lambda: nodes_for_viewers(node) == 2)

    async def first_pathways():
        answers = [await site.get(PATH, **{"X-Forwarded-For": f"10.{network}.0.1"}) for network in (1, 2)]
        return [names(answer)[0] for answer in answers]

    async def has_moved():
        return "delhi" in await first_pathways()

    assert await first_pathways() == ["pune", "pune"]
    reroute = Reroute(("west", "jio"), "west", 16, 0, 2**40, 80, Phase.MOVED, (Target("delhi", (3,), True),))
    node.events.create(REROUTES, reroute)
    await until(has_moved)
    for _ in range(15):
        assert await first_pathways() == ["delhi", "pune"]
        await asyncio.sleep(0.1)


async def test_viewer_behind_a_cdn_does_not_get_the_steered_playlist_of_another(site, running, origin):
    del site.settings["steering__enabled"]
    site.settings["public__advertise"] = "http://a.cdn.test"
    origin.serve("/live/all.m3u8", b"#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=800000\nlow.m3u8\n")
    node = await site.start_node(running)
    await running.start("goa", node__zone="west", public__advertise="http://b.cdn.test")
    await until(lambda: nodes_for_viewers(node) == 2 and node.serving.steering.shards.table.has_choice)
    path = "/v1/route/live/all.m3u8?edge-shard=1"
    for _ in range(3):
        assert b"STEERING" in (await site.get(path, Host="a.cdn.test")).body
        assert b"STEERING" not in (await site.get(path, Host="a.cdn.test", Via="1.1 cdn")).body
