"""The live page with 300 nodes: smooth, small on the wire, searchable, and usable on a phone."""

import asyncio
import itertools
import logging
import statistics

import pytest

from live_demo.browser import block_stream, wait_for
from live_demo.page_checks import controls_smaller_than, overflowing_elements
from live_demo.simulated_members import CAPACITY, CLUSTER, simulated_members
from loadtest.simulations.gossip.measure import percentile
from needs import CHROMIUM, needs
from wait import until

pytestmark = needs(CHROMIUM)

NODES = 300
SLOWDOWN_MAX = 2.04  # compared with the page without updates: two frames of a screen in place of one
UPDATES_PER_S = 1.6  # of two that arrive
UPDATE_MAX_BYTES = 100_000
PHONE = {"width": 360, "height": 740}
TOUCH_MIN = 44  # pixels

log = logging.getLogger(__name__)  # -o log_cli=true --log-level=INFO shows the figures

_RECORD = """() => {
  const frames = [];
  let updates = 0, recording = true;
  const observer = new MutationObserver(() => { updates += 1; });
  observer.observe(document.querySelector("#total-streams"), { childList: true });
  const onFrame = (time) => {
    frames.push(time / 1000);
    if (recording) requestAnimationFrame(onFrame);
  };
  requestAnimationFrame(onFrame);
  window.stopRecording = () => {
    recording = false;
    observer.disconnect();
    return [frames, updates];
  };
}"""
_STOP_UPDATES = "() => { ReadableStreamDefaultReader.prototype.read = () => new Promise(() => {}); }"
_ROWS = "[...document.querySelectorAll('#nodes tbody tr')].map((row) => row.dataset.node)"
_PLACES = "[...document.querySelectorAll('#map g[data-place]')].map((place) => +place.dataset.count)"
_GAPS_BETWEEN_PLACES = """() => {
  const dots = [...document.querySelectorAll("#map g[data-place] .dot")]
    .map((dot) => dot.getBoundingClientRect())
    .map(({ x, y, width }) => ({ x: x + width / 2, y: y + width / 2, width }));
  const gap = (a, b) => Math.hypot(a.x - b.x, a.y - b.y) - (a.width + b.width) / 2;
  return dots.flatMap((a, i) => dots.slice(i + 1).map((b) => gap(a, b)));
}"""
_LABEL_HEIGHTS = """[...document.querySelectorAll('#map .label')].filter((label) => label.checkVisibility())
  .map((label) => label.getBoundingClientRect().height)"""


@pytest.fixture
async def members(cluster, page):
    """A real node with 299 simulated members; the page is open."""
    await cluster.start_origin()
    node = await cluster.start_node(
        "mumbai",
        node_cluster=CLUSTER,
        node_region="west",
        node_isp="jio",
        node_tags="lat=19.07,lon=72.88",
        node_capacity=CAPACITY,
    )
    await block_stream(page)
    async with simulated_members(node, NODES - 1) as members:
        await page.goto(node.admin)
        await wait_for(page, f"document.querySelector('#total-members').textContent === ' of {NODES}'")
        yield members


async def scroll_and_zoom(page):
    """Use the page and the map for some seconds.

    Returns frames per second, the 95th percentile of the time between frames in seconds, and updates per second.
    """
    svg = page.locator("#map svg")
    await page.evaluate("scrollTo(0, 0)")
    await svg.focus()
    box = await svg.bounding_box()
    await page.evaluate(_RECORD)
    await page.mouse.move(700, 880)
    for step in range(40):
        await page.mouse.wheel(0, 150 if step % 20 < 10 else -150)
        await page.wait_for_timeout(25)
    await page.evaluate("scrollTo(0, 0)")
    await page.mouse.move(box["x"] + box["width"] / 4, box["y"] + box["height"] * 0.6)
    for step in range(60):
        await page.mouse.wheel(0, -100 if step % 30 < 15 else 100)
        await page.wait_for_timeout(25)
    for key in ("+", "ArrowLeft", "-") * 15:
        await page.keyboard.press(key)
    frames, updates = await page.evaluate("window.stopRecording()")
    gaps = [after - before for before, after in itertools.pairwise(frames)]
    return len(gaps) / sum(gaps), percentile(gaps, 0.95), updates / sum(gaps)


@pytest.mark.speed
@pytest.mark.nightly
async def test_page_stays_smooth_while_updates_arrive(members, page):
    await page.click("#map g[data-place=mumbai]")
    await asyncio.sleep(1)
    frames_per_s, p95_s, updates_per_s = await scroll_and_zoom(page)
    log.info("%.1f frames/s, p95 %.0f ms, %.1f updates/s", frames_per_s, 1000 * p95_s, updates_per_s)
    await page.evaluate(_STOP_UPDATES)
    control_per_s, control_p95_s, control_updates_per_s = await scroll_and_zoom(page)
    log.info("without updates: %.1f frames/s, p95 %.0f ms", control_per_s, 1000 * control_p95_s)
    assert control_updates_per_s < UPDATES_PER_S / 4
    assert frames_per_s >= control_per_s / SLOWDOWN_MAX
    assert p95_s <= SLOWDOWN_MAX * control_p95_s
    assert updates_per_s >= UPDATES_PER_S


@pytest.mark.nightly
async def test_page_is_usable(members, page):
    """One test, because so many members take long to join."""
    await check_updates_are_compressed(page)
    await check_table_has_pages_search_and_sorting(members, page)
    await check_map_zooms_by_wheel_keys_buttons_and_touch(page)
    await page.reload()
    await wait_for(page, f"document.querySelector('#total-members').textContent === ' of {NODES}'")
    await check_map_groups_nodes_by_place(members, page)
    await page.select_option("#find-state", index=0)
    await check_page_fits_a_phone(page)


