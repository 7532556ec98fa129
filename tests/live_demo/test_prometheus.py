"""A real Prometheus scrapes the demo: all panels of the dashboards have data, and all alerts can be evaluated."""

import asyncio
import itertools
import math
import re
import signal
import socket
import sys
from contextlib import asynccontextmanager
from pathlib import Path

import aiohttp
import pytest

from edge.demo.cities import CITIES
from edge.demo.reserved_ports import reserve_port
from edge.model import Address
from helm.alerts import alerts_of_hosts
from monitoring.boards import (
    BOARDS,
    ONLY_IN_LARGE_ZONES,
    ONLY_WITH_BALANCERS,
    ONLY_WITH_DNS,
    ONLY_WITH_FAULTS,
    ONLY_WITH_SERVICES,
    ONLY_WITH_TOKENS,
    filled,
    queries_of,
)
from monitoring.prometheus import Prometheus, Settings, seen_by, started
from needs import needs
from programs import Process, run_edge
from wait import PATIENCE_S, until

pytestmark = needs("prometheus")

ROOT = Path(__file__).resolve().parents[2]
NAMES = {city.name for city in CITIES}
SCRAPES = 3  # of every node before the first query
# Queries without data while nothing fails, by panel and legend; the test causes these faults.
WITH_JUNK_AND_HANGING_ORIGIN = {
    ("Datagrams dropped", "{{reason}}"),
    ("Failures by reason", "fill: {{reason}}"),
}
WITHOUT_DATA = {
    *ONLY_WITH_FAULTS,
    *ONLY_IN_LARGE_ZONES,
    *ONLY_WITH_BALANCERS,
    *ONLY_WITH_DNS,
    *ONLY_WITH_SERVICES,
    *ONLY_WITH_TOKENS,
    # The demo has no nginx.
    ("nginx, by what its cache did", "{{reason}}"),
    *(("Worker requests", legend) for legend in ("{{reason}}", "connections dropped by nginx")),
    *(("Worker processes", legend) for legend in ("running", "restarts")),
    # The CDN that the test adds has no players and gets no purges.
    *queries_of("Throughput of players at CDNs", "Purges at CDNs"),
    *queries_of("Purges that wait for CDNs", "Oldest purge that waits"),
}


async def wait_for_scrapes(prometheus, count):
    """Wait until every node has been scraped so often."""

    async def all_scraped():
        return len(await prometheus.ask(f"count_over_time(edge_node_info[2m]) >= {count}")) == len(CITIES)

    await until(all_scraped, every_s=0.5)


async def queries_without_data(prometheus):
    """Panel and legend of the queries that return no number."""
    empty = set()
    values = {"cluster": "demo", "zone": ".*", "node": "pune", "__rate_interval": "15s"}
    for board in BOARDS:
        for panel in board.panels():
            for target in panel["targets"]:
                series = await prometheus.ask(filled(target["expr"], **values))
                if not any(math.isfinite(float(one["value"][1])) for one in series):
                    empty.add((panel["title"], target["legendFormat"]))
        for annotation in board.json()["annotations"]["list"]:
            await prometheus.ask(annotation["expr"])
    return empty


async def variable_values(prometheus):
    """The choices that the variables of the dashboards offer."""
    values = {}
    for variable in BOARDS[-1].json()["templating"]["list"]:
        if variable["type"] == "query":
            definition = variable["definition"].removeprefix("label_values(").removesuffix(")")
            query, label = definition.split(", ")
            series = await prometheus.ask(filled(query, cluster="demo", zone=".*"))
            values[variable["name"]] = {one["metric"][label] for one in series}
    return values


def test_listed_queries_exist():
    panels = [panel for board in BOARDS for panel in board.panels()]
    queries = {(panel["title"], target["legendFormat"]) for panel in panels for target in panel["targets"]}
    assert queries >= WITHOUT_DATA


