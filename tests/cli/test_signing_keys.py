"""`edge signing-keys`, with nodes that each have their own keys file."""

import asyncio
import json
import shutil
from functools import partial

import pytest

from cache.fake_origin import SEGMENT
from edge.config import TOKEN_FIELD
from edge.decide.orders.table import SIGNING_KEYS
from edge.node.orders.signing_key_orders import key_order
from edge.public.signing.keys import public_part, read_keys
from edge.state.viewers.token_use import WINDOW_S
from http_client import fetch
from programs import run_edge
from public.signing.signer import HOST, Signer
from running_node import joined
from wait import until


@pytest.fixture
def old(tmp_path):
    return Signer(tmp_path, "ES256", "old.json")


@pytest.fixture
def new(tmp_path):
    return Signer(tmp_path, "EdDSA", "new.json")


@pytest.fixture
def start(running, tmp_path, old):
    async def start(name, **settings):
        if not (file := tmp_path / f"{name}.json").exists():
            shutil.copy(old.file, file)
        node = await running.start(
            name,
            node__state_path=str(tmp_path / name),
            signing__keys_file=str(file),
            signing__required_prefixes="/live/",
            signing__authority=HOST,
            **settings,
        )
        await joined(*(one for key, one in running.nodes.items() if not running.tasks[key].done()))
        return node

    return start


@pytest.fixture
def play(http):
    async def play(node, signer, subscriber="asha"):
        token = signer.token(sub=subscriber, exp=2**32)
        return (await fetch(http, f"{node.member.public}{SEGMENT}?{TOKEN_FIELD}={token}")).status

    return play


async def edge(node, *arguments, status=0):
    result = await run_edge("signing-keys", *map(str, arguments), f"--admin={node.member.admin}")
    assert result.exit_code == status, result.output
    return result.output


def kids(node):
    return [key.kid for key in read_keys(node.config.signing.keys_file)]


async def test_key_is_removed_only_after_its_sessions_have_ended(start, play, old, new, caplog):
    pune, delhi = await start("pune"), await start("delhi")
    assert "only key" in await edge(pune, "remove", old.key.kid, "--force", status=2)
    assert await play(delhi, new) == 403
    await edge(pune, "add", new.file)
    assert "less than 30 s" in await edge(pune, "remove", old.key.kid, status=2)
    for viewer in ((delhi, new), (delhi, old), (delhi, old), (pune, old, "bala")):
        assert await play(*viewer) == 200
    keys = json.loads(await edge(pune, "list", "-o", "json"))["keys"]
    assert {key["id"]: key["sessions"] for key in keys} == {old.key.kid: 2, new.key.kid: 1}
    await asyncio.sleep(WINDOW_S / 2 - 5)
    assert "in use (sessions: 2)" in await edge(pune, "remove", old.key.kid, status=2)
    await asyncio.sleep(WINDOW_S / 2 + 5)
    assert await play(delhi, new) == 200
    await edge(pune, "remove", old.key.kid)
    assert kids(pune) == kids(delhi) == [new.key.kid]
    assert (await play(delhi, old), await play(delhi, new)) == (403, 200)
    assert "while in use" not in caplog.text


async def test_report_shows_a_forced_removal(start, play, old, new):
    pune = await start("pune")
    await edge(pune, "add", new.file)
    assert await play(pune, old) == 200
    await edge(pune, "remove", old.key.kid, "--force")
    await asyncio.sleep(3)
    result = await run_edge("report", "-o", "json", f"--admin={pune.member.admin}")
    assert f"an operator added signing key {new.key.kid}" in result.output
    assert f"an operator removed signing key {old.key.kid}" in result.output
    assert f"signing key {old.key.kid} was removed while in use" in result.output


async def test_node_that_was_away_gets_the_key_and_a_later_edit_stays(start, running, play, old, new, caplog):
    pune = await start("pune")
    await start("delhi")
    await running.stop("delhi")
    await edge(pune, "add", new.file)
    delhi = await start("delhi")
    assert await play(delhi, new) == 200
    shutil.copy(old.file, delhi.config.signing.keys_file)
    warning = f"signing key {new.key.kid} was removed while in use (sessions: 1)"
    await until(lambda: warning in caplog.text)
    assert any(warning in event.text for event in delhi._history)
    await running.stop("delhi")
    delhi = await start("delhi")
    await asyncio.sleep(5)
    assert kids(delhi) == [old.key.kid]
    await edge(pune, "add", new.file)
    assert await play(delhi, new) == 200


async def test_silent_member_blocks_a_removal_unless_it_is_forced(start, running, old, new, monkeypatch):
    monkeypatch.setattr("edge.cli.signing_keys.WAIT_S", 0)
    pune = await start("pune")
    await start("delhi")
    await running.crash("delhi")
    assert "not all members" in await edge(pune, "add", new.file, status=1)
    await asyncio.sleep(WINDOW_S)
    assert "delhi are not known, because it is unreachable" in await edge(
        pune, "remove", old.key.kid, status=2
    )
    assert "may still accept" in await edge(pune, "remove", old.key.kid, "--force", status=1)
    delhi = await start("delhi")
    await until(lambda: kids(pune) == kids(delhi) == [new.key.kid])


