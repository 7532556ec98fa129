"""A signed low-latency stream from MediaMTX, through three nodes with nginx; and one that starts on demand."""

import asyncio
from contextlib import ExitStack

import pytest

from conformance.zone import force_level, started_zone
from edge.config import TOKEN_FIELD
from edge.demo.reserved_ports import reserve_ports
from edge.public.signing.container import claim_for_prefix
from http_client import fetch
from live_demo.browser import play
from needs import CHROMIUM, needs
from players.browser import start_player
from programs import Process, output_of
from public.signing.signer import Signer
from wait import until

pytestmark = needs(CHROMIUM, "ffmpeg", "mediamtx", "nginx", "npm")

PLAYLIST = "/live/index.m3u8"
PLAYED_S = 10  # more than the playlist has when a player starts
SETTINGS = """
rtsp: false
webrtc: false
srt: false
rtmpAddress: 127.0.0.1:{}
hlsAddress: 127.0.0.1:{}
hlsVariant: lowLatency
hlsAlwaysRemux: {}
hlsSegmentCount: 30
hlsSegmentDuration: 2s
hlsPartDuration: 1s # hls.js gives up a blocking reload after three parts
paths:
  live:
"""
ENCODER = (
    "ffmpeg -v error -nostdin -re -f lavfi -i testsrc=size=160x90:rate=25 -f lavfi -i sine -pix_fmt yuv420p "
    "-c:v libx264 -preset ultrafast -tune zerolatency -g 25 -c:a aac -f flv"
)


@pytest.fixture
def always_remux():
    """False: MediaMTX begins to make HLS when it is asked for it, and answers some seconds later."""
    return True


@pytest.fixture
async def mediamtx(tmp_path, http, always_remux):
    """The URL of a MediaMTX whose stream has the three segments with which players begin."""
    rtmp, hls = reserve_ports(2)
    url = f"http://localhost:{hls}"
    (tmp_path / "mediamtx.yml").write_text(SETTINGS.format(rtmp, hls, str(always_remux).lower()))

    async def has_segments():
        variant = (await fetch(http, url + PLAYLIST)).body.decode().split()[-1]
        return (await fetch(http, f"{url}/live/{variant}")).body.count(b"_seg") >= 3

    with ExitStack() as stack:
        server = Process("mediamtx", tmp_path, "mediamtx", "mediamtx.yml", cwd=tmp_path)
        stack.callback(server.kill)
        await server.wait_for_output(r"\[HLS\] listener opened")
        stack.callback(Process("encoder", tmp_path, *ENCODER.split(), f"rtmp://127.0.0.1:{rtmp}/live").kill)
        await server.wait_for_output("is converting into HLS" if always_remux else "is publishing to path")
        if always_remux:
            await until(has_segments, every_s=0.2)
        yield url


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
        assert not any(count for one in nodes for count in one.node.monsoon.load_shedder.refused.values())


async def test_hls_js_plays(signed_urls, page, origin):
    await start_player(page, origin, "hls.js", signed_urls[1])
    await play(page, PLAYED_S)
    assert await page.evaluate("errors") == []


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
