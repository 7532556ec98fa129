"""A signed low-latency stream from MediaMTX, through three nodes with nginx; and one that starts on demand."""

import asyncio

import pytest

from conformance.zone import force_level, started_zone
from edge.config import TOKEN_FIELD
from edge.public.signing.container import claim_for_prefix
from live_demo.browser import play
from needs import CHROMIUM, needs
from players.browser import start_player
from players.control import control_beside
from players.mediamtx import PLAYLIST
from programs import output_of
from public.signing.signer import Signer

pytestmark = needs(CHROMIUM, "ffmpeg", "mediamtx", "nginx", "npm")

PLAYED_S = 10  # more than the playlist has when a player starts


@pytest.fixture(params=[0, 4], ids="level {}".format)
async def signed_urls(request, mediamtx, running, http, tmp_path):
    """The stream at each node. Their caches are empty when the level begins."""
    signer = Signer(tmp_path)
    settings = {
        "cache__origin": mediamtx,
        "signing__keys_file": str(signer.file),
        "signing__required_prefixes": "/live/",
        "monsoon__enabled": "false",
        "admission__enabled": "false",  # a busy machine would refuse the viewer
    }
    async with started_zone("nginx", running, http, tmp_path, ["localhost"] * 3, **settings) as nodes:
        await force_level(nodes, request.param)
        token = signer.token(cdniuc=claim_for_prefix(f"{nodes[0].url}/live/"))
        yield [f"{node.url}{PLAYLIST}?{TOKEN_FIELD}={token}" for node in nodes]
        assert [(await node.get(PLAYLIST)).status for node in nodes] == [403] * 3
        assert not any(count for one in nodes for count in one.node.monsoon.overload.shed.values())


@pytest.mark.nightly(but="level 0")
async def test_hls_js_plays(signed_urls, page, origin):
    async with control_beside(page):
        await start_player(page, origin, "hls.js", signed_urls[1])
        await play(page, PLAYED_S)
        assert await page.evaluate("errors") == []


@pytest.mark.nightly
async def test_ffmpeg_gets_every_frame_at_every_node(signed_urls):
    frames = (
        "-map",
        "0:v:0",
        "-frames:v",
        str(25 * PLAYED_S),
        "-vsync",
        "passthrough",
        "-f",
        "framecrc",
        "-",
    )
    for output in await asyncio.gather(
        *(output_of("ffmpeg", "-v", "error", "-nostdin", "-i", url, *frames) for url in signed_urls)
    ):
        times = [int(line.split(",")[2]) for line in output.splitlines() if not line.startswith("#")]
        assert times == list(range(times[0], times[0] + 25 * PLAYED_S))


@pytest.mark.nightly
@pytest.mark.parametrize("always_remux", [False])
@pytest.mark.parametrize("backend", ["embedded", "nginx"])
async def test_a_stream_that_starts_on_demand_plays(mediamtx, backend, running, http, tmp_path):
    settings = {"cache__origin": mediamtx, "cache__fill_timeout_s": "50", "admission__enabled": "false"}
    async with started_zone(backend, running, http, tmp_path, ["localhost"] * 2, **settings) as nodes:
        assert [one.status for one in await asyncio.gather(*(node.get(PLAYLIST) for node in nodes))] == [
            200
        ] * 2
        frames = ("-map", "0:v:0", "-frames:v", "50", "-f", "framecrc", "-")
        output = await output_of("ffmpeg", "-v", "error", "-nostdin", "-i", nodes[0].url + PLAYLIST, *frames)
        assert sum(not line.startswith("#") for line in output.splitlines()) == 50
        assert [node.node.cache.counters.fill_errors for node in nodes] == [{}, {}]
