"""Scheduled events on running nodes, also with wrong clocks."""

import asyncio
import time

import pytest

from cache.fake_origin import MEDIA_PLAYLIST, PLAYLIST
from http_client import fetch, metric_lines
from wait import until

SKEWS_S = (0.0, -4.0, 3.0, 0.4, -0.3, 5.0, -5.0, 1.0)
ZONES = ("west", "north")


@pytest.fixture
def origin(origin):
    origin.serve(PLAYLIST, MEDIA_PLAYLIST, {"Content-Type": "application/vnd.apple.mpegurl"})
    return origin


async def cluster(running):
    """Eight nodes whose clocks are up to 5 s wrong, and which have measured each other's clocks."""
    running.ahead_s = {f"edge-{number}": ahead_s for number, ahead_s in enumerate(SKEWS_S)}
    nodes = [
        await running.start(
            name,
            node__zone=ZONES[number % 2],
            node__capacity="100000",
            schedule__prewarm_lead_s="1",
            schedule__tempo_lead_s="2",
        )
        for number, name in enumerate(running.ahead_s)
    ]
    await until(lambda: all(knows_all(node) for node in nodes), 30)
    return nodes


def knows_all(node):
    view = node.gossip.view()
    linked = [one for one in view.nodes if one.link and one.link.clock_ahead_s]
    with_capacity = [one for one in view.alive if one.load and one.takes_viewers]
    return len(with_capacity) == len(SKEWS_S) and len(linked) >= len(SKEWS_S) - 1


def reports(node, words):
    return [one for one in node._history if one.kind == "schedule" and words in one.text]


async def test_nodes_with_wrong_clocks_start_together_after_prefetching(running, origin, http):
    nodes = await cluster(running)
    cluster_s = nodes[3].schedule.wall_ms() / 1000
    asked = {"name": "final", "at": cluster_s + 4, "expected_peak": 1_000_000, "paths": [PLAYLIST]}
    begun = time.time()
    async with http.post(f"{nodes[3].member.admin}/v1/schedule", json=asked) as answer:
        assert answer.status == 202
        event = await answer.json()
    assert (
        event["verdict"]["text"] == "capacity is 500.0 K viewers short: add 6 nodes of 100,000 viewers each"
    )
    await until(lambda: all(node.schedule.events for node in nodes))
    assert not origin.counts[PLAYLIST]
    await until(lambda: all(reports(node, "begins in") for node in nodes), 10)
    await until(lambda: nodes[0].gossip.state_figures()["tick_seconds"] <= 0.06)
    await until(lambda: all(reports(node, "final begins") and start_reports(node) for node in nodes), 10)
    starts = sorted(start_reports(node)[0].time for node in nodes)
    assert starts[-1] - starts[0] < 0.5  # 0.02 on an idle machine; the clocks differ by 10 s
    assert starts[0] - begun == pytest.approx(4, abs=1)
    assert 1 <= origin.counts[PLAYLIST] <= 2 * len(ZONES) * 2


def start_reports(node):
    return [one for one in reports(node, "final begins") if one.text == "final begins"]


async def test_event_can_be_listed_and_removed_at_any_node(running, http):
    one, other = await running.start_nodes("a", "b", node__zone="west")
    asked = {"name": "final", "at": time.time() + 600, "expected_peak": 500, "zones": {"west": 1.0}}
    assert (await fetch(http, f"{one.member.admin}/v1/schedule", "POST", json=asked)).status == 202
    await until(lambda: other.schedule.events)
    async with http.get(f"{other.member.admin}/v1/schedule") as answer:
        [listed] = (await answer.json())["events"]
    assert (listed["name"], listed["by"], listed["phase"]) == ("final", "a", "waits")
    assert listed["zones"]["west"]["text"].startswith("capacity is sufficient")
    assert "edge_schedule_needed_streams 610.0" in await metric_lines(http, other)
    assert (await fetch(http, f"{other.member.admin}/v1/schedule/final", "DELETE")).status == 202
    await until(lambda: not one.schedule.events)
    answer = await fetch(http, f"{other.member.admin}/v1/schedule/final", "DELETE")
    assert (answer.status, b"no event is called" in answer.body) == (400, True)


async def test_node_that_starts_later_prefetches_too(running, origin, http):
    one = await running.start("a")
    asked = {"name": "final", "at": time.time() - 5, "expected_peak": 5, "paths": [PLAYLIST]}
    assert (await fetch(http, f"{one.member.admin}/v1/schedule", "POST", json=asked)).status == 202
    await until(lambda: origin.counts[PLAYLIST] == 1)
    later = await running.start("b")
    await until(lambda: reports(later, "final begins"))
    await asyncio.wait_for(until(lambda: origin.counts[PLAYLIST] == 2), 5)
