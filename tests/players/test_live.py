"""Live streams: a file that grows, and an encoder that is restarted and uses the names of its files again."""

import asyncio

import pytest

from live_demo.browser import wait_for
from needs import CHROMIUM, needs
from players.browser import start_player
from players.encoder import FRAMES, SEGMENT_S
from players.streams import count_frames
from programs import output_of

pytestmark = needs("ffmpeg", "nginx", "npm")

COLOUR = """() => {
  const context = new OffscreenCanvas(1, 1).getContext("2d");
  context.drawImage(video, 0, 0, 1, 1);
  const [red, , blue] = context.getImageData(0, 0, 1, 1).data;
  return red > blue ? "red" : "blue";
}"""


async def first_colour(url, file):
    """What a new viewer sees first."""
    one_pixel = ("-frames:v", "1", "-vf", "scale=1:1", "-pix_fmt", "rgb24", "-f", "rawvideo")
    await output_of("ffmpeg", "-v", "error", "-y", "-i", url, *one_pixel, file)
    red, _, blue = file.read_bytes()
    return "red" if red > blue else "blue"


async def reload(http, url):
    """Request a playlist as often as players do."""
    while True:
        async with http.get(url) as response:
            await response.read()
        await asyncio.sleep(SEGMENT_S / 2)


@pytest.mark.nightly
@pytest.mark.parametrize("server", ["cluster", "nginx"], indirect=True)
async def test_ffmpeg_reads_a_growing_file_to_its_end(server, encoder):
    await encoder.start("byte-ranges.m3u8", "red")
    frames = await count_frames(f"{server}/live/byte-ranges.m3u8", "-live_start_index", "0")
    assert frames == FRAMES


@pytest.mark.nightly
@pytest.mark.parametrize(
    ("server", "playlist", "end"),
    [
        ("one node", "main.mpd", "stop"),
        ("cluster", "main.m3u8", "stop"),  # ffmpeg then marks the stream as ended
        ("nginx", "main.m3u8", "kill"),
        ("nginx", "main.mpd", "kill"),
    ],
    indirect=["server"],
)
async def test_new_viewer_sees_the_new_programme(server, encoder, playlist, end, http, tmp_path):
    url = f"{server}/live/{playlist}"
    await encoder.start(playlist, "red")
    await encoder.wait_for_segments(3)
    for name in encoder.media:
        async with http.get(f"{server}/live/{name}") as response:
            assert response.status == 200
    viewer = asyncio.create_task(reload(http, url))
    assert await first_colour(url, tmp_path / "pixel") == "red"
    await asyncio.to_thread(getattr(encoder.process, end))
    await encoder.start(playlist, "blue")
    await asyncio.sleep(2 * SEGMENT_S)
    assert await first_colour(url, tmp_path / "pixel") == "blue"
    viewer.cancel()


@pytest.mark.nightly
@needs(CHROMIUM)
@pytest.mark.parametrize("server", ["cluster"], indirect=True)
async def test_player_continues_if_the_encoder_continues_its_playlist(server, encoder, origin, page):
    await encoder.start("main.m3u8", "red")
    await encoder.wait_for_segments(3)
    await start_player(page, origin, "hls.js", f"{server}/live/main.m3u8")
    await wait_for(page, "video.currentTime > 0")
    assert await page.evaluate(COLOUR) == "red"
    encoder.process.kill()
    await encoder.start("main.m3u8", "blue", "-hls_flags", "append_list")
    await wait_for(page, f"({COLOUR})() === 'blue'")
    assert await page.evaluate("errors") == []
