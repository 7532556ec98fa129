"""Where the map puts nodes, and what is on the first screen. A real node serves the page; its view is replaced."""

import itertools
import json

import pytest

from edge.demo.cities import CITIES as DEMO_CITIES
from live_demo.browser import block_stream, wait_for
from live_demo.page_checks import overflowing_elements, texts_with_contrast_below
from needs import CHROMIUM, needs
from viewer_summaries import CAPPED, CUT_OFF, DEAD_ADDRESS, MOVED, SILENT, WELL, by_stream, unwell

pytestmark = [pytest.mark.nightly, needs(CHROMIUM)]

CITIES = ("mumbai", "pune", "delhi")
# Of each marker: its name, its circle and its label in pixels, and whether its centre is on land or in the box.
# The map's frame is read in the same moment, because the page may move it.
_MARKERS = """() => {
  const box = (element) => ["left", "top", "right", "bottom"].map((side) => element.getBoundingClientRect()[side]);
  const [land, elsewhere] = ["#map .land", "#map .elsewhere rect"].map((name) => document.querySelector(name));
  return [...document.querySelectorAll("#map .node:not(.small)")].map((node) => {
    const { e: x, f: y } = node.transform.baseVal[0].matrix;
    return {
      name: node.dataset.node ?? node.dataset.place, x, y, frame: box(document.querySelector("#map svg")),
      boxes: [".dot", ".label", ".note"].map((part) => box(node.querySelector(part)))
        .filter(([left, , right]) => right > left),
      on_land: land.isPointInFill(new DOMPoint(x, y)), elsewhere: elsewhere.isPointInFill(new DOMPoint(x, y)),
    };
  });
}"""


class Map:
    """The map of a page, for clusters that a test describes."""

    def __init__(self, page, view):
        self.page = page
        self._view = view
        self._member = view["members"][0]
        self._numbers = itertools.count()

    async def open(self, url):
        await self.page.route("**/v1/stream", self._send_view)
        await self.page.goto(url)

    async def show(self, zones, tags=None, viewers=0):
        """Draw a node in each zone, edge-0 and so on. Returns the picture, and the markers by name."""
        members = [
            self._member
            | {"name": f"edge-{number}", "zone": zone, "tags": tags or {}}
            | ({"name": zone, "load": self._member["load"] | {"streams": viewers}} if viewers else {})
            for number, zone in enumerate(zones)
        ]
        await self.change_view(self=members[0]["name"], members=members)
        markers = {one["name"]: one for one in await self.page.evaluate(_MARKERS)}
        self._check_readable(markers)
        return await self.page.get_attribute("#map svg", "data-picture"), markers

    async def change_view(self, /, **changes):
        """Send a view with these keys, and without those that are None. Waits until it is drawn."""
        cluster = str(next(self._numbers))
        view = self._view | changes | {"cluster": cluster}
        self._view = {key: value for key, value in view.items() if value is not None}
        await wait_for(self.page, f"document.querySelector('#cluster').textContent === '{cluster}'")

    def _check_readable(self, markers):
        boxes = [(name, box) for name, one in markers.items() for box in one["boxes"]]
        for name, (left, top, right, bottom) in boxes:
            frame = markers[name]["frame"]
            assert frame[0] <= left < right <= frame[2], name
            assert frame[1] <= top < bottom <= frame[3], name
        for (name, a), (other, b) in itertools.combinations(boxes, 2):
            overlap = min(min(a[2], b[2]) - max(a[0], b[0]), min(a[3], b[3]) - max(a[1], b[1]))
            assert name == other or overlap <= 1, (name, other)

    async def _send_view(self, route):
        await route.fulfill(body=f"event: view\ndata: {json.dumps(self._view)}\n\n")


async def test_map_and_first_screen(cluster, page):
    """One test, because a node and a browser take long to start."""
    node = await cluster.start_node("mumbai")
    await block_stream(page)
    await page.emulate_media(reduced_motion="reduce")
    await page.set_viewport_size({"width": 1366, "height": 768})
    drawn = Map(page, await cluster.get("mumbai", "/v1/view"))
    await drawn.open(node.admin)
    await check_zones_in_india(drawn)
    await check_other_zones(drawn)
    await check_demo_on_a_phone(drawn)
    await drawn.change_view(viewers=WELL | {"by_stream": by_stream(1)})
    await check_first_screen(page)
    await check_summary(drawn, page)


async def check_zones_in_india(drawn):
    _, by_tags = await drawn.show(["rack-7"], {"lat": "19.07", "lon": "72.88"})
    zones = ["ap-south-1a", "in-Delhi-2", "ap-south-1-ccu-1a", "ap-south-2b", "southindia-1", "eu-west-1a"]
    picture, markers = await drawn.show(zones)
    mumbai, delhi, kolkata, hyderabad, chennai, ireland = (markers[f"edge-{number}"] for number in range(6))
    assert picture == "india"
    assert (mumbai["x"], mumbai["y"]) == (by_tags["edge-0"]["x"], by_tags["edge-0"]["y"])
    assert all(one["on_land"] for one in (mumbai, delhi, kolkata, hyderabad))
    assert delhi["y"] < kolkata["y"] < mumbai["y"] < hyderabad["y"] < chennai["y"]
    assert [one for one in markers.values() if one["elsewhere"]] == [ireland]

    picture, markers = await drawn.show(CITIES * 4)
    assert (picture, len(markers)) == ("india", 12)
    assert markers["edge-0"]["x"] == mumbai["x"]
    _, markers = await drawn.show(CITIES)
    assert all(one["on_land"] for one in markers.values())
    picture, markers = await drawn.show(["ap-south-1a", "ap-south-1b", "ap-south-1c"] * 5)
    assert (picture, sorted(markers)) == ("india", ["ap-south-1a", "ap-south-1b", "ap-south-1c"])


