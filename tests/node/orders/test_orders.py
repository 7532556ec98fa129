"""What a node has acknowledged outlives its process, and a state file that fails does not stop it."""

import asyncio
import json
import os
import sqlite3
import time
from contextlib import closing

import pytest

from cache.fake_origin import SEGMENT
from edge.model import ConfigError
from edge.node.orders import store as order_store
from edge.state.orders.revocations import Revocations
from http_client import fetch, metric_lines
from programs import run_edge
from running_node import joined
from wait import until

LENIENT = {"Cache-Control": "max-age=3600, stale-while-revalidate=3600, stale-if-error=3600"}
FINAL = {"name": "final", "expected_peak": 1000}


@pytest.fixture
def start(running, tmp_path):
    """Starts a node with a disk cache, and with the same folder each time."""

    async def start(name, **settings):
        running.nodes = {one: node for one, node in running.nodes.items() if not running.tasks[one].done()}
        folder = str(tmp_path / name)
        return await running.start(name, cache__disk_path=folder, cache__peer_fill="false", **settings)

    return start


async def post(http, node, path, **fields):
    async with http.post(node.member.admin + path, json=fields) as answer:
        assert answer.status == 202, await answer.text()
        return await answer.json()


async def body(http, node, path=SEGMENT):
    return (await fetch(http, node.member.public + path)).body


async def store_old(http, origin, node, path=SEGMENT):
    """Let a node store an object, which then changes at the origin."""
    origin.serve(path, b"old", LENIENT)
    assert await body(http, node, path) == b"old"
    await until(lambda: node.cache.counters.disk_written)
    origin.serve(path, b"new", LENIENT)


def keys(node):
    return [one["key"] for one in node.events.to_json()]


def texts(node):
    return " ".join(event.text for event in node._history if event.kind == "state")


async def test_settings_outlive_a_crash_of_all_nodes(running, start, http):
    pune = await start("pune")
    answers = [
        await post(http, pune, "/v1/schedule", at=time.time() + 3600, **FINAL),
        await post(http, pune, "/v1/origins", add="http://127.0.0.1:1"),
        await post(http, pune, "/v1/cdns", add="backup", url="https://cdn.example.com"),
        await post(http, pune, "/v1/monsoon", level=2),
    ]
    assert [(one["stored"], one["reached"]) for one in answers] == 4 * [(True, ["pune"])]
    await running.crash("pune")
    pune = await start("pune")
    assert [one.name for one in pune.schedule.events] == ["final"]
    assert "http://127.0.0.1:1" in (await fetch(http, pune.member.admin + "/v1/origins")).body.decode()
    assert [one.cdn.name for one in pune.cdns.selector.states] == ["backup"]
    assert pune.monsoon.level == 2


async def test_event_far_ahead_is_renewed(running, http):
    pune = await running.start("pune")
    await post(http, pune, "/v1/schedule", at=time.time() + 30 * 86_400, **FINAL)
    await post(http, pune, "/v1/schedule", at=time.time() + 3600, **FINAL | {"name": "today"})
    far, near = pune.gossip.durables()
    pune.events.renew(pune.order_effects, time.time() + 4 * 86_400)
    assert pune.gossip.durables()[0] == near
    assert pune.gossip.durables()[1].at > far.at
    assert [one.name for one in pune.schedule.events] == ["today", "final"]


@pytest.mark.parametrize("kept", [1000, 2], ids=["catches up", "revalidates"])
async def test_node_serves_nothing_that_was_purged_while_it_was_away(running, start, origin, http, kept):
    pune, agra = await start("pune"), await start("agra")
    await joined(pune, agra)
    await store_old(http, origin, agra)
    await running.crash("agra")
    pune.gossip.purges.streams.records_max = kept
    await post(http, pune, "/v1/purge", url=SEGMENT)
    for number in range(3):
        await post(http, pune, "/v1/purge", urls=[f"/{number}/a", f"/{number}/b"])
    await running.crash("pune")
    await start("pune")
    agra = await start("agra")
    assert await body(http, agra) == b"new"
    assert agra.gossip.purges.gaps == (kept == 2)


async def test_first_node_without_seeds_asks_its_former_peers(running, start, origin, http):
    pune, agra = await start("pune"), await start("agra")
    await joined(pune, agra)
    await store_old(http, origin, pune)
    await running.stop("pune")
    await post(http, agra, "/v1/purge", url=SEGMENT)
    pune = await start("pune", gossip__seeds="")
    assert (await body(http, pune), pune.gossip.purges.gaps) == (b"new", 0)


