import asyncio
import random
import signal
import struct
import time

import pytest
from aiohttp import ClientPayloadError, web

from cache.fake_origin import ENDED_PLAYLIST, PLAYLIST, SEGMENT
from cache.tap import Tap
from edge.cache.purge import Purge
from needs import needs
from nginx.site import (
    caches_of,
    fills_of,
    nodes_for_viewers,
    not_stored,
    only_file,
    reported,
    seconds_touched,
    total,
)
from wait import PATIENCE_S, until

LARGE = random.Random(7).randbytes(600_000)

pytestmark = [pytest.mark.integration, needs("nginx")]


async def test_hits_do_not_reach_the_node(site, running, origin):
    node = await site.start_node(running)
    first = await site.get(SEGMENT)
    assert (first.status, first.body) == (200, b"media")
    assert first.cache.startswith("fwd=uri-miss")
    forwarded = (await reported(node)).cache.counters.requests
    for _ in range(20):
        again = await site.get(SEGMENT + "?CMCD=br%3D800&_HLS_pathway=x&edge-shard=3")
        assert (again.body, again.cache) == (b"media", "hit")
    assert (await reported(node)).cache.counters.requests == forwarded
    assert origin.counts[SEGMENT] == 1


async def test_nginx_reads_a_playlist_that_another_worker_has_just_replaced(site, running):
    """nginx reads only as much as the headers had in the last version that it knows of."""
    node = await site.start_node(running)
    assert (await site.get(PLAYLIST)).cache.startswith("fwd=uri-miss")
    file = await only_file(site.folder)
    first = file.read_bytes()
    file.unlink()
    node.backend.end_leases()
    await site.get(PLAYLIST)  # from the node's cache, which sends a shorter Cache-Status
    await until(file.exists)
    expires = struct.pack("=q", int(time.time()) + 60)
    file.write_bytes(first[:8] + expires + first[16:])
    forwarded = (await reported(node)).cache.counters.requests
    assert (await site.get(PLAYLIST)).cache == "hit"
    assert (await reported(node)).cache.counters.requests == forwarded


async def test_internal_headers_are_not_sent_to_viewers(site, running):
    await site.start_node(running)
    for is_miss in (True, False):
        answer = await site.get(SEGMENT)
        assert ("Age" in answer.headers) is is_miss
        assert answer.headers["Cache-Control"] == "max-age=3600"
        assert answer.headers["Access-Control-Allow-Origin"] == "*"
        internal = ("Surrogate-Key", "X-Accel-Expires", "Edge-Fill", "Edge-Control", "Edge-Detail")
        assert not [name for name in internal if name in answer.headers]


async def test_ranges_and_head_use_one_fill(site, running, origin):
    await site.start_node(running)
    part = await site.get(SEGMENT, Range="bytes=1-2")
    assert (part.status, part.body, part.headers["Content-Range"]) == (206, b"ed", "bytes 1-2/5")
    part = await site.get(SEGMENT, Range="bytes=3-")
    assert (part.status, part.body, part.cache) == (206, b"ia", "hit")
    head = await site.get(SEGMENT, "HEAD")
    assert (head.status, head.headers["Content-Length"], head.body) == (200, "5", b"")
    assert origin.counts[SEGMENT] == 1


async def test_nginx_answers_preflight_requests(site):
    answer = await site.get(SEGMENT, "OPTIONS", Origin="https://player.example")
    assert answer.status == 204
    assert "CMCD-Object" in answer.headers["Access-Control-Allow-Headers"]