async def check_other_zones(drawn):
    for zones, tags in (
        (["eu-west-1a", "eu-west-1b", "eu-west-1c"] * 3, None),
        (["ap-southeast-1a", "model-2", "mumbai"], None),
        ([""] * 12, None),
        (["mumbai", "pune"], {"lat": "53.3", "lon": "-6.2"}),
    ):
        picture, markers = await drawn.show(zones, tags)
        assert (picture, len(markers)) == ("zones", len(zones))
        assert await drawn.page.is_hidden("#map .land")
    _, markers = await drawn.show([f"us-east-1{letter}" for letter in "abcdef"] * 4)
    assert len(markers) == 6


async def check_demo_on_a_phone(drawn):
    """At the peak of its match."""
    size = drawn.page.viewport_size
    await drawn.page.set_viewport_size({"width": 360, "height": 740})
    await drawn.show([city.name for city in DEMO_CITIES], viewers=150)
    await drawn.page.set_viewport_size(size)


async def check_first_screen(page):
    await page.evaluate(
        "for (const id of ['demo', 'match', 'faults']) document.getElementById(id).hidden = false"
    )
    for width, height in ((1366, 768), (1920, 1080)):
        await page.set_viewport_size({"width": width, "height": height})
        for part in ("#map svg", "#player video"):
            box = await page.locator(part).bounding_box()
            assert box["height"] > 200
            assert box["y"] + box["height"] <= height, (part, height)
    await page.set_viewport_size({"width": 360, "height": 740})
    box = await page.locator("#summary").bounding_box()
    assert box["y"] + box["height"] <= 740
    assert await overflowing_elements(page) == []


async def check_summary(drawn, page):
    """On a phone."""
    names = ["Viewers", "In trouble", "Refused", "Live streams", "Where", "Capped"]
    assert await page.locator("#summary h3").all_inner_texts() == names
    assert await page.locator("#summary .verdict").all_text_contents() == ["ok"] * 5
    assert await page.locator("#summary .next:visible").count() == 0
    assert await page.text_content("[data-answer=trouble]") == "In troubleok0%nobody"

    zone = f"<img src=a>{'x' * 200}"
    await drawn.change_view(viewers=unwell(zone))
    trouble, refused, streams, places, _ = await page.locator("#summary [data-answer]").all_text_contents()
    assert "critical25%segments arrive too late (290)" in trouble
    assert "warning3.2%their token is invalid (40)" in refused
    assert f"critical1 stuck/live/{zone}.m3u8 stands still in {zone}" in streams
    assert f"critical2 zonessegments arrive too late: {zone}/jio 75%" in places
    assert await page.locator("#summary :is(code, a):visible").all_inner_texts() == [
        *("edge monsoon status", "EdgeViewersInTrouble", "edge keys", "EdgeTokensRefused"),
        *("edge origins", "EdgeStreamStuck", "edge monsoon status", "EdgeViewersInTrouble"),
    ]
    async with page.expect_popup() as opened:
        await page.click("#summary a:text('EdgeStreamStuck')")
    assert (await (await opened.value).inner_text("body")).startswith("EdgeStreamStuck\n")
    await (await opened.value).close()
    assert (await page.text_content("#summary-state")).startswith("In trouble: critical. Refused: warning")
    assert await overflowing_elements(page) == []
    for scheme in ("light", "dark"):
        await page.emulate_media(color_scheme=scheme)
        assert await texts_with_contrast_below(page, 4.5) == []

    await drawn.change_view(
        viewers=WELL | CAPPED | MOVED | CUT_OFF | SILENT | DEAD_ADDRESS | {"by_stream": by_stream(50, zone)}
    )
    trouble, _, streams, _, capped = await page.locator("#summary [data-answer]").all_text_contents()
    assert "unknown?on this side: 0%" in trouble
    assert "warning1 movedon this side: /live/a.m3u8 now comes from http://b" in streams
    assert "advancing" not in streams  # the moved one is the only one
    assert (await page.inner_text("#silent")).startswith("Unknown: 60 viewers in goa. They stopped at once.")
    assert (await page.inner_text("#way-in")).startswith("Way in: https://goa.cdn.test is dead at 192.0.2.1;")
    assert "600 viewers: players stalled there300 kbit/s in pune/jio (600)" in capped
    assert (await page.inner_text("#other-side")).startswith("Unknown: 23 viewers in goa.")
    rows = await page.locator("#audience li").all_text_contents()
    assert (len(rows), rows[0]) == (50, f"3,000/{zone}-1/main.m3u8mumbai 2,000, pune 1,000")
    assert await overflowing_elements(page) == []
