"""The page of a report in headless Chromium."""

import time

from edge.report.draft import Draft
from edge.report.page import create_page
from edge.report.records import Span
from edge.report.schema import Entry
from needs import CHROMIUM, needs

pytestmark = needs(CHROMIUM)
# Numbers of marks that overlap, and what reaches beyond its box.
_PROBLEMS = """() => {
  const wide = [document.documentElement, ...document.querySelectorAll("figure, .wide:has(.timeline)")];
  const problems = wide.filter((box) => box.scrollWidth > box.clientWidth).map((box) => box.tagName);
  for (const area of document.querySelectorAll(".area")) {
    const boxes = [...area.querySelectorAll(".mark span")].map((one) => one.getBoundingClientRect());
    const shown = boxes.filter((box) => box.width);
    if (shown.some((box, index) => index && box.left < shown[index - 1].right)) problems.push("marks");
  }
  return problems;
}"""


async def test_long_timeline_fits_a_screen_and_a_phone(page):
    start_s = int(time.time()) // 600 * 600
    report = Draft(Span(start_s, start_s + 1860), start_s + 1860, [], str).finish("edge", "")
    text = f"stream /live/{80 * 'x'}/main.m3u8 is stuck at http://origin.example.com; moved to the backup"
    report.timeline.extend(
        Entry(start_s + at_s, "stream", text, True, start_s + at_s + 90) for at_s in range(0, 1860, 9)
    )
    await page.set_content(create_page(report))
    for width in (1280, 980, 700, 390):
        await page.set_viewport_size({"width": width, "height": 800})
        assert await page.evaluate(_PROBLEMS) == [], width
