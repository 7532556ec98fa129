"""Revocations reach every node and outlive all of them, also when the streams no longer have them."""

import asyncio
import json
import sqlite3
from contextlib import closing

import pytest

from cache.fake_origin import SEGMENT
from edge.config import TOKEN_FIELD
from edge.node.orders import revocations
from edge.node.orders.revocations import CHECK_EVERY_S
from edge.public.origins.peers import PeerAuth
from edge.state.orders.revocations import NO_END, subscriber_id, token_id
from http_client import fetch
from programs import run_edge
from public.signing.signer import HOST, Signer
from running_node import joined
from wait import until


@pytest.fixture
def signer(tmp_path):
    return Signer(tmp_path)


@pytest.fixture
def start(running, tmp_path, signer):
    """Starts a node that requires tokens, with the same folder each time."""

    async def start(name, **settings):
        running.nodes = {one: node for one, node in running.nodes.items() if not running.tasks[one].done()}
        return await running.start(
            name,
            node__state_path=str(tmp_path / name),
            signing__keys_file=str(signer.file),
            signing__required_prefixes="/live/",
            signing__authority=HOST,
            admin__advertise="http://127.0.0.1:1",  # as on separate hosts, nodes cannot reach this port
            **settings,
        )

    return start


@pytest.fixture
def status(http, signer):
    async def status(node, subscriber):
        url = f"{node.member.public}{SEGMENT}?{TOKEN_FIELD}={signer.token(sub=subscriber)}"
        return (await fetch(http, url)).status

    return status


def admin_of(node):
    return f"http://{node.config.admin.bind}"


async def revoke(http, node, expected=202, **fields):
    async with http.post(f"{admin_of(node)}/v1/revocations", json=fields) as answer:
        assert answer.status == expected, await answer.text()
        return await answer.json() if expected == 202 else await answer.text()


async def push_out_of_streams(*nodes):
    for node in nodes:
        node.gossip.purges.streams.records_max = 1
    await nodes[0].events.create_purge({"urls": ["/a", "/b"]})
    await until(lambda: all(one.gossip.purges.streams.oldest > 2 for one in nodes))
    await asyncio.sleep(2)


@pytest.mark.nightly
async def test_100000_fit_and_survive_a_crash_of_all_nodes(start, running, http, status):
    nodes = [await start("pune"), await start("delhi")]
    await joined(*nodes)
    for batch in range(100):
        order = await revoke(http, nodes[0], subscribers=[f"{batch}-{number}" for number in range(1000)])
        await asyncio.sleep(0.1)  # for `admin.writes_per_s`
    assert order["stored"]
    await until(lambda: not nodes[0].events.find_purges(order["purge_id"])[0]["missing"])
    await push_out_of_streams(*nodes)
    await running.end()
    alone = await start("delhi")
    assert alone.serving.revocations.revoked == 100_000
    new = await start("goa")
    for node in (new, alone):
        assert [await status(node, name) for name in ("0-0", "99-999", "100-0")] == [403, 403, 200]


@pytest.mark.sim
async def test_node_that_was_away_learns_of_a_revocation_and_of_an_undo(start, running, http, status):
    pune, delhi = await start("pune"), await start("delhi")
    await revoke(http, pune, subscribers=["alice"])
    await until(lambda: delhi.serving.revocations.revoked)
    await running.stop("delhi")
    await revoke(http, pune, subscribers=["alice"], undo=True)
    await revoke(http, pune, subscribers=["bob"])
    await push_out_of_streams(pune)
    delhi = await start("delhi")
    assert [await status(delhi, name) for name in ("alice", "bob")] == [200, 403]
    await asyncio.sleep(2 * CHECK_EVERY_S)
    assert await status(pune, "alice") == 200


async def test_answer_without_the_clusters_key_is_not_used(start, http, status, monkeypatch):
    pune = await start("pune")
    await revoke(http, pune, subscribers=["alice"])
    await push_out_of_streams(pune)
    with monkeypatch.context() as patch:
        patch.setattr(PeerAuth, "sign_answer", lambda *_: "0" * 32)
        delhi = await start("delhi")
        assert delhi.serving.revocations.revoked == 0
    await until(lambda: delhi.serving.revocations.revoked, within_s=5)


async def test_revocation_ends_and_lasts_as_long_as_its_token(start, http, status, signer):
    pune = await start("pune")
    now = pune.events.wall_s()
    await revoke(http, pune, subscribers=["alice"], ttl_s=10)
    week = await revoke(http, pune, tokens=[signer.token(exp=int(now) + 7 * 86_400)])
    by_id = await revoke(http, pune, tokens=["0123456789abcdef"])
    assert week["until"] > now + 7 * 86_400
    assert by_id["until"] == NO_END
    assert await status(pune, "alice") == 403
    await asyncio.sleep(10 + CHECK_EVERY_S)
    assert await status(pune, "alice") == 200


