"""A live stream through real processes: an origin and three nodes."""

from urllib.parse import urljoin

import m3u8
import pytest

from http_client import fetch
from wait import until

NAMES = ("pune", "delhi", "chennai")


@pytest.mark.nightly
async def test_stream_plays_on_without_a_node_and_cached_segments_without_the_origin(cluster, http):
    origin = await cluster.start_origin()
    # A busy machine must not look like an overloaded node.
    await cluster.start_nodes(*NAMES, node_zone="west", admission_enabled=False, monsoon_enabled=False)
    pune, played = cluster.nodes["pune"], []

    async def get(url):
        async with http.get(url, raise_for_status=True) as response:
            return await response.read()

    async def play_new_segment():
        route = f"{pune.public}/v1/route"
        main = f"{route}/live/main.m3u8"
        variant = urljoin(main, m3u8.loads((await get(main)).decode()).playlists[0].uri)
        newest = urljoin(variant, m3u8.loads((await get(variant)).decode()).segments[-1].uri)
        path = newest[newest.index("/live/") :]
        if path in played:
            return None
        played.append(path)
        body = await get(cluster.origin_url + path)
        assert await get(newest) == body
        for base in (route, *(node.public for node in cluster.nodes.values() if node.running)):
            assert await get(base + path) == body
        return body

    async def delhi_is_missed():
        return (await cluster.statuses("pune"))["delhi"] == "unreachable"

    await until(play_new_segment)
    cluster.nodes["delhi"].kill()
    await until(delhi_is_missed)
    body = await until(play_new_segment, every_s=0.2)

    origin.kill()
    cached = await fetch(http, pune.public + played[-1])
    assert (cached.body, cached.cache.partition(";")[0]) == (body, "hit")
    unplayed = played[0].replace("/v240/", "/v720/")
    assert (await fetch(http, pune.public + unplayed)).status in {502, 504}
    assert await cluster.metric("pune", "edge_cache_fill_errors_total") > 0
    assert (await fetch(http, f"{pune.admin}/healthz")).status == 200
    assert "Traceback" not in pune.output
