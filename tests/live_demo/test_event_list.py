"""The page's list of events tells a partition in one line, in whatever order the node finds the losses."""

import pytest

from live_demo.browser import block_stream
from needs import CHROMIUM, needs

pytestmark = [pytest.mark.nightly, needs(CHROMIUM)]

_DRAW = """async (events) => {
  const { EventList } = await import("/page/lists.js");
  const list = document.createElement("ul");
  new EventList(list, document.createElement("p")).draw({ self: "mumbai", events, members: [] });
  return [...list.children].map((item) => item.lastChild.textContent).reverse();
}"""
LOST = "Network partition: no contact with"
# Events as "seconds kind node", and the lines that they become.
CASES = {
    "1 suspect a, 2 unreachable b, 3 partition me, 8 alive a, 9 healed me, 10 alive b": [
        f"{LOST} a, b; over after 6 s"
    ],
    "1 suspect a, 3 partition me, 5 island me, 8 suspect b": [f"{LOST} a, b"],
    "1 suspect a, 2 alive a, 3 suspect a, 4 partition me": [f"{LOST} a"],
    "1 suspect b, 2 alive b, 3 suspect a, 4 partition me": ["suspect b", "alive b", f"{LOST} a"],
    "1 suspect a, 3 partition me, 60 unreachable b": [f"{LOST} a", "unreachable b"],
    "1 suspect a, 3 partition me, 5 healed me, 8 suspect b": [f"{LOST} a; over after 2 s", "suspect b"],
}


async def test_the_line_of_a_partition_names_the_members_that_it_took(cluster, page):
    await cluster.start_origin()
    node = await cluster.start_node("mumbai")
    await block_stream(page)
    await page.goto(node.admin)
    for story, lines in CASES.items():
        events = [
            {"id": int(at), "time": int(at), "kind": kind, "node": name, "text": f"{kind} {name}"}
            for at, kind, name in map(str.split, story.split(","))
        ]
        assert await page.evaluate(_DRAW, events) == lines, story
