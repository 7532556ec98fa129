"""The live page says which streams are stuck or moved, and which viewers are rerouted."""

from edge.decide.orders.table import REROUTES
from edge.decide.routing.reroutes import Reroute, Target
from live_demo.browser import block_stream
from live_demo.page_checks import overflowing_elements
from needs import CHROMIUM, needs

pytestmark = needs(CHROMIUM)

# Draws into a list of its own, since each view of the node empties that of the page.
_DRAW = """async (view) => {
  const { drawStreams } = await import("/page/streams.js");
  window.list ??= document.querySelector("main").appendChild(document.querySelector("#streams").cloneNode());
  drawStreams(window.list, { viewers: { streams: { stuck: [] } }, ...view });
  return window.list.hidden ? null : [...window.list.children].map((item) => item.innerText);
}"""


async def test_streams_are_shown_as_text_and_stuck_ones_first(cluster, page):
    await cluster.start_origin()
    node = await cluster.start_node("mumbai")
    await block_stream(page)
    await page.set_viewport_size({"width": 390, "height": 800})
    await page.goto(node.admin)
    moved = {"stream": "/a.m3u8", "service": "", "origin": "http://a", "reason": "frozen", "since": 10}
    moved |= {"stuck": False, "moved_to": "http://b", "aligned": False}
    path = f"/<img src=a>{'x' * 300}.mpd"
    stuck = moved | {"stream": path, "service": "tv", "reason": "gone", "since": 20}
    stuck |= {"stuck": True, "moved_to": ""}
    first, second, *_, rest = await page.evaluate(_DRAW, {"streams": [*[moved] * 5, stuck]})
    assert first.startswith(f"The stream {path} of tv is stuck. At ")
    assert first.endswith("it was not found at http://a. No origin has anything newer.")
    assert second.startswith("The stream /a.m3u8 was moved to http://b. At ")
    assert "its playlist stood still at http://a. It does not return by itself" in second
    assert rest.startswith("And 2 more")
    assert await overflowing_elements(page) == []
    summary = {"streams": {"stuck": [{"stream": path}]}}
    assert await page.evaluate(_DRAW, {"streams": [moved, stuck], "viewers": summary}) is not None
    assert await page.evaluate(_DRAW, {"streams": [stuck], "viewers": summary}) is None


async def test_reroutes_are_shown_as_text(running, page):
    node = await running.start("mumbai")
    reroute = Reroute(("thane", f"<b>{'x' * 60}"), "pune", 4, 0, 0, 80, targets=(Target("goa", (1,)),))
    node.events.create(REROUTES, reroute)
    await page.set_viewport_size({"width": 390, "height": 800})
    await page.goto(node.member.admin)
    text = await page.inner_text('#reroutes li[data-phase="trying"]')
    assert text.startswith(f"Bad path from {reroute.place[1]} to pune. At ")
    assert text.endswith("in thane stalled or slowed down at pune; 25% try goa.")
    assert await overflowing_elements(page) == []
