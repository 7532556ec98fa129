"""MediaMTX as the origin of a low-latency stream."""

from contextlib import ExitStack

import pytest

from edge.demo.reserved_ports import reserve_ports
from http_client import fetch
from programs import Process
from wait import until

PLAYLIST = "/live/index.m3u8"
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
