"""Players in headless Chromium."""

import asyncio

from live_demo.browser import wait_for
from players.packages import DASH_JS, HLS_JS, shaka_player

_LIBRARIES = {"hls.js": lambda: HLS_JS, "Shaka Player": shaka_player, "dash.js": lambda: DASH_JS}
SCRIPT = """
const video = document.querySelector("video"), errors = [];
const start = {
  "hls.js"(url, options) {
    const hls = new Hls(options);
    hls.on(Hls.Events.ERROR, (_, { fatal, type, details }) => {
      if (fatal || type !== Hls.ErrorTypes.MEDIA_ERROR) errors.push(details);  // others are short stalls
    });
    hls.loadSource(url);
    hls.attachMedia(video);
  },
  async "Shaka Player"(url) {
    const player = new shaka.Player();
    player.addEventListener("error", ({ detail }) => errors.push(detail.message));
    await player.attach(video);
    await player.load(url);
  },
  "dash.js"(url, options) {
    const player = dashjs.MediaPlayer().create();
    player.on("error", ({ error }) => errors.push(error.message ?? error));
    // Otherwise it asks a server on the internet for the time.
    player.updateSettings({ streaming: { utcSynchronization: { enabled: false } } });
    player.updateSettings(options);
    player.initialize(video, url, true);
  },
};
"""


async def library_of(player):
    """The path of a player's script. The first call downloads it; origins and nodes in this process must go on."""
    return await asyncio.to_thread(_LIBRARIES[player])


async def start_player(page, origin, player, url, options=None):
    """Play a stream on a page of the origin. `video` and `errors` are variables of the page. Shaka takes no options."""
    origin.serve("/player.js", (await library_of(player)).read_bytes(), {"Content-Type": "text/javascript"})
    html = f"<!doctype html><video muted autoplay></video><script src=player.js></script><script>{SCRIPT}</script>"
    origin.serve("/player.html", html.encode(), {"Content-Type": "text/html"})
    await page.goto(f"{origin.url}/player.html")
    await page.evaluate("([player, ...rest]) => start[player](...rest)", [player, url, options or {}])


async def wait_for_position(page, seconds):
    """Wait until the video has reached a position; fails on a player's error."""
    await wait_for(page, f"errors.length || video.currentTime >= {seconds}")
    assert await page.evaluate("errors") == []
