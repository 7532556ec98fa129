"""The node counts load and popularity from nginx's access log, and tells nginx its degradation level."""

import asyncio
import math
import time

import pytest

from cache.fake_origin import PLAYLIST, SEGMENT
from edge.nginx import access_log
from edge.nginx.cache_files import VolumeUsage
from edge.state.smoothing import RATE_TAU_S
from edge.wire.peer_auth import HEADER
from http_client import metric_lines
from needs import needs
from nginx.conftest import MEDIA
from nginx.site import Site, backend, caches_of, flags_seen, not_stored, reported, viewers_of
from wait import PATIENCE_S, until

pytestmark = [pytest.mark.integration, needs("nginx")]


async def test_hits_and_misses_are_counted_once(site, running):
    node = await site.start_node(running)
    since = time.monotonic()
    for viewer in "abc":
        for _ in range(10):
            await site.get(f"{SEGMENT}?CMCD=sid%3D%22{viewer}%22")
        await site.get(PLAYLIST, CMCD_Session=f'sid="{viewer}"')
    await site.get(SEGMENT, User_Agent="VLC")
    traffic = node.traffic
    await until(lambda: traffic.requests_total == 34)
    now = time.monotonic()
    assert viewers_of(node) == {"a", "b", "c", "127.0.0.1 VLC"}
    assert [segment.path for segment in traffic.top(now)] == [SEGMENT]
    decay = math.exp((since - now) / RATE_TAU_S)
    assert 31 * decay <= traffic._segments._sums[SEGMENT].rate(now) * RATE_TAU_S <= 31
    assert traffic.bytes_total == 31 * len(b"media") + 3 * len((await site.get(PLAYLIST)).body)


async def test_load_is_in_gossip_and_metrics(site, running, http):
    node = await site.start_node(running)
    for viewer in range(5):
        await site.get(f"{SEGMENT}?CMCD=sid%3D%22{viewer}%22")

    def streams():
        own = node.gossip.view().node("pune")
        return own.load.value.streams if own and own.load else 0

    await until(lambda: streams() == 5 == node.traffic.requests_total)
    assert {
        'edge_nginx_served_total{reason="HIT"} 4.0',
        'edge_nginx_served_total{reason="MISS"} 1.0',
        "edge_nginx_log_lines_total 5.0",
        "edge_nginx_log_junk_total 0.0",
        "edge_nginx_up 1.0",
        'edge_cache_tier_objects{tier="nginx"} 1.0',
    } <= await metric_lines(http, node)


async def test_access_log_is_truncated(site, running, monkeypatch):
    monkeypatch.setattr(access_log, "TRUNCATE_BYTES", 1)
    node = await site.start_node(running)
    path = site.folder / "access.log"
    for _ in range(5):
        before = node.traffic.requests_total
        for _ in range(40):
            await site.get(SEGMENT)
        await until(lambda total=before + 40: node.traffic.requests_total == total)
        await until(lambda: path.stat().st_size == 0)
    assert backend(node).totals.totals["nginx_log_junk"] == 0


async def test_requests_from_before_the_start_are_not_counted(site, running, monkeypatch):
    node = await site.start_node(running)
    await site.get(SEGMENT)
    await running.crash("pune")
    for _ in range(10):
        assert (await site.get(SEGMENT)).cache == "hit"
    await until(lambda: (site.folder / "access.log").read_text().count('"HIT"') == 10)
    node = await site.start_node(running)
    await site.get(SEGMENT)
    await until(lambda: node.traffic.requests_total == 1)
    assert backend(node).totals.totals["nginx_log_earlier_bytes"] > 500
    assert backend(node).totals.totals["nginx_log_skipped_bytes"] == 0  # or EdgeNginxLogLost would be pending
    monkeypatch.setattr("edge.nginx.access_log.BACKLOG_MAX_BYTES", 10)
    await site.get(SEGMENT)
    await until(lambda: backend(node).totals.totals["nginx_log_skipped_bytes"] > 10)


def playlist(first):
    names = "".join(f"#EXTINF:2,\n{number}.m4s\n" for number in range(first, first + 3))
    return f"#EXTM3U\n#EXT-X-TARGETDURATION:2\n#EXT-X-MEDIA-SEQUENCE:{first}\n{names}".encode()


@pytest.mark.nightly
async def test_first_viewer_of_a_new_segment_gets_a_hit(site, running, origin, monkeypatch):
    monkeypatch.setattr("edge.nginx.prefetch.WAIT_S", PATIENCE_S)  # the playlist waits, however slow nginx is
    monkeypatch.setattr("edge.nginx.prefetch.HIGH_RATE", 0.0)
    for number in range(20):
        origin.serve(f"/live/v240/{number}.m4s", b"media", MEDIA)
    node = await site.start_node(running)
    origin.serve(PLAYLIST, playlist(1))
    await site.get(PLAYLIST)
    for _ in range(20):  # this process sees them in the access log only
        await site.get("/live/v240/3.m4s")
    await until(lambda: backend(node).totals.reasons["nginx_served"]["HIT"] == 19)
    for first, new in ((2, [4]), (4, [5, 6])):
        origin.serve(PLAYLIST, playlist(first))
        newest = f"{new[-1]}.m4s"
        async with asyncio.timeout(PATIENCE_S):
            while newest.encode() not in (await site.get(PLAYLIST)).body:
                await asyncio.sleep(0.05)
        for path in (f"/live/v240/{number}.m4s" for number in new):
            assert ((await site.get(path)).cache, origin.counts[path]) == ("hit", 1)
    figures = (await reported(node)).backend.figures().totals
    assert (figures["nginx_warmed"], figures["nginx_warm_errors"]) == (3, 0)
    assert node.traffic.viewer_count(time.monotonic()) == 1  # the prefetches are not counted


