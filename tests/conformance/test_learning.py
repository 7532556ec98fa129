"""Nodes without any numbers find their bandwidth, and the bitrates of their viewers' streams."""

import asyncio
import itertools
import math
import time
from contextlib import asynccontextmanager

import pytest

from conformance.conftest import BACKENDS
from conformance.zone import started_zone
from edge.net.tasks import cancel_and_wait
from http_client import Viewer, metric_lines
from programs import run_edge
from public.stream import HIGH, HLS, LOW, MAIN, MULTIVARIANT
from wait import until

BEHIND_PROXY = {"routing__trusted_proxies": "127.0.0.1"}
SEGMENT = bytes(37_500)  # of one second
LINK_KBPS = 4000  # for 12 viewers


class MockLink:
    """Stands for a link between a proxy and the viewers. Packets wait in one queue."""

    def __init__(self, kbps):
        self.kbps = kbps
        self._free_at = 0.0

    async def carry(self, size_bytes):
        now = time.monotonic()
        self._free_at = max(now, self._free_at) + 8 * size_bytes / 0.93 / 1000 / self.kbps
        await asyncio.sleep(self._free_at - now + 0.02)


@pytest.fixture(autouse=True)
async def _live_stream(origin):
    async def publish():
        for newest in itertools.count(10):
            origin.serve(f"/live/v240/{newest}.m4s", SEGMENT, {"Cache-Control": "max-age=60"})
            entries = "".join(
                f"#EXTINF:1,\n{number}.m4s\n" for number in range(max(10, newest - 5), newest + 1)
            )
            head = f"#EXTM3U\n#EXT-X-TARGETDURATION:1\n#EXT-X-MEDIA-SEQUENCE:{max(10, newest - 5)}\n"
            origin.serve(LOW, (head + entries).encode(), {"Cache-Control": "max-age=1"})
            await asyncio.sleep(1)

    origin.serve(MAIN, MULTIVARIANT, HLS)
    task = asyncio.create_task(publish())
    yield
    await cancel_and_wait(task)


async def watch(viewer, link, address):
    """Play the lowest rendition, as after a redirect."""
    fields = {"X_Forwarded_For": address}
    number = None
    while True:
        playlist = await viewer.get(LOW, **fields)
        await link.carry(len(playlist.body))
        newest = int(playlist.body.split()[-1].removesuffix(b".m4s"))
        number = number or newest
        if number > newest:
            await asyncio.sleep(0.5)
            continue
        await link.carry(len((await viewer.get(f"/live/v240/{number}.m4s", **fields)).body))
        number += 1
        await asyncio.sleep(0.5 if number > newest else 0)


@asynccontextmanager
async def crowd(http, url, link_kbps, address="198.18.{}.1", viewers=45):
    """Eight viewers, and after five seconds two more each second."""

    async def arrive():
        async with asyncio.TaskGroup() as group:
            for number in range(viewers):
                group.create_task(watch(Viewer(http, url), link, address.format(number + 1)))
                await asyncio.sleep(5 if number == 7 else 0.5 if number > 7 else 0.12)

    link = MockLink(link_kbps)
    task = asyncio.create_task(arrive())
    try:
        yield link
    finally:
        assert not task.done() or task.result()
        await cancel_and_wait(task)


def load_of(node):
    return node.serving.overload.judge.load


@pytest.mark.parametrize("settings", [BEHIND_PROXY])
async def test_a_node_learns_the_link_behind_its_proxy(subject, http):
    async with crowd(http, subject.url, LINK_KBPS):
        await until(lambda: load_of(subject.node).bandwidth_is == "learned", 40)
    assert load_of(subject.node).bandwidth_kbps == pytest.approx(LINK_KBPS, rel=0.15)


@pytest.mark.nightly
async def test_a_limit_is_forgotten_when_the_link_is_widened(running, http):
    node = await running.start("pune", **BEHIND_PROXY)
    async with crowd(http, node.member.public, LINK_KBPS) as link:
        await until(lambda: load_of(node).bandwidth_is == "learned", 40)
        link.kbps = math.inf
        await until(lambda: load_of(node).bandwidth_is == "unknown", 60)


@pytest.mark.parametrize(
    ("link_kbps", "address", "settings"),
    [
        pytest.param(math.inf, "198.18.{}.1", {}, id="a wide link"),
        pytest.param(LINK_KBPS, "198.18.0.{}", {}, id="one network"),
        pytest.param(LINK_KBPS, "198.18.{}.1", {"admission__kbps": "90000"}, id="a limit that is set"),
    ],
)
async def test_nothing_is_learned_with(running, http, link_kbps, address, settings):
    node = await running.start("pune", **BEHIND_PROXY, **settings)
    async with crowd(http, node.member.public, link_kbps, address):
        await asyncio.sleep(35)
        assert load_of(node).streams > 30
    assert load_of(node).bandwidth_kbps == int(settings.get("admission__kbps", 0))


async def test_a_limit_outlasts_a_restart_and_holds_for_the_zone(running, http, tmp_path):
    settings = BEHIND_PROXY | {"node__zone": "west", "node__state_path": str(tmp_path)}
    pune = await running.start("pune", **settings)
    async with crowd(http, pune.member.public, LINK_KBPS):
        kbps = await until(lambda: load_of(pune).bandwidth_kbps, 40)
    await running.stop("pune")

    pune = await running.start("pune", **settings)
    agra = await running.start("agra", node__zone="west")
    await running.start("delhi")
    await until(
        lambda: (
            [node.load and node.load.value.bandwidth_kbps for node in agra.gossip.view().nodes]
            == [kbps, 0, kbps]
        )
    )

    limits = f"{kbps / 1000:g} Mb/s learned (agra, pune); still unknown (delhi)"
    admin = ("--admin", agra.member.admin)
    assert f"Bandwidth     {limits}" in (await run_edge("top", "--once", *admin)).output
    for command in (("schedule", "status"), ("doctor", agra.member.public + LOW)):
        shown = " ".join((await run_edge(*command, *admin)).output.split())
        assert limits in shown
        assert "To teach it before a match, fill the link with `edge loadtest" in shown
    line = f'edge_bandwidth_limit_bits_per_second{{source="learned"}} {1000.0 * kbps:g}'
    assert line in await metric_lines(http, agra)


@pytest.mark.parametrize("backend", BACKENDS)
async def test_a_node_that_only_gets_redirected_viewers_knows_their_bitrates(
    backend, origin, running, http, tmp_path
):
    settings = BEHIND_PROXY | {"cache__origin": origin.url, "admission__kbps": "32100"}
    async with started_zone(backend, running, http, tmp_path, ["127.0.0.1"] * 2, **settings) as (
        entry,
        other,
    ):
        assert (await entry.get(MAIN)).status == 200
        async with crowd(http, other.url, math.inf, viewers=2):
            await until(
                lambda: (load_of(other.node).capacity, load_of(other.node).capacity_max) == (10, 88), 15
            )
    assert other.node.serving.overload.ladders.has_lower(HIGH)
    assert origin.counts[MAIN] == 1
