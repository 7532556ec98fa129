"""What viewers who are watching get when a stream moves to an encoder that is not aligned.

`-s` shows a line for each player. Players differ, so it asserts only that all streams have moved.
"""

import asyncio
import signal
import time
from contextlib import ExitStack

import pytest

from needs import CHROMIUM, needs
from players.encoders.nodes import moved_streams, run_browser, run_two_zones
from players.encoders.unaligned import FilesOrigin, MediaMtxOrigin, create_origins, start_encoders

pytestmark = [pytest.mark.nightly, needs("npm", "ffmpeg", "nginx", "mediamtx", CHROMIUM)]

FILES = [
    f"{kind}-{one}"
    for kind in ("hls", "dash")
    for one in ("lower", "higher", "lower-renamed", "higher-renamed")
]
# By how many segments the numbers differ: less than the six of a playlist, and more.
CASES = [
    pytest.param(kind, streams, apart, id=f"{kind.__name__} {apart} apart")
    for kind, streams in ((FilesOrigin, FILES), (MediaMtxOrigin, ["lower", "higher"]))
    for apart in (3, 15)
]
START_S, WATCH_S = 12, 45
# The primary's picture is red, and the backup's blue.
IS_BLUE = """() => {
  const context = new OffscreenCanvas(1, 1).getContext("2d");
  context.drawImage(video, 0, 0, 1, 1);
  const [red, , blue] = context.getImageData(0, 0, 1, 1).data;
  return blue > red;
}"""


async def start_viewers(open_viewer, url, origin, streams):
    """Two players for each stream. Says so if one does not start."""
    viewers = []
    for stream in streams:
        for player in ("dash.js" if stream.startswith("dash") else "hls.js", "Shaka Player"):
            viewers.append(await open_viewer(player, stream))
            await viewers[-1].play(url + origin.path(stream))
    await asyncio.sleep(START_S)
    for viewer in viewers:
        if not (state := await viewer.state())["first_picture_s"] or state["fatal"]:
            print(f"\n{viewer} has not started: {state}")  # noqa: T201
            print(*(one.describe(time.monotonic()) for one in viewer.requests[:12]), sep="\n")  # noqa: T201
        await viewer.page.evaluate("resetTotals()")
    return viewers


async def describe(viewer):
    """Watch, and say how long the picture stood, and when it became that of the backup."""
    began = at = moved_at = time.monotonic()
    state, stood_s, blue_s = await viewer.state(), 0.0, None
    while at < began + WATCH_S:
        await asyncio.sleep(0.5)
        position_s, state, now = state["position_s"], await viewer.state(), time.monotonic()
        if state["position_s"] == position_s:
            stood_s += now - at
        else:
            moved_at = now
        if blue_s is None and await viewer.page.evaluate(IS_BLUE):
            blue_s = now - began
        at = now
    picture = "never the backup's picture" if blue_s is None else f"the backup's picture after {blue_s:.0f} s"
    errors = {kind: sorted({str(one)[:60] for one in state[kind]}) for kind in ("fatal", "errors")}
    return f"{viewer}: stood {stood_s:.1f} s, {picture}, {'plays' if at - moved_at < 2 else 'stands'} now; {errors}"


@pytest.mark.parametrize(("kind", "streams", "apart"), CASES)
async def test_streams_move_while_players_watch(tmp_path, http, kind, streams, apart):
    with ExitStack() as stack:
        primary, backup = origins = await create_origins(kind, tmp_path, stack, streams)
        async with (
            run_two_zones(tmp_path, http, (primary.url, backup.url), 1) as cluster,
            run_browser() as open_viewer,
        ):
            await start_encoders(http, origins, streams, apart)
            name, node = next(iter(cluster.nodes.items()))
            viewers = await start_viewers(open_viewer, node.public, primary, streams)
            for encoder in primary.encoders.values():
                encoder.signal(signal.SIGKILL)
            cut_at = time.monotonic()
            print("", *await asyncio.gather(*map(describe, viewers)), sep="\n")  # noqa: T201
            for viewer in viewers:
                lines = [one.describe(cut_at) for one in viewer.requests]
                (tmp_path / f"{viewer}.log").write_text("\n".join(lines))
            assert set(await moved_streams(cluster, name)) == set(streams)
