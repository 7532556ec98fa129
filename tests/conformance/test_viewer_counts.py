"""Both backends count the players of one address and User-Agent, and their bytes, for their stream."""

import asyncio

import pytest

from wait import until

MAIN, PLAYLIST = "/radio/main.m3u8", "/radio/low/list.m3u8"
SEGMENTS = [f"/radio/low/{number}.aac" for number in range(5)]


@pytest.fixture
def settings(origin):
    origin.serve(MAIN, b"#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=8000\nlow/list.m3u8\n")
    listed = "".join(f"#EXTINF:6,\n{path}\n" for path in SEGMENTS)
    origin.serve(PLAYLIST, f"#EXTM3U\n#EXT-X-TARGETDURATION:6\n{listed}".encode())
    for path in SEGMENTS:
        origin.serve(path, bytes(6000), {"Cache-Control": "max-age=60"})
    return {}


async def test_whole_segments_show_players_and_parts_do_not(subject, http):
    node, usages = subject.node, []
    node.serving.census.on_usage = usages.append

    async def get(path, **headers):
        async with http.get(node.member.public + path, headers=headers) as response:
            return len(await response.read())

    received = await get(MAIN) + await get(PLAYLIST)
    await until(lambda: node.cache.streams.tracks.find(SEGMENTS[0], 0.0).track.is_variant)
    for path in SEGMENTS:
        await asyncio.sleep(0.6)
        received += await get(path) + await get(path) + await get(path, Range="bytes=0-")
        received += await get(path, Range="bytes=0-99") + await get(path, Range="bytes=100-")
        (await http.head(node.member.public + path)).release()
    await asyncio.sleep(1)
    received += await get(PLAYLIST)
    await until(lambda: sum(sum(usage.sent_bytes.values()) for usage in usages) == received)
    assert sum(usage.sent_bytes.get(MAIN, 0) for usage in usages) >= 4 * 6000 * len(SEGMENTS)
    await until(lambda: node.serving.census.cluster.by_stream == {MAIN: 3})
    assert node.serving.census.watching == 3
