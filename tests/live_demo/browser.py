"""Waits for a page in the browser, and measures its video."""

from wait import until

_TIME = "document.querySelector('video').currentTime"
_RECORD_STALLS = """() => {
  const video = document.querySelector("video");
  let position = video.currentTime, movedAt = performance.now();
  window.longestStallMs = 0;
  setInterval(() => {
    const now = performance.now();
    if (video.currentTime !== position) [position, movedAt] = [video.currentTime, now];
    window.longestStallMs = Math.max(window.longestStallMs, now - movedAt);
  }, 50);
}"""


async def wait_for(page, expression):
    """Wait until a JavaScript expression is true. Playwright's function uses eval, which the page's policy forbids."""
    await until(lambda: page.evaluate(expression), every_s=0.1)


async def play(page, seconds):
    """Wait until the video has played for `seconds`."""
    await wait_for(page, f"{_TIME} > 0")
    begin = await page.evaluate(_TIME)
    await wait_for(page, f"{_TIME} >= {begin + seconds}")


async def record_stalls(page):
    """Record how long the video stands still, from now on."""
    await page.evaluate(_RECORD_STALLS)


async def longest_stall_s(page):
    """The longest stall since `record_stalls`, seconds."""
    return await page.evaluate("window.longestStallMs") / 1000


async def block_stream(page):
    """For tests that need no video: decoding it takes much of a small machine."""
    await page.route("**/live/**", lambda route: route.abort())