async def test_node_is_not_ready_until_it_gives_up_on_its_peers_and_then_may_serve_stale(
    running, start, origin, http
):
    pune, agra = await start("pune"), await start("agra")
    await joined(pune, agra)
    await store_old(http, origin, agra)
    await running.stop("agra")
    await running.stop("pune")
    await origin.stop()
    starting = asyncio.create_task(start("agra"))
    await asyncio.sleep(2)
    agra = running.nodes["agra"]
    assert (await fetch(http, agra.member.admin + "/readyz")).body == b"catching up on purges\n"
    assert agra.gossip.load_of("agra").health == 0
    await starting
    assert (await body(http, agra), agra.cache.counters.stale_served) == (b"old", 1)


async def test_node_that_finds_no_peer_asks_the_origin_before_it_serves(running, start, origin, http):
    pune, agra = await start("pune"), await start("agra")
    await joined(pune, agra)
    await store_old(http, origin, agra)
    await running.stop("agra")
    await running.stop("pune")
    assert await body(http, await start("agra")) == b"new"


async def test_node_that_never_had_peers_keeps_its_objects_and_repeats_no_purge(running, start, origin, http):
    pune = await start("pune")
    await post(http, pune, "/v1/purge", prefix="/")
    await store_old(http, origin, pune)
    await running.stop("pune")
    pune = await start("pune")
    assert (await body(http, pune), keys(pune)) == (b"old", ["prefix:/"])


async def test_disk_that_was_not_in_use_during_a_purge_is_revalidated(running, start, origin, http, tmp_path):
    state = {"node__state_path": str(tmp_path / "state")}
    await store_old(http, origin, await start("pune", **state))
    await running.stop("pune")
    await post(http, await running.start("pune", gossip__seeds="", **state), "/v1/purge", url=SEGMENT)
    await running.stop("pune")
    assert await body(http, await start("pune", **state)) == b"new"


async def test_longest_url_can_be_purged_on_all_nodes(start, origin, http):
    path = "/" + 4091 * "x" + ".mp4"
    pune, agra = await start("pune"), await start("agra")
    await joined(pune, agra)
    await store_old(http, origin, agra, path)
    result = await run_edge("purge", "--url", path, f"--admin={pune.member.admin}")
    assert (result.exit_code, result.stderr) == (0, "")
    assert await body(http, agra, path) == b"new"


def overwrite(path, at):
    with path.open("r+b") as file:
        file.seek(at)
        file.write(300 * b"\xa5")


def change_a_purge(path):
    path.write_bytes(path.read_bytes().replace(b"url:/a", b"url:/b"))


def execute(path, statement):
    with closing(sqlite3.connect(path)) as db:
        db.execute(statement)


DAMAGES = {
    "header": lambda path: overwrite(path, 0),
    "page": lambda path: overwrite(path, 4096),
    "truncated": lambda path: os.truncate(path, 5000),
    "one byte": change_a_purge,
    "table": lambda path: execute(path, "DROP TABLE events"),
}


@pytest.mark.parametrize("damage", DAMAGES)
async def test_damaged_file_is_replaced_from_peers(running, start, http, tmp_path, damage):
    pune, agra = await start("pune"), await start("agra")
    await joined(pune, agra)
    await post(http, agra, "/v1/purge", url="/a")
    await post(http, agra, "/v1/events", key="toss")
    await running.stop("agra")
    DAMAGES[damage](tmp_path / "agra/state.db")
    agra = await start("agra")
    assert f"{tmp_path}/agra/state.db is damaged (" in texts(agra)
    await until(lambda: [one["reached"] for one in agra.events.to_json()] == 2 * [["agra", "pune"]])
    await running.end()
    assert keys(await start("agra")) == ["url:/a", "toss"]


async def test_file_of_a_newer_version_is_left_alone(running, start, http, tmp_path):
    await start("pune")
    await running.stop("pune")
    execute(path := tmp_path / "pune/state.db", "PRAGMA user_version = 2")
    before = path.read_bytes()
    answer = await post(http, await start("pune"), "/v1/purge", url="/a")
    assert "it has format 2, which needs a newer version" in answer["not_stored"]
    assert path.read_bytes() == before


async def test_file_of_another_cluster_is_not_used(running, start, http):
    await post(http, await start("pune"), "/v1/monsoon", level=2)
    await running.stop("pune")
    pune = await start("pune", node__cluster="other")
    assert keys(pune) == []
    assert "belongs to cluster edge" in texts(pune)


