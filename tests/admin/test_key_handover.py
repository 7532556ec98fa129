"""A new host gets the keys in use, if it has the join key. Nobody else learns anything."""

import pytest

from edge.demo.reserved_ports import reserve_port
from edge.net.key_files import new_gossip_key
from edge.node.orders.key_handover import HANDOVER_PATH
from http_client import fetch
from programs import run_edge
from wait import until


@pytest.fixture
def start(running, tmp_path):
    for name in ("cluster.key", "admin.token", "other.key"):
        (tmp_path / name).write_text(f"{new_gossip_key()}\n")
    (tmp_path / "join.key").write_text(
        "+//7" * 10 + "+/8=\n"
    )  # with both signs that alphabets of base64 differ in
    (tmp_path / "new").mkdir()
    files = {
        "gossip__keys_file": str(tmp_path / "cluster.key"),
        "admin__token_file": str(tmp_path / "admin.token"),
    }
    return lambda **settings: running.start("a", **files | settings)


async def fetch_keys(node, folder, join_key="join.key"):
    return await run_edge(
        "keys", "fetch", str(folder / join_key), str(folder / "new"), f"--admin={node.member.admin}"
    )


async def test_new_host_gets_the_key_that_a_command_has_installed(start, tmp_path, http):
    node = await start()
    key = (tmp_path / "other.key").read_text()
    admin = (f"--admin={node.member.admin}", f"--token-file={tmp_path}/admin.token")
    await run_edge("keys", "install", str(tmp_path / "other.key"), *admin)
    await until(lambda: key in (tmp_path / "cluster.key").read_text())
    assert (await fetch_keys(node, tmp_path)).exit_code == 0
    files = {file.name: file.read_text() for file in (tmp_path / "new").iterdir()}
    assert files == {name: (tmp_path / name).read_text() for name in ("cluster.key", "admin.token")}
    assert {file.stat().st_mode & 0o777 for file in (tmp_path / "new").iterdir()} == {0o600}
    assert key.strip().encode() not in (await fetch(http, node.member.admin + HANDOVER_PATH)).body


@pytest.mark.parametrize(
    ("fault", "message"),
    [("other key", "has another one"), ("no key", "has no valid join.key"), ("alone", "has not joined")],
)
async def test_nothing_is_handed_over(start, tmp_path, fault, message):
    node = await start(gossip__seeds=f"127.0.0.1:{reserve_port()}" * (fault == "alone"))
    if fault == "no key":
        (tmp_path / "join.key").unlink()
    result = await fetch_keys(node, tmp_path, "join.key" if fault == "alone" else "other.key")
    assert (result.exit_code, message in result.output) == (2, True), result.output
    assert not list((tmp_path / "new").iterdir())
