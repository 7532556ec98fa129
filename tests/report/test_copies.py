"""A report outlives the nodes that have recorded it, and counts nothing twice."""

import asyncio
import shutil
import sqlite3
import time
from contextlib import closing

import pytest

from edge.report.copies import AT_ONCE, EVERY_S, HAND_OVER_S
from edge.report.records import BLOCK_S
from edge.state.viewers.usage import Usage
from encoders.conftest import processes, workers  # noqa: F401
from report.recording import MAIN, VIEWER_BYTES, divided, kill, missing, next_step, post, watch
from running_node import joined

ZONES = {"a": "pune", "b": "pune", "c": "pune", "d": "agra", "e": "agra", "f": "agra"}


@pytest.fixture
def begin(start, processes, tmp_path):  # noqa: F811
    """Starts nodes with empty folders, as pods without volumes have them."""

    async def begin(names):
        for name in names:
            shutil.rmtree(tmp_path / name, ignore_errors=True)
        return [await start(name, node__zone=ZONES[name], **processes()) for name in names]

    return begin


@pytest.fixture
def match(begin, report):
    """Plays 10 s. Returns a function that checks a node's report on them."""

    async def match(names):
        await joined(*(nodes := await begin(names)))
        since = await next_step()
        await watch(nodes, 10, {MAIN: 60})
        before = await report(nodes[0], since=since, until=since + 20)
        assert before.total.sent_bytes == pytest.approx(600 * VIEWER_BYTES)

        async def check(node):
            after = await report(node, since=since, until=before.end)
            assert (after.total, after.streams, after.zones) == (before.total, before.streams, before.zones)
            assert (after.missing, after.nodes) == ([], list(names))
            return after

        return check

    return match


@pytest.mark.parametrize(
    ("names", "workers"), [("ab", 0), ("ad", 2), pytest.param("abcdef", 0, marks=pytest.mark.nightly)]
)
async def test_report_is_whole_after_rolling_updates_without_volumes(running, begin, match, names):
    check = await match(names)
    for name in 2 * names:
        await running.stop(name)
        await check(*await begin(name))


@pytest.mark.sim
async def test_report_is_whole_after_scaling_down_at_once(running, match):
    check = await match("abcde")
    await asyncio.gather(*map(running.stop, "bcde"))
    await check(running.nodes["a"])


@pytest.mark.sim
async def test_report_is_whole_after_three_nodes_die_and_later_the_last(running, begin, match):
    check = await match("abcd")
    await asyncio.sleep(2 * EVERY_S)
    for name in "abc":
        await kill(running, name)
    await asyncio.sleep(10)
    await check(running.nodes["d"])
    [new] = await begin("a")
    await asyncio.sleep(EVERY_S + 2)
    await kill(running, "d")
    await asyncio.sleep(5)
    await check(new)


async def test_node_that_dies_loses_only_its_last_seconds_and_the_report_says_so(running, begin, report):
    await joined(*(nodes := await begin("ab")))
    since = await next_step()
    await watch(nodes[1:], 50, {MAIN: 1})
    await kill(running, "b")
    await asyncio.sleep(20)
    found = await report(nodes[0], since=since)
    [gap] = found.missing
    lost_s = 50 - found.total.sent_bytes / VIEWER_BYTES
    assert lost_s <= EVERY_S + 2
    assert (gap.node, gap.reason, gap.start) == ("b", "gone", pytest.approx(since + 50 - lost_s, abs=2))


@pytest.mark.sim
async def test_no_side_of_a_partition_counts_anything_twice(running, match, report):
    check = await match("abde")
    nodes = list(running.nodes.values())
    await asyncio.sleep(EVERY_S)
    since = await next_step()
    with divided(nodes, ZONES.get):
        await watch(nodes, 30, {MAIN: 4})
        await check(running.nodes["a"])
        await check(running.nodes["e"])
    await joined(*nodes)
    found = await report(nodes[0], since=since)
    assert (found.total.sent_bytes, found.missing) == (pytest.approx(120 * VIEWER_BYTES), [])


async def test_copy_counts_in_place_of_a_damaged_record(running, start, match, tmp_path):
    check = await match("ab")
    await running.stop("a")
    with closing(sqlite3.connect(tmp_path / "a/report.db", isolation_level=None)) as db:
        db.execute("UPDATE records SET sums = 'x' WHERE cluster = 'edge'")
    found = await check(await start("a", node__zone="pune"))
    assert found.notes[0].startswith("Records at a were damaged")


async def test_long_history_is_given_once_and_then_only_what_is_new(running, begin, report, monkeypatch):
    [old] = await begin("a")
    blocks = 3 * AT_ONCE
    since = int(time.time() // BLOCK_S - blocks - 1) * BLOCK_S
    for at_s in range(since, since + blocks * BLOCK_S, BLOCK_S):
        old.recorder.add_usage(Usage(at_s, at_s + 60, {MAIN: 1}, {}))
    [new] = await begin("b")
    given = []
    give = old.serving.queries.handlers["report-records"]

    async def counted(argument):
        given.extend(row.block for row in await give(argument))
        return await give(argument)

    monkeypatch.setitem(old.serving.queries.handlers, "report-records", counted)
    await asyncio.sleep(3 * EVERY_S + 5)
    assert sum(block < since // BLOCK_S + blocks for block in given) == blocks
    assert len(given) <= blocks + 5
    await running.stop("a")
    assert (await report(new, since=since)).total.viewer_minutes == blocks


async def test_members_that_take_no_copies_are_passed_over(running, match):
    check = await match("abcde")
    for name in "bcd":
        del running.nodes[name].serving.queries.handlers["report-offer"]
    await running.stop("a")
    await check(running.nodes["e"])


async def test_member_that_hangs_delays_a_shutdown_only_briefly(running, match):
    check = await match("abc")
    running.nodes["b"].serving.queries.handlers["report-offer"] = lambda _: asyncio.sleep(8)
    began = time.monotonic()
    await running.stop("a")
    assert time.monotonic() - began < HAND_OVER_S + 2
    await check(running.nodes["c"])


async def test_event_is_found_by_name_after_all_its_nodes_have_gone(running, begin, report, http):
    [old] = await begin("a")
    at = await next_step() + 10
    await post(http, old, "/v1/schedule", name="final", at=at, expected_peak=10, duration_s=10)
    await watch([old], 25, {MAIN: 6})
    [new] = await begin("b")
    await running.stop("a")
    found = await report(new, event="final")
    assert (found.total.viewer_minutes, missing(found)) == (1, [])


@pytest.mark.parametrize("argument", ["", "!", "AAAA", "eJwDAAAAAAE="])
async def test_malformed_questions_get_nothing(begin, argument):
    [node] = await begin("a")
    handlers = node.serving.queries.handlers
    assert not await handlers["report-offer"](argument)
    assert not await handlers["report-records"](argument)
    assert not await handlers["report-overview"](f"0-10~{argument}")
