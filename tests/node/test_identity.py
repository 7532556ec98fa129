"""Identities of running nodes: key files, and processes that use the name of another node."""

import asyncio
import stat

import pytest
from click.testing import CliRunner

from edge.cli import keygen as module
from edge.gossip.trust.signatures import RecordRefusal
from edge.model import ConfigError, Status
from edge.node import contact
from edge.node.identity import create_identity_file, read_key_file
from edge.wire.signatures import Signer, fingerprint, has_valid_signature
from http_client import fetch, metric_value
from running_node import Running, joined
from wait import until

FIELD = "identity.file"


def known(at, name):
    found = at.gossip.view().node(name)
    return found.member.key if found and found.alive else b""


def signing(folder, name, **settings):
    return {"identity__signatures": "verify", "identity__file": str(folder / f"{name}.pem")} | settings


async def test_node_keeps_its_key_after_a_restart(running, http, tmp_path):
    plain = await running.start("plain")  # does not sign; the seed of the next node
    nodes = [await running.start(name, **signing(tmp_path, name)) for name in ("pune", "delhi", "kochi")]
    await joined(plain, *nodes)
    made = (tmp_path / "pune.pem").read_bytes()
    key = Signer(read_key_file(str(tmp_path / "pune.pem"), FIELD), "").key
    for one in (plain, *nodes):
        await until(lambda one=one: known(one, "pune") == key)
        held = one.gossip.view().node("pune")
        assert held
        assert has_valid_signature(held.member, "edge")
    await running.crash("pune")
    again = await running.start("pune", **signing(tmp_path, "pune"))
    await joined(plain, *nodes[1:], again)
    assert (tmp_path / "pune.pem").read_bytes() == made
    assert known(nodes[1], "pune") == key
    for one in (plain, *nodes[1:], again):
        assert not any(one.gossip.signatures.refused.values())
    text = (await fetch(http, nodes[1].member.admin + "/metrics")).body.decode()
    assert metric_value(text, "edge_signatures_members") == 3
    assert metric_value(text, "edge_signatures_verified_total") >= 2
    assert metric_value(text, "edge_signatures_refused_total", reason="wrong") == 0
    async with http.get(nodes[1].member.admin + "/v1/members") as answer:
        members = {one["name"]: one["key"] for one in (await answer.json())["members"]}
    assert (members["pune"], members["plain"]) == (fingerprint(key), "")


async def test_process_with_a_name_but_another_key_is_refused(running, tmp_path):
    usual = {"identity__pin_s": "2"}
    pune, delhi, kochi = [
        await running.start(name, **signing(tmp_path, name, **usual)) for name in ("pune", "delhi", "kochi")
    ]
    await joined(pune, delhi, kochi)
    key = known(pune, "kochi")
    impostor = await Running.start(running, "kochi", **signing(tmp_path, "impostor", **usual))
    others = (pune, delhi, kochi)  # it joins through one of them
    await until(lambda: any(one.gossip.signatures.refused[RecordRefusal.OTHER_KEY] for one in others))
    await until(lambda: any(one.kind == "refused" for one in impostor._history))
    assert known(pune, "kochi") == known(delhi, "kochi") == key
    assert not kochi.gossip.conflict
    await running.crash("kochi")


async def test_refused_process_does_not_say_that_nobody_answers(running, tmp_path, monkeypatch, caplog):
    monkeypatch.setattr(contact, "FIRST_AFTER_S", 1.0)
    monkeypatch.setattr(contact, "CHECK_EVERY_S", 0.1)
    await running.start("pune", **signing(tmp_path, "pune"))
    impostor = await running.start("pune", **signing(tmp_path, "impostor"))
    await until(lambda: any(one.kind == "refused" for one in impostor._history))
    await asyncio.sleep(2)
    assert not any("no other node has answered" in text for text in caplog.messages)


async def test_node_with_a_new_key_returns_after_the_pin_expires(running, tmp_path):
    usual = {"identity__pin_s": "1", "gossip__suspicion_min_s": "0.3"}
    pune, delhi = [
        await running.start(name, **signing(tmp_path, name, **usual)) for name in ("pune", "delhi")
    ]
    kochi = await running.start("kochi", identity__signatures="verify", **usual)  # a new key at each start
    await joined(pune, delhi, kochi)
    key, address = known(pune, "kochi"), str(kochi.member.address)
    await running.crash("kochi")
    again = await running.start("kochi", identity__signatures="verify", gossip__bind=address, **usual)
    await until(lambda: _status(pune) in (Status.UNREACHABLE, None), 10)
    await until(
        lambda: known(pune, "kochi") not in (b"", key) and known(delhi, "kochi") not in (b"", key), 20
    )
    await joined(pune, delhi, again)


def _status(at):
    found = at.gossip.view().node("kochi")
    return found.member.status if found else None


def test_key_file_is_private_and_never_overwritten(tmp_path):
    file = tmp_path / "own.pem"
    done = CliRunner().invoke(module.keygen, ["--identity", str(file)])
    key = Signer(read_key_file(str(file), FIELD), "").key
    assert done.output == f"{file}: key {fingerprint(key)}\n"
    assert stat.S_IMODE(file.stat().st_mode) == 0o600
    with pytest.raises(ConfigError, match="cannot be created: File exists"):
        create_identity_file(str(file), FIELD)
    assert list(tmp_path.iterdir()) == [file]
    with pytest.raises(ConfigError, match="create one key at a time"):
        CliRunner().invoke(module.keygen, ["--identity", "x", "--jwks", "EdDSA"], catch_exceptions=False)


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("", "is not a private key in PEM"),
        ("-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n", "is not a private key in PEM"),
        (None, "cannot be read: No such file"),
    ],
)
def test_invalid_key_file_is_reported(text, problem, tmp_path):
    file = tmp_path / "own.pem"
    if text is not None:
        file.write_text(text)
    with pytest.raises(ConfigError, match=problem):
        read_key_file(str(file), FIELD)
    with pytest.raises(ConfigError, match="cannot be created: No such file"):
        create_identity_file(str(tmp_path / "missing" / "own.pem"), FIELD)
