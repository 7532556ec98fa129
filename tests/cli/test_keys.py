"""`edge keys` and `edge keygen`."""

import base64
import errno
import subprocess
import sys

import pytest

from edge.gossip import keys
from edge.model import Status
from edge.wire.keys import KEY_BYTES, KeyRing, key_id
from programs import run_edge
from running_node import joined
from wait import until

OLD, NEW = (bytes([number]) * KEY_BYTES for number in (1, 2))
OLD_ID, NEW_ID = f"{key_id(OLD):02x}", f"{key_id(NEW):02x}"


async def test_keygen_prints_a_new_key_each_time():
    first, second = [(await run_edge("keygen")).output.strip() for _ in range(2)]
    assert first != second
    assert len(base64.b64decode(first, validate=True)) == KEY_BYTES


async def test_key_rotation(running, tmp_path, monkeypatch):
    monkeypatch.setattr(keys, "GRACE_S", 0.1)
    nodes = []
    for name in ("pune", "delhi"):
        (tmp_path / name).write_text(KeyRing((OLD,)).text())
        nodes.append(await running.start(name, gossip__keys_file=str(tmp_path / name)))
    await until(lambda: all(len(node.gossip.view().alive) == 2 for node in nodes))

    async def edge_keys(*arguments, text=None):
        return await run_edge("keys", *arguments, f"--admin={nodes[0].member.admin}", text=text)

    assert (await edge_keys("use", NEW_ID)).exit_code == 2  # it is not installed yet
    assert "2 of 2 members" in (await edge_keys("install", "-", text=KeyRing((NEW,)).text())).output
    assert "2 of 2 members" in (await edge_keys("use", NEW_ID)).output
    await until(lambda: all(node.gossip.keys.ring.keys[0] == NEW for node in nodes))
    await until(lambda: not nodes[0].gossip.keys.members_needing(key_id(OLD)))
    assert (await edge_keys("remove", OLD_ID)).exit_code == 0
    await until(lambda: all(node.gossip.keys.ring.keys == (NEW,) for node in nodes))
    table = (await edge_keys("list")).output
    assert table.splitlines()[1].split()[0] == NEW_ID
    assert KeyRing((NEW,)).text().strip() not in table


@pytest.fixture
def start(running, tmp_path, monkeypatch):
    """Starts nodes with these keys; returns a function that runs `edge keys` at the first one."""
    monkeypatch.setattr(keys, "GRACE_S", 0.1)

    async def start(names, *ring):
        nodes = []
        for name in names:
            (tmp_path / name).write_text(KeyRing(ring).text())
            nodes.append(await running.start(name, gossip__keys_file=str(tmp_path / name)))
        await joined(*nodes)
        admin = f"--admin={nodes[0].member.admin}"
        return lambda *arguments: run_edge("keys", *arguments, admin, text=KeyRing((NEW,)).text())

    return start


async def test_command_ends_when_its_change_is_carried_out_and_saved(start, running, tmp_path):
    edge_keys = await start(["pune", "delhi"], OLD)
    for command, ring in (
        (("install", "-"), (OLD, NEW)),
        (("use", NEW_ID), (NEW, OLD)),
        (("remove", OLD_ID), (NEW,)),
    ):
        assert (await edge_keys(*command)).exit_code == 0
        assert [node.gossip.keys.ring.keys for node in running.nodes.values()] == [ring, ring]
        assert KeyRing.parse((tmp_path / "pune").read_text(), "").keys == ring


async def test_key_that_cannot_be_saved_fails(start, monkeypatch):
    def full_disk(*_):
        raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr("edge.cli.keys._WAIT_S", 0)
    monkeypatch.setattr("edge.node.orders.keyring.rewrite_file", full_disk)
    edge_keys = await start(["pune"], OLD)
    result = await edge_keys("install", "-")
    assert (result.exit_code, "pune has not saved the change" in result.stderr) == (1, True)


async def test_unreachable_member_fails_a_command_unless_it_is_forced(start, running, monkeypatch):
    edge_keys = await start(["pune", "agra", "delhi"], OLD, NEW)
    await running.crash("delhi")
    await until(lambda: running.nodes["pune"].gossip.status_of("delhi") is Status.UNREACHABLE)
    assert (await edge_keys("use", NEW_ID, "--force")).exit_code == 0
    monkeypatch.setattr("edge.cli.keys._WAIT_S", 0)
    result = await edge_keys("use", NEW_ID)
    assert (result.exit_code, "not carried out yet on delhi;" in result.stderr) == (1, True)


@pytest.mark.parametrize("text", ["", "hunter2\n", KeyRing((OLD, NEW)).text()])
async def test_install_requires_one_key_and_does_not_print_it(text):
    result = await run_edge("keys", "install", "-", text=text)
    assert result.exit_code == 2
    assert "must contain exactly one key" in result.output
    assert "hunter2" not in result.output


@pytest.mark.parametrize("options", [[], ["--jwks=ES256"]])
async def test_keygen_creates_a_file_that_only_its_owner_can_read(tmp_path, options):
    file = tmp_path / "cluster.key"
    result = await run_edge("keygen", *options, f"--to={file}")
    assert (result.exit_code, result.output) == (0, "")
    assert file.stat().st_mode & 0o777 == 0o600
    content = file.read_text()
    assert ('"kty": "EC"' in content) if options else KeyRing.parse(content, "")
    again = await run_edge("keygen", f"--to={file}")
    assert f"--to: {file} cannot be created: File exists" in again.output
    assert file.read_text() == content


@pytest.mark.parametrize(("mode", "warned"), [(0o644, True), (0o600, False)])
def test_keygen_warns_if_others_can_read_the_key(tmp_path, mode, warned):
    path = tmp_path / "cluster.key"
    path.touch()
    path.chmod(mode)
    with path.open("w") as file:
        command = [sys.executable, "-m", "edge", "keygen"]
        printed = subprocess.run(command, stdout=file, stderr=subprocess.PIPE, check=True, text=True).stderr
    assert ("other users can read" in printed) is warned


async def test_key_file_in_utf16_is_refused_with_the_cause():
    result = await run_edge("keys", "install", "-", text="key".encode("utf-16"))
    assert (result.exit_code, "KEYFILE: is not UTF-8 text" in result.output) == (2, True)
