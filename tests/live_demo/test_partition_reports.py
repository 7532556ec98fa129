"""The page, `edge top`, the metrics and `edge events` report a partition alike, and within two seconds."""

import asyncio
import logging
import re
import signal
import sys
import time
from contextlib import asynccontextmanager
from typing import NamedTuple

import orjson
import pytest
from prometheus_client.parser import text_string_to_metric_families

from edge.demo.cities import CITIES
from live_demo.browser import block_stream, wait_for
from live_demo.demo import press_fault
from needs import CHROMIUM, needs
from wait import PATIENCE_S, until

pytestmark = [pytest.mark.speed, pytest.mark.nightly, needs(CHROMIUM)]

REPORTED_WITHIN_S = 2.0  # after mumbai has detected the partition, and between the first report and the last
START_TOLERANCE_S = 1.5  # the page shows whole seconds
LOST = frozenset(city.name for city in CITIES if city.name != "mumbai")
# Records each change of what the page says about the partition.
_RECORD = """() => {
  window.reports = [];
  let last = "";
  setInterval(() => {
    const { dataset, textContent: text } = document.querySelector("#banner");
    const lost = [...document.querySelectorAll("#nodes tr[data-side=far]")].map((row) => row.dataset.node);
    const partition = dataset.partition ?? "", state = [partition, ...lost].join(" ");
    if (state !== last) window.reports.push({ at: Date.now() / 1000, partition, text, lost });
    last = state;
  }, 50);
}"""

log = logging.getLogger(__name__)  # -o log_cli=true --log-level=INFO shows the figures


class Report(NamedTuple):
    """What a source reports at a moment; times are seconds since 1970."""

    at: float
    partition: str  # its id
    since: float
    lost: frozenset[str]


@asynccontextmanager
async def output_lines(*arguments):
    """The output of an `edge` command, as it appears."""
    process = await asyncio.create_subprocess_exec(
        sys.executable, "-m", "edge", *arguments, stdout=asyncio.subprocess.PIPE, limit=2**20
    )
    try:
        yield process.stdout
    finally:
        process.terminate()
        await process.wait()


async def read_top(admin, reports, connected):
    async with output_lines("top", "--output=json", "--every=0.25", f"--admin={admin}") as lines:
        async for line in lines:
            connected.set()
            at, partition = time.time(), orjson.loads(line)["head"]["cut"]
            if partition:
                lost = frozenset(partition["lost"])
                reports.append(Report(at, partition["id"], at - partition["age_s"], lost))


async def read_events(admin, reports, connected):
    """Lost nodes are those that the event of the partition names, and those that are suspected later."""
    lost, partition, since = set(), "", 0.0
    async with output_lines("events", "--follow", "--output=json", f"--admin={admin}") as lines:
        async for line in lines:
            connected.set()
            event = orjson.loads(line)
            if match := re.match(r"partition (\S+): .* lost so far: (.*)", event.get("text", "")):
                partition, since = match[1], event["time"]
                lost.update(match[2].split(", "))
            elif event["kind"] in {"suspect", "unreachable"}:
                lost.add(event["node"])
            elif event["kind"] == "alive":
                lost.discard(event["node"])
            if partition:
                reports.append(Report(time.time(), partition, since, frozenset(lost)))


async def read_metrics(http, admin, reports):
    """The metrics count lost nodes by zone; each city of the demo is a zone."""
    while True:
        async with http.get(f"{admin}/metrics") as response:
            text, at = await response.text(), time.time()
        samples = {family.name: family.samples for family in text_string_to_metric_families(text)}
        if number := int(samples["edge_partition_number"][0].value):
            zones = frozenset(sample.labels["zone"] for sample in samples["edge_partition_zone_lost"])
            assert samples["edge_partition_lost"][0].value == len(zones)
            since = samples["edge_partition_since_timestamp_seconds"][0].value
            reports.append(Report(at, f"mumbai-{number}", since, zones))
        await asyncio.sleep(0.2)


async def read_page(page, reports):
    while True:
        for report in await page.evaluate("window.reports.splice(0)"):
            if match := re.search(r"partition \S+ for (?:(\d+) min )?(\d+) s", report["text"]):
                since = report["at"] - 60 * int(match[1] or 0) - int(match[2])
                lost = frozenset(report["lost"])
                reports.append(Report(report["at"], report["partition"], since, lost))
        await asyncio.sleep(0.2)