@pytest.mark.nightly
async def test_all_panels_have_data_and_all_alerts_are_evaluated(demo, http, tmp_path):
    added = await run_edge(
        "cdns", "add", "spare", f"--url={demo.url}", "--role=failover", f"--admin={demo.url}"
    )
    assert added.exit_code == 0, added.output
    seen = await seen_by(http, demo.url)
    assert seen.admins.keys() == NAMES
    async with started(http, seen, Settings(tmp_path, reserve_port(), every_s=1)) as (prometheus, _):
        await wait_for_scrapes(prometheus, SCRAPES)
        assert await variable_values(prometheus) == {"cluster": {"demo"}, "zone": NAMES, "node": NAMES}

        async def all_have_data():
            return await queries_without_data(prometheus) <= WITHOUT_DATA

        async with events_and_redirects(http, demo.url):
            await until(all_have_data, every_s=1)
        await check_alerts(prometheus)
        await check_panels_with_faults(prometheus, demo)


@asynccontextmanager
async def events_and_redirects(http, admin):
    """Create an event and ask every node for a route, each second, for the duration of the context."""

    async def send_requests():
        for number in itertools.count():
            async with http.post(
                f"{admin}/v1/events", json={"key": f"ball-{number}", "ttl_s": 60}
            ) as created:
                assert created.status == 202, await created.text()
            async with http.get(f"{admin}/v1/view") as view:
                members = (await view.json())["members"]
            for member in members:
                url = f"{member['public']}/v1/route?path=/live/main.m3u8"
                async with http.get(url, allow_redirects=False) as route:
                    assert route.status == 302, await route.text()
            await asyncio.sleep(1)

    task = asyncio.create_task(send_requests())
    try:
        yield
    finally:
        if task.done():
            task.result()  # raises the reason
        task.cancel()


async def check_alerts(prometheus):
    """All alerts of the chart are evaluated without error, and none fires."""

    async def evaluated():
        rules = await prometheus.rules()
        return None if any(rule["health"] == "unknown" for rule in rules) else rules

    rules = await until(evaluated, every_s=0.5)
    assert {rule["name"] for rule in rules} == {alert["alert"] for alert in alerts_of_hosts()}
    for rule in rules:
        assert rule["health"] == "ok", rule.get("lastError")
        assert rule["state"] != "firing", rule["name"]


async def check_panels_with_faults(prometheus, demo):
    """Invalid datagrams and origins that hang appear in their panels."""
    commands = {process: process.cmdline() for process in demo.children()}
    origins = [process for process, command in commands.items() if "origin" in command]
    flag = "--gossip-bind="  # the node's own port: the relay drops invalid datagrams
    bind = next(
        argument for command in commands.values() for argument in command if argument.startswith(flag)
    )
    gossip = Address.parse(bind.removeprefix(flag), flag)

    async def panels_have_data():
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sock:
            sock.sendto(b"junk", gossip)
        return not await queries_without_data(prometheus) & WITH_JUNK_AND_HANGING_ORIGIN

    for origin in origins:
        origin.suspend()
    try:
        await until(panels_have_data, every_s=1)
    finally:
        for origin in origins:
            origin.resume()


@pytest.mark.nightly
async def test_make_monitoring_prints_its_url_and_ends_with_ctrl_c(demo, http, tmp_path):
    script = str(ROOT / ".ci/monitor.py")
    monitor = Process("monitor", tmp_path, sys.executable, script, f"--admin={demo.url}", "--every-s=1")
    try:
        await monitor.wait_for_output("Ctrl-C ends it")
        url = re.search(r"Prometheus +(http://\S+)", monitor.output)[1]
        await wait_for_scrapes(Prometheus(http, url), 1)
        monitor.popen.send_signal(signal.SIGINT)
        assert await asyncio.to_thread(monitor.popen.wait, PATIENCE_S) == 0
        with pytest.raises(aiohttp.ClientConnectionError):
            await http.get(f"{url}/-/ready")
        assert monitor.output.endswith("Prometheus has ended\n")
    finally:
        monitor.stop()
