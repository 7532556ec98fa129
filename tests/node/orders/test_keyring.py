"""The key ring of real nodes: changed by file and by order, and never shown."""

import base64
import logging
import time
from functools import partial

import pytest

from edge.app import Node
from edge.decide.orders.table import KEY_COMMANDS, Text
from edge.gossip import keys as gossip_keys
from edge.model import EventKind
from edge.node.orders import keyring as keykeeper
from edge.wire import key_commands as keyorders
from edge.wire.errors import Drop
from edge.wire.keys import KEY_BYTES, KeyRing, key_id
from wait import until

OLD, NEW, NEWER = (bytes([number]) * KEY_BYTES for number in (1, 2, 3))
ID_OLD, ID_NEW = f"{key_id(OLD):02x}", f"{key_id(NEW):02x}"


def text(*keys):
    return "".join(base64.b64encode(key).decode() + "\n" for key in keys)


class Site:
    """Running nodes, each with its own keys file."""

    def __init__(self, running, folder, http):
        self.running = running
        self.folder = folder
        self.http = http
        self.nodes: list[Node] = []

    def file(self, name):
        return self.folder / f"{name}.keys"

    async def start(self, *names):
        for name in names:
            if not self.file(name).exists():
                self.file(name).write_text(text(OLD))
            self.nodes.append(await self.running.start(name, gossip__keys_file=str(self.file(name))))
        await until(lambda: all(len(one.gossip.view().alive) == len(self.nodes) for one in self.nodes))
        await until(lambda: not any(one.gossip.keys.members_without(key_id(OLD)) for one in self.nodes))
        return self.nodes

    async def ask(self, node, body=None):
        method = "POST" if body else "GET"
        async with self.http.request(method, node.member.admin + "/v1/keys", json=body) as answer:
            return answer.status, await answer.text()

    async def settle(self, *keys):
        """Wait until all nodes have these keys, and know it of each other."""
        ids = bytes(map(key_id, keys))
        rings = [one.gossip.keys for one in self.nodes]
        names = [one.member.name for one in self.nodes]
        await until(lambda: all(ring.ids_of(name) == ids for ring in rings for name in names), 10)

    def is_saved(self, name, *keys):
        """Whether the file of a node contains exactly these keys."""
        lines = self.file(name).read_text().splitlines()
        return [one for one in lines if not one.startswith("#")] == text(*keys).split()

    def undecrypted(self):
        reasons = (Drop.UNKNOWN_KEY, Drop.AUTHENTICATION)
        return sum(one.gossip.counters.dropped[reason] for one in self.nodes for reason in reasons)


@pytest.fixture(autouse=True)
def short_intervals(monkeypatch):
    monkeypatch.setattr(keykeeper, "CHECK_EVERY_S", 0.05)
    monkeypatch.setattr(gossip_keys, "GRACE_S", 0.1)


@pytest.fixture
def site(running, tmp_path, http):
    return Site(running, tmp_path, http)


async def test_key_rotation_by_commands_to_any_node(site, caplog):
    caplog.set_level(logging.DEBUG)
    pune, delhi, _ = await site.start("pune", "delhi", "kochi")
    answers = [await site.ask(pune, {"install": text(NEW).strip()})]
    await site.settle(OLD, NEW)
    answers += [await site.ask(delhi, {"use": ID_NEW})]
    await site.settle(NEW, OLD)
    answers += [await site.ask(pune, {"remove": ID_OLD})]
    await site.settle(NEW)
    answers += [await site.ask(pune)]
    assert [status for status, _ in answers] == [202, 202, 202, 200]
    assert site.undecrypted() == 0
    for name in ("pune", "delhi", "kochi"):
        await until(partial(site.is_saved, name, NEW))
    async with site.http.get(pune.member.admin + "/v1/events") as answer:
        answers.append((200, await answer.text()))
    shown = caplog.text + "".join(text for _, text in answers)
    for key in (OLD, NEW):
        assert text(key).strip() not in shown
        assert key.hex() not in shown
    assert '"keys:use"' in shown
    assert "+" + ID_OLD not in shown, "not even encrypted keys"


async def test_command_that_would_lock_out_a_member_is_refused(site):
    pune, _ = await site.start("pune", "delhi")
    for body, message in [
        ({"use": ID_NEW}, f"there is no key '{ID_NEW}'"),
        ({"remove": ID_OLD}, f"key {ID_OLD} is the primary key"),
        ({"install": "hunter2"}, "is not a valid key"),
        ({"install": text(OLD).strip()}, f"key {ID_OLD} is already installed"),
    ]:
        status, response = await site.ask(pune, body)
        assert (status, message in response) == (400, True), response
        assert "hunter2" not in response
    site.file("pune").write_text(text(OLD, NEW))  # but not that of delhi
    await until(lambda: len(pune.gossip.keys.ring.keys) == 2)
    status, response = await site.ask(pune, {"use": ID_NEW})
    assert (status, f"key {ID_NEW} is missing on delhi" in response) == (400, True)