async def disconnect_mumbai_and_compare_reports(demo, page, http, speed_limit):
    await page.evaluate(_RECORD)
    reports = {name: [] for name in ("page", "top", "metrics", "events")}
    top_connected, events_connected = asyncio.Event(), asyncio.Event()
    tasks = [
        asyncio.create_task(read_page(page, reports["page"])),
        asyncio.create_task(read_top(demo.url, reports["top"], top_connected)),
        asyncio.create_task(read_metrics(http, demo.url, reports["metrics"])),
        asyncio.create_task(read_events(demo.url, reports["events"], events_connected)),
    ]

    def all_complete():
        assert not [task for task in tasks if task.done()]
        return all(any(report.lost == LOST for report in list_) for list_ in reports.values())

    try:
        async with asyncio.timeout(PATIENCE_S):
            await top_connected.wait()
            await events_connected.wait()
        disconnected_at = time.time()
        await press_fault(page, "city mumbai")
        await until(all_complete, every_s=0.1)
    except TimeoutError:
        latest = {name: list_[-1:] for name, list_ in reports.items()}
        raise AssertionError(f"not all sources report the whole partition: {latest}") from None
    finally:
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)

    first = {name: list_[0] for name, list_ in reports.items()}
    complete = {name: next(r for r in list_ if r.lost == LOST) for name, list_ in reports.items()}
    detected_at = first["metrics"].since
    log.info("detected %.2f s after the disconnection", detected_at - disconnected_at)
    for name in reports:
        delays = first[name].at - detected_at, complete[name].at - detected_at
        log.info("%s: reported %.2f s later, with all lost nodes %.2f s later", name, *delays)
        speed_limit(delays[0], REPORTED_WITHIN_S)
        assert first[name].partition == complete[name].partition == "mumbai-1"
        speed_limit(abs(complete[name].since - detected_at), START_TOLERANCE_S)
    for moment in (first, complete):
        times = [report.at for report in moment.values()]
        speed_limit(max(times) - min(times), REPORTED_WITHIN_S)
    return detected_at


async def test_partitions_and_their_end_are_reported(demo, page, http, speed_limit):
    await block_stream(page)
    await page.goto(demo.url)
    await page.wait_for_selector('body[data-connection=live][data-partition=""]')
    assert await page.is_hidden("#banner")

    detected_at = await disconnect_mumbai_and_compare_reports(demo, page, http, speed_limit)
    await wait_for(page, "document.querySelector('#banner').textContent.includes('1 of 8 nodes')")
    await page.wait_for_selector("body[data-partition=minority]")
    assert await nodes_on_side(page, "near") == ["mumbai"]
    assert len(await nodes_on_side(page, "far")) == 7
    await page.wait_for_selector('#timeline .mark[data-kind="partition"]')
    await page.wait_for_selector('#timeline .mode[data-mode="monsoon"][data-level="2"]')
    await page.wait_for_selector('#nodes tr[data-node="mumbai"][data-level="2"]')
    await check_that_a_purge_reaches_all_nodes(http, demo.url)

    await page.click("#end-faults")
    await page.wait_for_selector('body[data-partition=""]')
    await page.wait_for_selector('#timeline .mark[data-kind="healed"]')
    await wait_for(page, "document.querySelector('#total-alive').textContent === '8'")
    assert await nodes_on_side(page, "near") == await nodes_on_side(page, "far") == []
    await check_that_one_event_tells_the_partition(page, detected_at)
    await page.reload()
    await page.wait_for_selector("#events li")
    await check_that_one_event_tells_the_partition(page, detected_at)

    await press_fault(page, "region west")
    await wait_for(page, "document.querySelector('#banner').textContent.includes('3 of 8 nodes')")
    assert await nodes_on_side(page, "near") == ["ahmedabad", "mumbai", "pune"]
    assert await nodes_on_side(page, "far") == ["bangalore", "chennai", "delhi", "hyderabad", "kolkata"]
    demo.end(signal.SIGTERM)


async def check_that_one_event_tells_the_partition(page, detected_at):
    """Earlier lines are left out: on a busy machine, nodes suspect each other without a fault."""
    kinds = ("partition", "island", "healed", "suspect", "unreachable", "alive", "refuted")
    lines = await page.locator(", ".join(f'#events li[data-kind="{kind}"]' for kind in kinds)).evaluate_all(
        "(items) => items.map((item) => [Date.parse(item.firstChild.dateTime) / 1000, item.innerText])"
    )
    text, *others = [text for at, text in lines if at > detected_at - START_TOLERANCE_S]
    assert not others, [text, *others]
    lost = "ahmedabad, bangalore, chennai, delhi, hyderabad, kolkata, pune"
    assert f"Network partition: no contact with {lost}; over after " in text


async def check_that_a_purge_reaches_all_nodes(http, admin):
    """The backup path connects a city that is disconnected otherwise."""
    async with http.post(f"{admin}/v1/purge", json={"prefix": "/nothing/"}) as response:
        assert response.status == 202

    async def has_reached_all():
        async with http.get(f"{admin}/v1/events") as response:
            [event] = [one for one in (await response.json())["events"] if one["kind"] == "purge"]
            return len(event["reached"]) == 8

    await until(has_reached_all, every_s=0.2)


async def nodes_on_side(page, side):
    """Names that the table shows on this side of the partition; the map must show as many."""
    rows = await page.locator(f'#nodes tr[data-side="{side}"] th').all_inner_texts()
    assert await page.locator(f'#map g[data-side="{side}"]').count() == len(rows)
    return [row.split(" ")[0] for row in rows]