async def test_read_only_file_refuses_orders_and_reports_missed_ones(start, tmp_path, old, new, caplog):
    pune = await start("pune")
    await edge(pune, "add", new.file)
    (tmp_path / "delhi.json").symlink_to(old.file)
    delhi = await start("delhi")
    await until(lambda: "is not applied" in caplog.text)
    assert "delhi: an order is not applied" in await edge(pune, "list")
    assert "symbolic link" in await edge(pune, "add", new.file, status=2)
    assert kids(delhi) == [old.key.kid]


async def test_service_has_its_own_keys(start, tmp_path, origin, old, new):
    own = Signer(tmp_path, name="tv.json")
    own.file.chmod(0o600)
    (services := tmp_path / "services.toml").write_text(
        f'[[services]]\nname = "tv"\nhosts = ["tv.example.com"]\norigins = ["{origin.url}"]\n'
        f'signing = true\nsigning_keys_file = "{own.file}"\n'
    )
    pune = await start("pune", cache__services_file=str(services))
    assert "--service: names none" in await edge(pune, "add", new.file, "--service=radio", status=2)
    await edge(pune, "add", new.file, "--service=tv")
    assert [key.kid for key in own.keys] == [own.key.kid, new.key.kid]
    assert own.file.stat().st_mode & 0o777 == 0o600
    assert kids(pune) == [old.key.kid]


async def test_secrets_and_invalid_keys_are_refused(start, http, tmp_path, old, new):
    pune = await start("pune")
    for file in (Signer(tmp_path).file, tmp_path / "own-new.json"):
        assert "never sent" in await edge(pune, "add", file, status=2)
    assert pune._admin.authorizer.audit_log.count == 0
    public = public_part(new.jwk)
    for jwk in (new.jwk, {}, public | {"kid": old.key.kid}, public | {"kid": "k" * 600}, public | {"x": 1}):
        async with http.post(f"{pune.member.admin}/v1/signing-keys", json={"add": jwk}) as answer:
            assert answer.status == 400
            assert new.jwk["d"] not in await answer.text()
    assert "no node has this key" in await edge(pune, "remove", "other", status=2)
    assert not pune.gossip.durables()


def order(node, key_id, jwk=None):
    """Create an order that has passed its checks."""
    node.events.create(SIGNING_KEYS, key_order("", key_id, json.dumps(jwk) if jwk else ""), 600)


async def test_key_that_another_with_its_id_has_replaced_is_not_confirmed(start, tmp_path, new, monkeypatch):
    monkeypatch.setattr("edge.cli.signing_keys.WAIT_S", 0.5)
    pune = await start("pune")
    other = public_part(Signer(tmp_path, "ES256", "other.json").jwk) | {"kid": new.key.kid}
    acknowledge = pune.events.acknowledge

    async def after_another_order(created):
        order(pune, new.key.kid, other)
        return await acknowledge(created)

    monkeypatch.setattr(pune.events, "acknowledge", after_another_order)
    assert "not all members have confirmed the key" in await edge(pune, "add", new.file, status=1)


async def test_key_that_arrives_during_the_check_keeps_its_id(start, tmp_path, new):
    pune, delhi = await start("pune"), await start("delhi")
    other = public_part(Signer(tmp_path, "ES256", "other.json").jwk) | {"kid": new.key.kid}

    async def answer_late(_):
        answer = await delhi._signing_keys.describe()
        order(pune, new.key.kid, other)
        return answer

    delhi.serving.queries.handlers["signing-keys"] = answer_late
    assert "another key has the same id" in await edge(pune, "add", new.file, status=2)


async def test_of_two_removals_at_once_the_later_is_withdrawn(start, play, tmp_path, old, new, monkeypatch):
    pune, delhi = await start("pune"), await start("delhi")
    await edge(pune, "add", new.file)
    for node in (pune, delhi):  # each node has its own order for a while, and not the other
        later = partial(asyncio.get_running_loop().call_later, 0.3, node.gossip._events.on_event)
        monkeypatch.setattr(node.gossip._events, "on_event", later)
    order(pune, new.key.kid)
    await asyncio.sleep(0.1)
    order(delhi, old.key.kid)
    await asyncio.sleep(5)
    assert kids(pune) == kids(delhi) == [old.key.kid]
    third = Signer(tmp_path, "ES256", "third.json")
    assert "not applied" not in await edge(pune, "add", third.file)
    await asyncio.sleep(5)
    agra = await start("agra")
    await asyncio.sleep(5)
    assert [await play(node, old) for node in (pune, delhi, agra)] == [200] * 3


async def test_removal_waits_at_a_node_that_lacks_the_other_key(start, tmp_path, old, new):
    (tmp_path / "pune.json").write_text(json.dumps({"keys": [public_part(old.jwk), public_part(new.jwk)]}))
    pune, delhi = await start("pune"), await start("delhi")
    order(pune, old.key.kid)
    await asyncio.sleep(5)
    assert (kids(pune), kids(delhi)) == ([new.key.kid], [old.key.kid])
    await edge(pune, "add", new.file)
    assert kids(delhi) == [new.key.kid]
