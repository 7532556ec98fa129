"""Recorded streams play to their end through the cache."""

import pytest

from needs import CHROMIUM, needs
from players import streams
from players.browser import start_player, wait_for_position

pytestmark = needs("ffmpeg", "nginx", "npm")

IN_BROWSERS = [
    ("one node", "hls.js", "ts/main.m3u8"),
    ("cluster", "hls.js", "encrypted/main.m3u8"),
    ("nginx", "hls.js", "byte-ranges/main.m3u8"),
    ("one node", "Shaka Player", "packager-ranges/main.mpd"),
    ("cluster", "Shaka Player", "packager/main.m3u8"),
    ("nginx", "Shaka Player", "dash/main.mpd"),
    ("one node", "dash.js", "dash/main.mpd"),
    ("cluster", "dash.js", "packager-ranges/main.mpd"),
    ("nginx", "dash.js", "packager/main.mpd"),
    ("cluster with steering", "dash.js", "dash/main.mpd"),
    ("cluster with steering", "Shaka Player", "packager/main.mpd"),
]


@pytest.fixture(autouse=True)
def _recorded(recorded, files):
    files.symlink_to(recorded)


@pytest.mark.nightly(but="nginx")
@pytest.mark.parametrize("path", streams.ALL)
async def test_ffmpeg_reads_all_frames(server, path):
    assert await streams.count_frames(f"{server}/{path}") == streams.FRAMES


@pytest.mark.nightly(but="nginx-hls.js")
@needs(CHROMIUM)
@pytest.mark.parametrize(("server", "player", "path"), IN_BROWSERS, indirect=["server"])
async def test_browser_plays_to_the_end(server, origin, page, player, path):
    await start_player(page, origin, player, f"{server}/{path}")
    await page.evaluate("video.defaultPlaybackRate = video.playbackRate = 3")
    await wait_for_position(page, streams.DURATION_S - 0.5)