@pytest.mark.parametrize(
    ("query", "requests"),
    [("", 1), ("?session=7", 60), ("?_HLS_msn=4&_HLS_part=0", 6)],
    ids=["one viewer", "a session among many", "one viewer of parts"],
)
async def test_nothing_is_prefetched_for_one_viewer(site, running, origin, query, requests):
    for name in ("3", "4", "5.0", "5.1"):
        origin.serve(f"/live/v240/{name}.m4s", b"media", MEDIA)
    node = await site.start_node(running)
    for _ in range(requests):
        await site.get("/live/v240/3.m4s")
    await until(lambda: backend(node).totals.reasons["nginx_served"]["HIT"] == requests - 1)
    await until(lambda: any(cache.live.is_watched("/live/v240/3.m4s") for cache in caches_of(node)))
    await asyncio.sleep(1)  # until the workers know of all requests
    parts = b'#EXT-X-PART:DURATION=0.3,URI="5.0.m4s"\n#EXT-X-PRELOAD-HINT:TYPE=PART,URI="5.1.m4s"\n'
    origin.serve(PLAYLIST + query, playlist(2) + (parts if "part" in query else b""))
    assert (await site.get(PLAYLIST + query)).status == 200
    await asyncio.sleep(0.3)
    assert [path for path in origin.counts if path.endswith(".m4s")] == ["/live/v240/3.m4s"]


async def force_level(node, level):
    node.monsoon.order_override({"scope": "node", "name": "pune", "level": level})
    await until(lambda: node.monsoon.level == level)


async def retry_times(site):
    """Of so many refusals that each time occurs."""
    return {int((await site.get("/vod/1.m4s")).headers["Retry-After"]) for _ in range(300)}


@pytest.mark.nightly
async def test_at_level_3_nginx_refuses_recorded_paths(origin, http, running, tmp_path):
    origin.serve("/vod/1.m4s", b"film", MEDIA)
    site = Site(tmp_path / "shared", origin.url, http, nginx__recorded="/vod/")
    await site.start_nginx()
    try:
        node = await site.start_node(running)
        assert (await site.get("/vod/1.m4s")).status == 200
        await force_level(node, 3)
        async with asyncio.timeout(PATIENCE_S):
            while (await site.get("/vod/1.m4s")).status != 503:
                await asyncio.sleep(0.05)
        assert (await site.get(SEGMENT)).status == 200
        await flags_seen()
        assert await retry_times(site) == set(range(5, 11))
        await force_level(node, 4)
        await until((site.folder / "flags/long-retry").exists)
        await flags_seen()
        assert await retry_times(site) == set(range(10, 21))
    finally:
        await site.stop_nginx()


async def test_bitrate_cap_is_sent_with_playlists_only(site, running):
    node = await site.start_node(running)
    await force_level(node, 1)
    assert "mb=800" in (await site.get(PLAYLIST)).headers["CMSD-Dynamic"]
    for _ in range(2):
        assert "CMSD-Dynamic" not in (await site.get(SEGMENT)).headers


async def test_nothing_is_stored_on_a_full_volume(site, running, origin, monkeypatch):
    monkeypatch.setattr("edge.nginx.workers.volume.volume_usage", lambda _: VolumeUsage(1 << 30, 1 << 30))
    node = await site.start_node(running)
    await until(lambda: backend(node).figures().gauges["nginx_disk_full"])
    for _ in range(2):
        assert (await site.get(SEGMENT)).body == b"media"
    assert not_stored(await reported(node)).keys() == {"full"}
    assert origin.counts[SEGMENT] == 1  # the other request was a hit in this process's cache


async def test_fill_of_another_node_goes_through_nginx_and_is_not_a_viewer(site, running, origin, http):
    owner = await site.start_node(running)
    other = await running.start("delhi", node__zone="pune", node__capacity="0")
    await until(lambda: len(other.gossip.view().alive) == len(owner.gossip.view().alive) == 2)
    async with http.get(other.member.public + SEGMENT) as answer:
        assert await answer.read() == b"media"
    assert (await reported(other)).cache.counters.peer_fills == 1
    assert (await reported(owner)).cache.counters.peer_requests == 1
    assert origin.counts[SEGMENT] == 1
    assert owner.traffic.requests_total == 0
    stranger = await site.get(SEGMENT, **{HEADER.replace("-", "_"): "x"})
    assert "Surrogate-Key" not in stranger.headers
