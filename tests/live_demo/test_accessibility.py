"""The live page for people who use a keyboard or a screen reader, who see few colours, or who want less motion."""

import itertools
from pathlib import Path

import pytest

from live_demo.axe import download_axe, find_violations
from live_demo.browser import block_stream, wait_for
from live_demo.page_checks import accessibility_tree, controls_without_name, texts_with_contrast_below
from live_demo.simulated_members import CLUSTER, simulated_members
from needs import CHROMIUM, needs

pytestmark = [pytest.mark.nightly, needs(CHROMIUM)]

MEMBERS = 40
CONTRAST_MIN = 4.5  # WCAG 2, level AA
_RECORD_ANNOUNCEMENTS = """() => {
  window.announcements = [];
  for (const region of document.querySelectorAll("[role=status], [role=alert], [aria-live]")) {
    new MutationObserver(() => window.announcements.push(`${region.id}: ${region.textContent}`))
      .observe(region, { childList: true, characterData: true, subtree: true });
  }
}"""
_STATUS_SYMBOLS = """[...document.querySelectorAll(".legend li[data-status]")]
  .map((item) => getComputedStyle(item, "::before").content)"""
_ANIMATED = """[...document.querySelectorAll("#map *")]
  .filter((element) => parseFloat(getComputedStyle(element).transitionDuration)).length"""
_PLACES = """[...document.querySelectorAll("#map g[data-place]")].map((place) =>
  [place.ariaLabel, ...[".label", ".count"].map((part) => place.querySelector(part).textContent)])"""
_FOCUSED = """(({ id, name, dataset, parentElement }) =>
  id || name || dataset.place || parentElement.dataset.column || "")(document.activeElement)"""


@pytest.fixture(scope="module")
def axe(pytestconfig):
    return download_axe(Path(pytestconfig.cache.mkdir("axe-core")))


async def test_page_is_accessible_before_and_during_a_partition(cluster, page, axe):
    await cluster.start_origin()
    node = await cluster.start_node("mumbai", node_cluster=CLUSTER, node_tags="lat=19.07,lon=72.88")
    await page.emulate_media(reduced_motion="reduce")
    await block_stream(page)
    async with simulated_members(node, MEMBERS) as members:
        await page.goto(node.admin)
        await wait_for(page, f"document.querySelector('#total-members').textContent === ' of {MEMBERS + 1}'")
        assert await page.evaluate(_ANIMATED) == 0
        await check_that_screen_readers_stay_silent(page)
        await check_keyboard(page)
        lost = [name for city in ("delhi", "chennai", "bangalore") for name in members.names_in(city)]
        members.silence(*lost)
        await page.wait_for_selector('body:not([data-partition=""])')
        await wait_for(page, "document.querySelector('#announcement').textContent.includes('partition')")
        assert await page.locator('#nodes tr[data-side="far"] .side').first.inner_text() == "other side"
        await check_structure(page)
        symbols = await page.evaluate(_STATUS_SYMBOLS)
        assert len(set(symbols)) == len(symbols) == 4  # statuses differ without colours
        for scheme in ("light", "dark"):
            await page.emulate_media(color_scheme=scheme)
            assert await texts_with_contrast_below(page, CONTRAST_MIN) == []
            assert not axe or await find_violations(page, axe) == []


async def check_that_screen_readers_stay_silent(page):
    """Updates without news must not be announced."""
    await page.wait_for_timeout(1000)
    await page.evaluate(_RECORD_ANNOUNCEMENTS)
    await page.wait_for_timeout(3000)
    assert await page.evaluate("window.announcements") == []


async def check_keyboard(page):
    """Tab reaches every kind of control, and Enter presses the focused one."""
    focused = set()
    await page.evaluate("document.activeElement.blur()")
    for _ in range(80):
        await page.keyboard.press("Tab")
        focused.add(await page.evaluate(_FOCUSED))
    assert focused >= {"mumbai", "delhi", "zoom-in", "what", "majority", "minutes"}
    assert focused >= {"find-words", "find-place", "load"}
    await page.focus("th[data-column=name] button")
    await page.keyboard.press("Enter")
    assert await page.get_attribute("th[data-column=name]", "aria-sort") == "descending"
    assert await page.evaluate("getComputedStyle(document.activeElement).outlineStyle") == "solid"


async def check_structure(page):
    """Landmarks, headings, names of controls and places, headers of the table."""
    tree = await accessibility_tree(page)
    assert controls_without_name(tree) == []
    assert {node["role"] for node in tree} >= {"banner", "main", "region", "search"}
    levels = [int(node["level"]) for node in tree if node["role"] == "heading"]
    assert levels[0] == 1
    assert levels.count(1) == 1
    assert all(after <= before + 1 for before, after in itertools.pairwise(levels))
    landmarks = [node["name"] for node in tree if node["role"] in {"region", "search", "form"}]
    assert all(landmarks)
    assert len(set(landmarks)) == len(landmarks)
    places = await page.evaluate(_PLACES)
    assert len(places) == 8
    assert all(name.startswith(f"{label}: {count} nodes") for name, label, count in places)
    assert await page.inner_text("#nodes caption")
    assert await page.locator("#nodes th:not([scope])").count() == 0
    assert await page.locator("#nodes tbody tr > th[scope=row]").count() > 10