async def check_updates_are_compressed(page):
    session = await page.context.new_cdp_session(page)
    await session.send("Network.enable")
    urls, sizes = {}, []  # by request; of each received part of updates: uncompressed, compressed

    def on_data(part):
        if "/v1/" in urls.get(part["requestId"], ""):
            sizes.append((part["dataLength"], part["encodedDataLength"]))

    session.on(
        "Network.requestWillBeSent", lambda sent: urls.update({sent["requestId"]: sent["request"]["url"]})
    )
    session.on("Network.dataReceived", on_data)
    await page.reload()
    await wait_for(page, f"document.querySelector('#total-members').textContent === ' of {NODES}'")
    sizes.clear()
    update_bytes = len(await (await page.request.get(f"{page.url}v1/view")).body())
    await until(lambda: sum(size for size, _ in sizes) > 4 * update_bytes)
    uncompressed, compressed = map(sum, zip(*sizes, strict=True))
    log.info(
        "an update has %d bytes, %.0f compressed", update_bytes, compressed * update_bytes / uncompressed
    )
    assert compressed * update_bytes / uncompressed < UPDATE_MAX_BYTES


async def check_map_groups_nodes_by_place(members, page):
    counts = await page.evaluate(_PLACES)
    assert (len(counts), sum(counts)) == (8, NODES)
    assert await page.locator("#map .link").count() == 7
    assert await page.locator("#map svg *").count() < 200
    assert min(await page.evaluate(_GAPS_BETWEEN_PLACES)) >= 0

    expanded = "document.querySelectorAll('#map .expanded g[data-node]').length"
    in_mumbai = len(members.names_in("mumbai")) + 1
    await page.focus("#map g[data-place=mumbai]")
    await page.keyboard.press("Enter")
    await wait_for(page, f"{expanded} === {in_mumbai}")
    assert await page.input_value("#find-place") == "mumbai"
    assert await page.inner_text("#found") == f"{in_mumbai} of {NODES} nodes"
    await page.keyboard.press(" ")
    await wait_for(page, f"{expanded} === 0")

    members.silence(*members.names_in("pune")[:2])
    pune = "#map g[data-place=pune]"
    await page.wait_for_selector(f"{pune}:is([data-status=suspect], [data-status=unreachable])")
    assert "pune" in await page.get_attribute(pune, "aria-label")
    await page.select_option("#find-state", "problem")
    assert 1 <= len(await page.evaluate(_ROWS)) <= 2


async def check_table_has_pages_search_and_sorting(members, page):
    assert await page.evaluate(_ROWS) == [f"edge-{number}" for number in range(50)]
    await page.click("#page-next")
    assert (await page.evaluate(_ROWS))[0] == "edge-50"
    await page.fill("#find-words", "delhi airtel edge-1")
    await wait_for(page, "document.querySelector('#found').textContent.startsWith('2')")
    assert set(await page.evaluate(_ROWS)) <= set(members.names_in("delhi"))
    await page.fill("#find-words", "")
    await page.click("th[data-column=load] button")
    assert await page.get_attribute("th[data-column=load]", "aria-sort") == "descending"
    loads = [int(text.strip("%")) for text in await page.locator("#nodes td:nth-child(8)").all_inner_texts()]
    assert loads == sorted(loads, reverse=True)
    assert statistics.fmean(loads) > 85


async def check_map_zooms_by_wheel_keys_buttons_and_touch(page):
    svg = page.locator("#map svg")

    async def zoom():
        await page.evaluate("new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)))")
        return float(await svg.get_attribute("data-zoom") or 1)

    await svg.hover()
    await page.mouse.wheel(0, 200)  # scrolls the page, as the map is not focused
    assert await zoom() == 1
    await page.click("#zoom-in")
    assert await zoom() == 1.5
    await svg.focus()
    await page.keyboard.press("+")
    assert await zoom() == 2.25
    await svg.hover()
    await page.mouse.wheel(0, -200)
    assert await zoom() > 2.25
    await page.keyboard.press("0")
    assert await zoom() == 1
    box = await svg.bounding_box()
    x, y = box["x"] + box["width"] / 2, box["y"] + box["height"] / 2
    session = await page.context.new_cdp_session(page)
    await session.send("Emulation.setTouchEmulationEnabled", {"enabled": True, "maxTouchPoints": 2})
    for kind, distance in (("touchStart", 20), *(("touchMove", 20 + 10 * step) for step in range(1, 8))):
        fingers = [{"x": x - distance, "y": y, "id": 1}, {"x": x + distance, "y": y, "id": 2}]
        await session.send("Input.dispatchTouchEvent", {"type": kind, "touchPoints": fingers})
    await session.send("Input.dispatchTouchEvent", {"type": "touchEnd", "touchPoints": []})
    assert await zoom() > 2


async def check_page_fits_a_phone(page):
    await page.set_viewport_size(PHONE)
    for place in ("", "mumbai"):
        await page.select_option("#find-place", place)
        await page.wait_for_timeout(700)
        assert await overflowing_elements(page) == []
        assert await controls_smaller_than(page, TOUCH_MIN) == []
        table = "document.querySelector('.scroll')"
        assert await page.evaluate(f"{table}.scrollWidth - {table}.clientWidth") == 0
    assert min(await page.evaluate(_LABEL_HEIGHTS)) >= 11