async def test_playlist_is_stored_for_a_second_and_multivariant_playlist_not_at_all(
    site, running, origin, speed_limit
):
    multivariant = b"#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=1\nv240/playlist.m3u8\n"
    origin.serve("/live/main.m3u8", multivariant, {"Cache-Control": "max-age=60"})
    node = await site.start_node(running)
    for _ in range(3):
        assert (await site.get("/live/main.m3u8")).body == multivariant
    assert not_stored(await reported(node)).keys() == {"multivariant"}
    since = time.time()
    misses = [(await site.get(PLAYLIST)).cache != "hit" for _ in range(10)]
    assert sum(misses) <= seconds_touched(since)
    first, began = (await reported(node)).cache.counters.requests, time.monotonic()
    async with asyncio.timeout(PATIENCE_S):
        while node.cache.counters.requests == first:
            await site.get(PLAYLIST)
            await asyncio.sleep(0.02)
    speed_limit(time.monotonic() - began, 3)


@pytest.mark.parametrize(
    "path",
    ["/live%2Fv240/7.m4s", "/live//v240/7.m4s", f"{PLAYLIST}?a&CMCD=&b&CMCD=&c"],
    ids=["escaped slash", "empty segment", "scattered query"],
)
async def test_response_is_not_stored_under_the_key_of_another_object(site, running, origin, path):
    origin.serve("/live%2Fv240/7.m4s", b"another", {"Cache-Control": "max-age=60"})
    origin.serve("/live//v240/7.m4s", b"another", {"Cache-Control": "max-age=60"})
    node = await site.start_node(running)
    await site.get(path)
    assert total(await reported(node), "nginx_answers_stored") == 0
    assert not_stored(await reported(node)) == {"key": 1}


async def test_objects_that_differ_by_query_are_stored_apart(site, running, origin):
    def body_of(target):
        return ENDED_PLAYLIST + f"# {target}\n".encode()

    async def echo(request):
        return web.Response(body=body_of(request.raw_path), headers={"Cache-Control": "max-age=60"})

    origin.otherwise = echo
    node = await site.start_node(running)
    targets = (
        "/s.ts?n=1",
        "/s.ts?n=2",
        "/s.ts",
        "/p.m3u8?start=1&end=2",
        "/s.ts?n=1&x=%20/y?z",
        "/s.ts?of=x//y",
    )
    for cached in (False, True):
        for target in targets:
            player_query = f"{'&' if '?' in target else '?'}CMCD=sid%3D%22a%22"
            answer = await site.get(target + player_query)
            assert (answer.body, answer.cache == "hit") == (body_of(target), cached)
    assert (await site.get("//s.ts")).body == body_of("//s.ts")
    assert all(node.backend.holds(target) for target in targets)
    assert not node.backend.holds("/s.ts?n=3")


async def test_cdn_cache_control_applies_to_nginx_only(site, running, origin):
    control = {"Cache-Control": "no-store", "CDN-Cache-Control": "max-age=60"}
    origin.serve("/targeted.mp4", b"media", control)
    await site.start_node(running)
    await site.get("/targeted.mp4")
    answer = await site.get("/targeted.mp4")
    assert (answer.cache, answer.headers["Cache-Control"]) == ("hit", "no-store")


async def test_error_is_not_stored(site, running, origin):
    origin.serve("/broken.m4s", b"", status=500)
    await site.start_node(running)
    answer = await site.get("/broken.m4s")
    assert (answer.status, answer.headers["Cache-Control"]) == (502, "no-store")
    origin.serve("/broken.m4s", b"whole", {"Cache-Control": "max-age=60"})
    async with asyncio.timeout(PATIENCE_S):
        while (await site.get("/broken.m4s")).body != b"whole":
            pass


async def test_routing_works_through_nginx(site, running):
    await site.start_node(running)
    await until(lambda: running.nodes["pune"].gossip.view().alive)
    answer = await site.get(f"/v1/route?path={SEGMENT}")
    assert (answer.status, answer.headers["Location"]) == (302, site.url + SEGMENT)
    playlist = await site.get(f"/v1/route{PLAYLIST}")
    assert playlist.body.startswith(b"#EXTM3U")
    assert "Edge-Fill" not in playlist.headers