async def test_wrong_or_too_many_change_nothing_and_no_token_is_repeated(start, http, signer, monkeypatch):
    pune, token = await start("pune"), signer.token()
    text = await revoke(http, pune, 400, tokens=[token, token[:50]])
    assert text.startswith("tokens[1]: is no token; give a token")
    monkeypatch.setattr(revocations, "REVOCATIONS_MAX", 1)
    assert "at most 1 ids" in await revoke(http, pune, 503, subscribers=["a", "b"])
    assert pune.serving.revocations.entries == {}
    await revoke(http, pune, tokens=[token])
    audit = (await fetch(http, f"{admin_of(pune)}/v1/audit")).body.decode()
    assert token_id(token) in audit
    assert token[:50] not in audit + text


async def test_undo_works_when_the_table_is_over_its_limit(start, http, monkeypatch):
    pune = await start("pune")
    await revoke(http, pune, subscribers=["a", "b"])
    monkeypatch.setattr(revocations, "REVOCATIONS_MAX", 1)  # as after orders on both sides of a partition
    await revoke(http, pune, subscribers=["a"], undo=True)
    assert pune.serving.revocations.revoked == 1


async def test_state_file_without_revocations_opens_whole(start, running, http, tmp_path):
    pune = await start("pune")
    await pune.events.acknowledge(pune.events.create_user_event({"key": "cue"}))
    await running.stop("pune")
    with closing(sqlite3.connect(tmp_path / "pune" / "state.db")) as db:
        db.execute("DROP TABLE revocations")
    pune = await start("pune")
    assert [one["key"] for one in pune.events.to_json()] == ["cue"]
    assert (await revoke(http, pune, subscribers=["alice"]))["stored"]


async def test_commands(start, signer, tmp_path):
    pune = await start("pune")

    async def edge(*arguments):
        return await run_edge(*arguments, "--admin", admin_of(pune))

    (tmp_path / "names").write_bytes("alice\r\n\r\nbjörn \r\n".encode("utf-8-sig"))
    done = await edge("revoke", "subscriber", "--from", str(tmp_path / "names"), "--for", "2h")
    assert done.output.startswith(
        f"revocation {subscriber_id('alice')} and 1 more: applied by 1 of 1 members\n"
    )
    listed = json.loads((await edge("revocations", "subscriber", "björn", "-o", "json")).output)
    assert [one["id"] for one in listed["revocations"]] == [subscriber_id("björn")]
    wrong = await edge("revoke", "token", signer.token(), "alice")
    assert (wrong.exit_code, wrong.output.partition(";")[0]) == (2, "edge: value 2: is no token")
    assert pune.serving.revocations.revoked == 2


async def test_long_list_waits_for_the_rate_limit(start, tmp_path):
    pune = await start("pune", admin__writes_burst="1", admin__writes_per_s="2")
    (tmp_path / "names").write_text("".join(f"{number}\n" for number in range(1001)))
    done = await run_edge(
        "revoke", "subscriber", "--from", str(tmp_path / "names"), "--admin", admin_of(pune)
    )
    assert (done.exit_code, pune.serving.revocations.revoked) == (0, 1001)


async def test_subscriber_is_given_by_name_id_or_token(start, http, status, signer):
    pune, like_an_id = await start("pune"), "0123456789abcdef"
    await revoke(http, pune, subscribers=[subscriber_id("a").upper(), signer.token(sub="b"), like_an_id])
    assert [await status(pune, name) for name in ("a", "b", like_an_id, "c")] == [403, 403, 403, 200]
    await revoke(http, pune, subscribers=["bjo\u0308rn"])
    assert await status(pune, "björn") == 403
    assert "names no subscriber" in await revoke(http, pune, 400, subscribers=[signer.token()])


@pytest.mark.parametrize("first", ["Unpaid in May", "# exported today"])
async def test_title_of_a_list_gets_a_warning(start, status, tmp_path, first):
    pune, file = await start("pune"), tmp_path / "names"
    file.write_text(f"{first}\nalice\n")
    done = await run_edge("revoke", "subscriber", "--from", str(file), "--admin", admin_of(pune))
    assert "line 1 may be a title or comment" in done.stderr
    assert [await status(pune, name) for name in (first, "alice")] == [403, 403]


async def test_list_that_fails_halfway_says_how_far_it_got(start, tmp_path, monkeypatch):
    pune, file = await start("pune"), tmp_path / "names"
    monkeypatch.setattr(revocations, "REVOCATIONS_MAX", 1500)
    file.write_text("".join(f"{number}\n" for number in range(2500)))
    done = await run_edge("revoke", "subscriber", "--from", str(file), "--admin", admin_of(pune))
    assert (done.exit_code, pune.serving.revocations.revoked) == (2, 1000)
    assert f"1,000 of 2,500 values were accepted: all before {file}, line 1001" in done.stderr


def test_token_is_found_in_a_path_whatever_its_seal_is(signer):
    token = signer.token(exp=2_000_000_000)
    url = f"https://tv.example.com/live/edge-token={'0' * 16}..{'1' * 16}.9.ey{'A' * 20}.{token}/7.m4s"
    assert revocations.read_token(url, "") == (token_id(token), 2_000_000_000)
