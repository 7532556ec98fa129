"""All origins of a live stream are down."""

import asyncio

import pytest

from encoders.packager import SEGMENT_S
from http_client import fetch
from running_node import joined


@pytest.mark.nightly
async def test_old_segments_from_other_nodes_do_not_hide_the_outage(running, packagers, watch, http):
    """A viewer changes to another node, which gets the segments from the first one."""
    origin = packagers[0]
    settings = {"node__zone": "west", "cache__origin": origin.url}
    viewer = watch(first := await running.start("first", **settings), "hls")
    await asyncio.sleep(22 * SEGMENT_S)
    await joined(first, second := await running.start("second", **settings))
    folder = f"{second.member.public}/hls/low"
    await fetch(http, f"{folder}/index.m3u8")
    viewer.leave()
    await origin.stop()
    await asyncio.sleep(12.5)
    for back in range(2, 20):
        await fetch(http, f"{folder}/{viewer.end - back}.m4s")
    for _ in range(4):
        await fetch(http, f"{folder}/index.m3u8")
        await asyncio.sleep(1)
    assert second.cache.remedies.outages.has_any


@pytest.mark.parametrize("level", [0, 2])
@pytest.mark.parametrize(("stream", "playlist"), [("hls", "low/index.m3u8"), ("dash", "main.mpd")])
async def test_a_player_learns_of_the_failure_while_it_has_a_buffer(
    start_zones, packagers, http, stream, playlist, level
):
    """Then it can change to a backup of its own. Degraded service, which serves stale for long, changes nothing."""
    [node] = await start_zones(["west"], packagers[0].url)
    node.monsoon.order_override({"level": level})
    url = f"{node.member.public}/{stream}/{playlist}"
    assert (await fetch(http, url)).status == 200
    packagers[0].encoders[stream].status = 503
    await asyncio.sleep(0.75 * SEGMENT_S)
    assert (await fetch(http, url)).status == 200  # it may still be the newest version
    await asyncio.sleep(0.3 * SEGMENT_S)
    for _ in range(20):
        assert (await fetch(http, url)).status >= 500
        await asyncio.sleep(1)
