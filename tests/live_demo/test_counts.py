"""The live page and the report agree with what the demo's own players count, when it is calm and in each fault."""

import asyncio
import math
import re
import time
from dataclasses import dataclass

import pytest

from edge.report.records import STEP_S
from live_demo.browser import block_stream
from live_demo.demo import Demo, press_fault
from needs import CHROMIUM, needs

pytestmark = [pytest.mark.speed, needs(CHROMIUM)]

_READ_PAGE = """() => ({
  viewers: Number(document.querySelector("#total-streams").textContent.replace(",", "")),
  notices: [...document.querySelectorAll("#banner, #other-side, #silent, #streams, #reroutes, #outdated")]
    .filter((notice) => !notice.hidden).map((notice) => notice.innerText),
  answers: Object.fromEntries([...document.querySelectorAll("[data-answer]")].map((answer) =>
    [answer.dataset.answer, answer.dataset.level + " "
      + [...answer.querySelectorAll(".value, li")].map((part) => part.textContent).join("; ")])),
  alive: document.querySelector("#total-alive").textContent,
  story: document.querySelector("#match .story").textContent,
})"""


def error_max(viewers):
    """3%, rounded up to whole viewers: 2 of 60. Requests every 2 s do not tell exactly when a viewer has left."""
    return math.ceil(0.03 * viewers)


@dataclass
class Watched:
    """A demo, and its page."""

    demo: Demo
    page: object
    http: object
    viewers: int

    async def get(self, url):
        async with self.http.get(url) as response:
            return await response.json()

    async def counts(self):
        """Those of the players."""
        return (await self.get(self.control))["counts"]

    async def open(self):
        """Wait until the page has all viewers. Its own player stays out, so that the audience is the demo's."""
        await self.demo.wait_until_running()
        member = (await self.get(f"{self.demo.url}/v1/members"))["members"][0]
        self.control = f"{member['tags']['faults']}/v1/match"
        await block_stream(self.page)
        await self.page.goto(self.demo.url.replace("127.0.0.1", "localhost"))
        await self.until(lambda shown: self.is_close(shown["viewers"]))

    def is_close(self, viewers):
        return abs(viewers - self.viewers) <= error_max(self.viewers)

    async def read(self):
        """What the page shows. No figure may be impossible, and nobody refused."""
        shown = await self.page.evaluate(_READ_PAGE)
        for answer in shown["answers"].values():
            assert all(float(share) <= 100 for share in re.findall(r"([\d.]+)%", answer)), shown
            assert all(int(kbps) < 1595 for kbps in re.findall(r"(\d+) kbit/s", answer)), shown
        assert "no node has room" not in shown["answers"]["refused"], shown
        return shown

    async def samples(self, seconds):
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            yield await self.read()
            await asyncio.sleep(1)

    async def until(self, condition, within_s=55):
        async for shown in self.samples(within_s):
            if condition(shown):
                return shown
        raise AssertionError(shown)


def is_calm(shown):
    return not shown["notices"] and all(answer.startswith("ok") for answer in shown["answers"].values())


@pytest.fixture
def viewers():
    return 60


@pytest.fixture
async def watched(tmp_path, page, http, viewers):
    watched = Watched(Demo(tmp_path, viewers=viewers), page, http, viewers)
    try:
        await watched.open()
        yield watched
    finally:
        watched.demo.stop()