async def test_changed_keys_file_is_used_and_invalid_one_ignored(site):
    pune, delhi = await site.start("pune", "delhi")
    site.file("pune").write_text(f"{text(OLD)}not a key at all\n")
    await until(lambda: "line 2 is no key" in pune._keys.file_error)
    assert (pune._keys.failures, pune.gossip.keys.ring.keys) == (1, (OLD,))
    assert any("line 2 is no key" in one.text for one in pune._history)
    for name in ("pune", "delhi"):
        site.file(name).write_text(text(NEW))
    await site.settle(NEW)
    assert pune._keys.file_error == ""
    assert (pune._keys.reloads, delhi._keys.reloads) == (1, 1)
    assert site.undecrypted() == 0


async def test_mounted_secret_is_read_but_not_written(site, tmp_path):
    """Kubernetes replaces a link to the folder with the files."""
    for number, keys in enumerate([(OLD,), (OLD, NEW)]):
        (tmp_path / f"..{number}").mkdir()
        (tmp_path / f"..{number}" / "keys").write_text(text(*keys))
    (tmp_path / "..data").symlink_to("..0")
    (tmp_path / "pune.keys").symlink_to("..data/keys")
    pune, delhi = await site.start("pune", "delhi")
    await site.ask(delhi, {"install": text(NEW).strip()})
    await site.settle(OLD, NEW)
    await until(lambda: "symbolic link" in pune._keys.unsaved)
    assert (tmp_path / "..0" / "keys").read_text() == text(OLD)
    (tmp_path / "..new").symlink_to("..1")
    (tmp_path / "..new").rename(tmp_path / "..data")
    await until(lambda: pune._keys.reloads == 1)
    assert pune._keys.unsaved == ""


async def test_nodes_authenticate_each_other_during_a_rotation(site):
    pune, delhi = await site.start("pune", "delhi")
    site.file("pune").write_text(text(OLD, NEW))
    await until(lambda: len(pune.gossip.keys.ring.keys) == 2)
    pune.gossip.keys.rotate_to(pune.gossip.keys.ring.led_by(key_id(NEW)), 0.0, (key_id(NEW),))
    assert pune.gossip.keys.ring.keys[0] == NEW
    assert delhi.serving.peer_auth.is_peer(pune.serving.peer_auth.header_for("delhi"), "192.0.2.1")
    assert pune.serving.peer_auth.is_peer(delhi.serving.peer_auth.header_for("pune"), "192.0.2.1")


async def test_cluster_without_keys_refuses_commands(running, http):
    node = await running.start("pune")
    async with http.post(node.member.admin + "/v1/keys", json={"install": text(NEW).strip()}) as answer:
        assert (answer.status, "gossip.keys_file: is not set" in await answer.text()) == (400, True)


async def test_key_that_cannot_be_decrypted_yet_is_reported(site):
    """It is encrypted with a key that this node does not have yet."""
    pune, delhi = await site.start("pune", "delhi")
    order = keyorders.create_install(
        NEWER, KeyRing((NEW,)), pune.config.node.cluster, bytes(keyorders.NONCE_BYTES)
    )
    pune.events.create(KEY_COMMANDS, Text(order.name.removeprefix(KEY_COMMANDS.prefix), order.body))
    await until(lambda: f"encrypted with {ID_NEW}, which this node does not have" in delhi._keys.unreadable)
    await site.ask(pune, {"install": text(NEW).strip()})
    await site.settle(OLD, NEW, NEWER)
    assert delhi._keys.unreadable == ""


async def test_unknown_key_command_changes_nothing_and_is_reported(site, caplog):
    [pune] = await site.start("pune")
    pune.gossip.create_event(
        EventKind.OVERRIDE, f"{keyorders.PREFIX}of-a-newer-version", "", 60, time.monotonic()
    )
    await until(lambda: "is ignored; it may need a newer version" in caplog.text)
    assert pune.gossip.keys.ring.keys == (OLD,)


async def test_node_without_a_keys_file_says_why_it_ignores_a_key_command(running, caplog):
    pune = await running.start("pune")
    order = keyorders.create_install(
        NEW, KeyRing((OLD,)), pune.config.node.cluster, bytes(keyorders.NONCE_BYTES)
    )
    pune.events.create(KEY_COMMANDS, Text(order.name.removeprefix(KEY_COMMANDS.prefix), order.body))
    await until(lambda: "is ignored; this node has no gossip.keys_file" in caplog.text)
