"""`edge demo` starts a whole cluster, has buttons for a match and for faults, and leaves no process behind."""

import re

import orjson
import psutil
import pytest

from live_demo.browser import block_stream, play, wait_for
from live_demo.demo import Demo, press_fault
from needs import CHROMIUM, needs
from players.control import stalls_at_most
from programs import has_ended, run_edge
from wait import until


async def test_all_cities_are_listed(demo):
    table = (await run_edge("members", "--admin", demo.url)).output
    assert "8 of 8 alive, as mumbai sees cluster demo" in table
    assert max(map(len, table.splitlines())) <= 80
    view = (await run_edge("view", "--admin", demo.url, "--output", "json")).output
    assert orjson.loads(view)["totals"]["alive"] == 8
    assert "HOT SEGMENT" in (await run_edge("view", "--admin", demo.url)).output


async def test_count_and_report_have_all_cities(demo):
    async def output(command):
        return orjson.loads((await run_edge(command, "--admin", demo.url, "--output", "json")).output)

    async def has_stream_in_several_zones():
        rows = (await output("view"))["viewers"]["by_stream"]
        return any(row["stream"] == "/live/main.m3u8" and len(row["zones"]) > 2 for row in rows)

    await until(has_stream_in_several_zones, every_s=0.5)
    assert len((await output("report"))["nodes"]) == 8


@pytest.mark.nightly
@needs(CHROMIUM)
async def test_match_buttons_bring_and_take_viewers(demo, page):
    await block_stream(page)
    await page.goto(demo.url)
    await wait_for(page, "Number(document.querySelector('#total-streams').textContent) >= 40")
    await wait_for(page, "parseInt(document.querySelector('#total-hits').textContent) > 0")
    assert await page.locator("#demo [role=group]").count() == 6
    await page.click('#match button[data-moment="star-walks-in"]')
    await page.wait_for_selector('#match button[data-moment="star-walks-in"][aria-current=true]')
    await wait_for(page, "Number(document.querySelector('#total-streams').textContent) >= 50")
    story = await page.inner_text("#match .story")
    assert re.match(
        r"A star walks in: \d\d viewers, \d+ more than before\. The nodes (prefetched|had) ", story
    )
    await page.wait_for_selector("#events li:has-text('crowd')")
    await page.click('#match button[data-moment="rain"]')
    await wait_for(page, "Number(document.querySelector('#total-streams').textContent) <= 25")
    await wait_for(page, "document.querySelector('#match .story').textContent.includes(' fewer than before')")


@pytest.mark.speed
@pytest.mark.nightly
@needs(CHROMIUM)
async def test_stream_moves_to_the_backup_when_the_encoder_freezes(demo, page):
    await page.goto(demo.url)
    await play(page, 2)
    await press_fault(page, "encoder encoder")
    try:
        await page.wait_for_selector('#streams li[data-state="moved"]:has-text("/live/main.m3u8")')
        await play(page, 9)  # more than its buffer
        data = orjson.loads((await run_edge("origins", "--admin", demo.url, "--output", "json")).output)
        urls = {one["priority"]: one["url"] for one in data["origins"]}
        what = f"frozen at {urls[1]}; moved to {urls[2]}"
        assert what in (await run_edge("origins", "--admin", demo.url)).output
        assert "/live/main.m3u8" in (await run_edge("events", "--durable", "--admin", demo.url)).output
    finally:
        await page.click("#end-faults")


@pytest.mark.speed
@pytest.mark.nightly
@needs(CHROMIUM)
async def test_playback_resumes_with_the_origin(demo, page):
    await page.goto(demo.url)
    await play(page, 2)
    await page.wait_for_selector('#map g[data-node="mumbai"]:is([data-origin="up"], [data-origin="frozen"])')
    await press_fault(page, "origin origin")
    await demo.wait_for_output("origin is stopped")
    await page.wait_for_selector('#nodes tr[data-node="mumbai"][data-level="2"]')
    await page.wait_for_selector('#map g[data-node="hyderabad"]:has-text("backup down")')
    await page.wait_for_selector('#origins li:has-text("origin down")')
    await page.wait_for_selector('[data-answer="streams"][data-level="critical"]:has-text("/live/main.m3u8")')
    await page.wait_for_selector('[data-answer="trouble"][data-level="critical"]')
    assert "Live streams  critical" in (await run_edge("top", "--once", "--admin", demo.url)).output
    await page.click("#end-faults")
    await demo.wait_for_output("origin is running again")
    await play(page, 5)


@pytest.mark.speed
@pytest.mark.nightly
@needs(CHROMIUM)
async def test_player_goes_on_when_its_node_loses_power(demo, page):
    await page.goto(demo.url)
    await play(page, 3)
    lost = (await page.get_attribute("#player", "data-nodes")).split()[0]
    await page.evaluate(
        "document.querySelector('video').addEventListener('emptied', () => (window.hasRestarted = true))"
    )
    async with stalls_at_most(0.5, page):
        await press_fault(page, f"power {lost}")
        await play(page, 9)  # more than its buffer
    assert (await page.get_attribute("#player", "data-nodes")).split()[0] != lost
    assert not await page.evaluate("window.hasRestarted")
    await page.wait_for_selector(f'#nodes tr[data-node="{lost}"][data-status="unreachable"]')
    await page.click("#end-faults")
    await page.wait_for_selector(f'#nodes tr[data-node="{lost}"][data-status="alive"]')


@pytest.mark.nightly
async def test_second_demo_uses_other_ports_and_its_children_end_when_it_is_killed(demo, tmp_path):
    second = Demo(tmp_path, "second")
    try:
        await second.wait_until_running()
        assert second.url != demo.url
        children = second.children()
        children[2].suspend()  # as a node without power
        await until(lambda: children[2].status() == psutil.STATUS_STOPPED)
    finally:
        second.kill()
    await until(lambda: all(map(has_ended, children)))
