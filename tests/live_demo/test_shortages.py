"""The live page says what is short, as long as the node answers."""

import pytest

from live_demo.browser import block_stream, wait_for
from needs import CHROMIUM, needs

pytestmark = [pytest.mark.nightly, needs(CHROMIUM)]


async def test_shortages_are_shown_as_text_and_only_while_they_are_current(cluster, page):
    await cluster.start_origin()
    node = await cluster.start_node("mumbai")
    await cluster.post("mumbai", "/v1/monsoon", level=1)
    status = await cluster.get("mumbai", "/v1/monsoon")
    failing = {
        "kind": "origin",
        "what": "the origin fails",
        "whom": "viewers of /<img src=a>",
        "remedy": "none",
    }
    status["shortages"] += [failing] * 5
    answers = [status]
    await page.route(
        "**/v1/monsoon", lambda route: route.fulfill(json=answers[0]) if answers else route.abort()
    )
    await block_stream(page)
    await page.goto(node.admin)
    await page.wait_for_selector("#banner li")
    override, origin, *_, rest = await page.locator("#banner li").all_inner_texts()
    assert override.startswith(
        "An operator has set level 1. For all viewers of the cluster: bitrates are capped at "
    )
    assert origin == "The origin fails. For viewers of /<img src=a>: none."
    assert rest.startswith("And 2 more")

    answers.clear()
    await page.evaluate(
        "() => { const now = performance.now.bind(performance); performance.now = () => now() + 6000; }"
    )
    await wait_for(page, "document.querySelector('#banner').textContent.includes('mumbai is unknown')")
    assert await page.locator("#banner li").count() == 0
    answers.append(status)
    await page.wait_for_selector("#banner li")