async def test_node_gets_no_viewers_while_nginx_is_down(site, running):
    node = await site.start_node(running)
    other = await running.start("delhi")
    await until(lambda: not node._not_ready() and nodes_for_viewers(other) == 2)
    await site.stop_nginx(signal.SIGQUIT)
    await until(lambda: node._not_ready() == "nginx does not answer")
    await until(lambda: nodes_for_viewers(other) == 1)
    await site.start_nginx()
    await until(lambda: not node._not_ready() and nodes_for_viewers(other) == 2)


async def test_nginx_serves_hits_while_the_node_is_down(site, origin):
    origin.serve("/short.m4s", b"short", {"Cache-Control": "max-age=1"})
    async with site.node_process():
        for path in (SEGMENT, "/short.m4s"):
            assert (await site.get(path)).status == 200
    for _ in range(3):
        hit = await site.get(SEGMENT)
        assert (hit.body, hit.cache) == (b"media", "hit")
    async with asyncio.timeout(PATIENCE_S):
        while (await site.get("/short.m4s")).cache != "hit; detail=stale":
            pass
    assert (await site.get("/short.m4s")).body == b"short"
    lost = await site.get("/other.m4s")
    assert (lost.status, lost.headers["Retry-After"]) == (503, "1")
    assert lost.headers["Access-Control-Allow-Origin"] == "*"
    async with site.node_process():
        assert (await site.get(SEGMENT)).cache == "hit"
    assert origin.counts[SEGMENT] == 1


@pytest.mark.nightly
async def test_nginx_serves_stale_objects_that_the_node_does_not_have(site, running, origin):
    controls = {"/a.html": "max-age=1", "/b.html": "max-age=1, must-revalidate", "/c.html": "max-age=1"}
    node = await site.start_node(running)
    for path, control in controls.items():
        origin.serve(path, b"here", {"Cache-Control": control})
        assert (await site.get(path)).status == 200
    node.cache.purge(Purge("prefix", "/"))
    origin.serve("/c.html", b"gone", status=404)
    await asyncio.sleep(2.1)
    for _ in range(2):
        assert (await site.get("/c.html")).body == b"gone"
    await origin.stop()
    for _ in range(3):
        assert (await site.get("/a.html")).cache == "hit; detail=stale"
        assert (await site.get("/b.html")).status == 502


@pytest.mark.parametrize("size", [len(LARGE), None])
async def test_body_is_streamed_and_stored_only_if_complete(site, running, origin, http, size):
    node = await site.start_node(running)
    half = len(LARGE) // 2
    for ends in (False, True):
        node.cache.purge(Purge("url", SEGMENT))  # forgets the failure
        tap = Tap(size, {"Cache-Control": "max-age=3600"})
        origin.on(SEGMENT, tap)
        tap.let(LARGE[:half])  # nginx sends the headers with the first part of the body
        async with asyncio.timeout(PATIENCE_S), http.get(site.url + SEGMENT) as found:
            assert await found.content.readexactly(100_000) == LARGE[:100_000]  # nginx has buffered the rest
            if ends:
                tap.let(LARGE[half:])
                tap.end()
                assert await found.read() == LARGE[100_000:]
            else:
                tap.cut()
                with pytest.raises(ClientPayloadError):
                    await found.read()
        await until(lambda: not fills_of(caches_of(node)))
    again = await site.get(SEGMENT)
    assert (again.body, again.cache) == (LARGE, "hit")
    assert origin.counts[SEGMENT] == 2


async def test_playlists_are_stored_compressed(site, running, origin):
    """Otherwise nginx would compress them for each viewer."""
    playlist = b"#EXTM3U\n#EXT-X-TARGETDURATION:2\n" + b"#EXTINF:2,\n1.m4s\n" * 100
    origin.serve(PLAYLIST, playlist)
    await site.start_node(running)
    assert (await site.get(PLAYLIST, Accept_Encoding="identity")).body == playlist
    assert b"Content-Encoding: gzip" in (await only_file(site.folder)).read_bytes()