@pytest.mark.timeout(500)
@pytest.mark.nightly(but="short")
@pytest.mark.parametrize(
    ("viewers", "seconds"), [(60, 20), (60, 300), (300, 300)], ids=["short", "60", "300"]
)
async def test_untouched_demo_is_calm_and_counted_right(watched, viewers, seconds):
    began = time.time()
    counted = []
    async for shown in watched.samples(seconds):
        assert is_calm(shown), shown
        assert (await watched.counts())["watching"] == viewers
        counted.append(shown["viewers"])
    # A report widens its span to whole steps, which would take in the time before the viewers had come.
    span = f"since={math.ceil(began / STEP_S) * STEP_S}&until={time.time() // STEP_S * STEP_S}"
    await asyncio.sleep(12)  # until the nodes know who has left in the last seconds
    report = await watched.get(f"{watched.demo.url}/v1/report?{span}")
    total = report["total"]
    mean = 60 * total["viewer_minutes"] / (report["end"] - report["start"])
    print(f"page {min(counted)} to {max(counted)}, report's peak {total['peak_viewers']}, mean {mean:.1f}")  # noqa: T201
    assert watched.is_close(total["peak_viewers"])
    assert watched.is_close(mean)
    assert (report["trouble"]["peak_viewers"], report["trouble"]["peak_refused"]) == (0, 0)
    assert all(map(watched.is_close, counted)), counted
    assert (await watched.counts())["stalls"] == 0


@pytest.mark.nightly
@pytest.mark.timeout(400)
@pytest.mark.parametrize("viewers", [60, 300])
async def test_last_over_brings_a_crowd_and_caps_which_go_again(watched, viewers):
    await watched.page.click("[data-moment=last-over]")
    shown = await watched.until(lambda shown: "bitrates are capped in" in shown["story"])
    await watched.until(lambda shown: "400 kbit/s in" in shown["answers"]["capped"], 3)
    await watched.until(lambda shown: shown["viewers"] > 1.8 * viewers)
    await watched.until(lambda shown: is_calm(shown) and watched.is_close(shown["viewers"]), 150)
    shown = await watched.until(lambda shown: "capped" not in shown["story"], 5)
    assert shown["story"].startswith(f"Last over: {viewers} viewers. ")
    counts = await watched.counts()
    assert counts["capped"] > 0
    assert counts["failures"] == {}


# A fault, and what the page has to say about it within a minute.
FAULTS = {
    "origin origin": lambda shown: shown["answers"]["trouble"].startswith("critical"),
    "encoder encoder": lambda shown: re.fullmatch(r"warning 1 moved; [^;]+", shown["answers"]["streams"]),
    "power mumbai": lambda shown: shown["alive"] == "7",
    "city delhi": lambda shown: shown["alive"] == "7",
    "region west": lambda shown: "Network partition" in "".join(shown["notices"]),
    "isp bsnl": lambda shown: "chennai/bsnl" in shown["answers"]["places"],
}


@pytest.mark.nightly
@pytest.mark.timeout(400)
@pytest.mark.parametrize("fault", FAULTS)
async def test_figures_stay_possible_in_a_fault_and_the_page_is_calm_after_it(watched, viewers, fault):
    began = time.time()
    await press_fault(watched.page, fault)
    await watched.until(FAULTS[fault])
    samples = [shown async for shown in watched.samples(35)]
    watching = [shown["viewers"] for shown in samples]
    in_trouble = [sum(map(int, re.findall(r"\((\d+)\)", shown["answers"]["trouble"]))) for shown in samples]
    print(f"page {min(watching)} to {max(watching)}, in trouble {in_trouble}")  # noqa: T201
    assert await watched.page.get_attribute("body", "data-connection") == "live"
    await watched.page.click("#end-faults")
    await watched.until(lambda shown: "partition" not in "".join(shown["notices"]), 20)
    await watched.until(lambda shown: is_calm(shown) and watched.is_close(shown["viewers"]), 180)
    assert "route refused" not in (await watched.counts())["failures"]
    report = await watched.get(f"{watched.demo.url}/v1/report?since={began}")
    assert report["trouble"]["share"] <= 1
    assert report["trouble"]["peak_viewers"] <= viewers + error_max(viewers)
    # A node that is cut off counts its failing viewers for 9 s after they have moved to the other side.
    twice = sum(zone["peak_viewers"] for zone in report["zones"] if fault == f"city {zone['name']}")
    assert report["total"]["peak_viewers"] <= viewers + error_max(viewers) + twice
    assert max(*watching, *in_trouble) <= viewers + error_max(viewers)
