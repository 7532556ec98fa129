"""Exit status 0 means that an order is stored, and that all members have applied it."""

import asyncio
import sqlite3
from contextlib import closing

import pytest

from edge.cli import client
from edge.model import Status
from programs import run_edge
from wait import until

ORDERS = [
    "purge --url /a",
    "revoke subscriber asha",
    "event cue --wait 2",
    "members forget goa",
    "monsoon on",
    "monsoon off",
    "origins add http://127.0.0.1:1",
    "origins reset http://127.0.0.1:1",
    "cdns add spare --url http://127.0.0.1:1",
    "cdns remove spare",
    "schedule add final --at +2h --expected-peak 10",
    "schedule remove final",
    "prewarm /a --at +1h",
    "prewarm /a --cancel",
]


async def edge(node, command):
    return await run_edge(*command.split(), f"--admin={node.member.admin}")


async def start_after_goa(running, **settings):
    """Start a node that knows a member that has left."""
    pune = await running.start("pune", **settings)
    await running.start("goa")
    await until(lambda: pune.gossip.status_of("goa") is Status.ALIVE)
    await running.stop("goa")
    await until(lambda: pune.gossip.status_of("goa") is Status.LEFT)
    return pune


async def test_node_without_a_folder_succeeds(running):
    pune = await start_after_goa(running)
    for command in ORDERS:
        result = await edge(pune, command)
        assert (result.exit_code, "has no folder" in result.stderr) == (0, True), command


@pytest.mark.parametrize("output", ["table", "json"])
async def test_order_that_the_disk_has_not_stored_fails(running, tmp_path, output):
    with closing(sqlite3.connect(tmp_path / "state.db")) as file:
        file.execute("PRAGMA user_version = 99")
    pune = await start_after_goa(running, node__state_path=str(tmp_path))
    for command in (*ORDERS, "purge --url /a --wait 0"):
        result = await edge(pune, f"{command} --output {output}")
        assert (result.exit_code, result.stderr.count("edge: not stored")) == (1, 1), command


async def test_order_fails_while_a_member_is_unreachable(running):
    pune = await start_after_goa(running)
    await running.start("delhi")
    await running.start("agra")
    await until(lambda: len(pune.gossip.view().alive) == 3)
    await running.crash("delhi")
    await until(lambda: pune.gossip.status_of("delhi") is Status.UNREACHABLE)
    for command in ORDERS:
        result = await edge(pune, command)
        assert (result.exit_code, "unreachable: delhi" in result.output) == (1, True), command
    for command in ("purge --url /a --wait 0", "event cue", "members forget delhi", "monsoon on"):
        assert (await edge(pune, command)).exit_code == 0, command


async def test_order_fails_if_a_member_has_just_been_lost(running, monkeypatch):
    monkeypatch.setattr("edge.cli.events.ORDER_WAIT_S", 0.2)
    pune, _ = await running.start_nodes("pune", "delhi")
    await running.crash("delhi")
    result = await edge(pune, "monsoon on")
    assert (result.exit_code, "edge: not confirmed yet: delhi" in result.stderr) == (1, True)


async def test_order_that_another_one_replaces_fails(running, monkeypatch):
    pune, delhi = await running.start_nodes("pune", "delhi")
    order_override = pune.monsoon.order_override
    loop = asyncio.get_running_loop()

    def request(*arguments, **options):
        """Let another operator be faster than the confirmation."""
        answer = client.request(*arguments, **options)
        if "key" in answer:
            loop.call_soon_threadsafe(order_override, {"level": 3})
            return answer | {"reached": ["pune"], "missing": ["delhi"]}
        return answer

    monkeypatch.setattr("edge.cli.events.request", request)
    result = await edge(pune, "monsoon on --level 1")
    assert (result.exit_code, "a later command at pune has replaced this one" in result.stderr) == (1, True)
    await until(lambda: delhi.monsoon.level == 3)
