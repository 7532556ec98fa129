"""All origins of a live stream are down."""

import asyncio

import pytest

from encoders.packager import SEGMENT_S
from http_client import fetch
from running_node import joined

pytestmark = pytest.mark.nightly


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
    await asyncio.sleep(12.5)  # without an outage, the playlist is served for 15 s after it has expired
    for back in range(2, 20):
        await fetch(http, f"{folder}/{viewer.end - back}.m4s")
    for _ in range(4):
        assert (await fetch(http, f"{folder}/index.m3u8")).status == 200
        await asyncio.sleep(2)