async def test_read_only_file_is_read_reported_and_written_when_it_can_be(running, start, http, tmp_path):
    await post(http, await start("pune"), "/v1/events", key="before")
    await running.stop("pune")
    path = tmp_path / "pune/state.db"

    def set_write_version(version):  # above 2, SQLite opens a file read-only, also for root
        with path.open("r+b") as file:
            file.seek(18)
            file.write(bytes([version]))

    set_write_version(3)
    pune = await start("pune")
    result = await run_edge("event", "during", f"--admin={pune.member.admin}")
    assert result.exit_code == 1
    assert (
        f"edge: not stored: {path} cannot be written (attempt to write a readonly database)" in result.stderr
    )
    assert "edge_state_stored 0.0" in await metric_lines(http, pune)
    set_write_version(2)
    await asyncio.sleep(order_store.RETRY_S)
    await until(lambda: "are stored in" in texts(pune))
    await running.crash("pune")
    assert keys(await start("pune")) == ["before", "during"]


async def test_command_says_if_there_is_no_folder(running):
    pune = await running.start("pune")
    result = await run_edge("purge", "--url=/a", f"--admin={pune.member.admin}")
    assert (result.exit_code, result.stderr) == (0, f"edge: not stored: {order_store.NO_FOLDER}\n")
    result = await run_edge("purge", "--url=/a", "--output=json", f"--admin={pune.member.admin}")
    assert (json.loads(result.stdout)["not_stored"], result.stderr) == (order_store.NO_FOLDER, "")


async def test_two_nodes_cannot_share_a_folder(running, tmp_path):
    await running.start("pune", node__state_path=str(tmp_path))
    config = running.nodes["pune"].config
    second = order_store.OrderStore(config, running.nodes["pune"].gossip, Revocations(), lambda _: None)
    with pytest.raises(ConfigError, match=r"node.state_path: .* is used by another process"):
        await second.open()


async def test_file_keeps_only_the_latest_purges(running, start, http, tmp_path):
    pune = await start("pune")
    pune.gossip.purges.streams.records_max = 10
    for number in range(10):
        await post(http, pune, "/v1/purge", urls=[f"/{number}/{one}" for one in range(5)])
    await running.stop("pune")
    streams = (await start("pune")).gossip.purges.streams
    assert (len(streams), streams.serial) == (10, 50)


@pytest.mark.nightly
async def test_purge_of_a_file_of_urls(start, origin, http, tmp_path):
    pune, agra = await start("pune"), await start("agra")
    await joined(pune, agra)
    await store_old(http, origin, agra)
    file, command = tmp_path / "urls", ("purge", "--wait", f"--admin={pune.member.admin}", "--urls")
    file.write_text(f"/a\n\ncdn.example.com{SEGMENT}\n")
    result = await run_edge(*command, str(file))
    assert (result.exit_code, keys(pune)) == (2, [])
    assert f"{file}, line 3: " in result.stderr
    file.write_text(
        "\r\n".join(["# changed", *(f"/{number}" for number in range(1001)), SEGMENT]), "utf-8-sig"
    )
    result = await run_edge(*command, str(file))
    assert result.exit_code == 0
    assert f"purge url:{SEGMENT} and 1001 more: applied by 2 of 2 members" in result.stdout
    assert await body(http, agra) == b"new"


async def test_purge_names_the_services_that_need_their_host(start, tmp_path):
    (tmp_path / "services.toml").write_text('[[services]]\nname = "tv"\nhosts = ["tv.example.com"]\n')
    pune = await start("pune", cache__services_file=str(tmp_path / "services.toml"))
    command = ("purge", f"--admin={pune.member.admin}", "--url")
    assert "not purged in the services tv;" in (await run_edge(*command, "/a")).stdout
    assert "not purged" not in (await run_edge(*command, "https://tv.example.com/a")).stdout
    assert set(keys(pune)) == {"url:/a", "url:/@tv/a"}


async def test_batch_with_an_invalid_path_purges_nothing(running, http):
    pune = await running.start("pune")
    async with http.post(pune.member.admin + "/v1/purge", json={"urls": ["/a", "/../b"]}) as answer:
        assert (answer.status, keys(pune)) == (400, [])


@pytest.mark.parametrize(("token", "status"), [("a long random word", 202), ("wrong", 401)])
async def test_largest_batch_gets_its_response(running, http, tmp_path, token, status):
    (tmp_path / "token").write_text("a long random word")
    pune = await running.start("pune", admin__token_file=str(tmp_path / "token"))
    batch = {"urls": [f"/{number}/{1000 * 'x'}" for number in range(1000)]}
    headers = {"Authorization": f"Bearer {token}"}
    async with http.post(pune.member.admin + "/v1/purge", json=batch, headers=headers) as answer:
        assert answer.status == status
