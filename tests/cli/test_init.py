"""`edge init` writes the files of a production node."""

import os
import resource
import stat
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest
from click.testing import CliRunner

from edge.cli import main
from edge.cli.init import _state_folder
from edge.net.key_files import lock_folder
from edge.wire.keys import KeyRing
from needs import needs
from programs import FREE_PORTS, Node, run_edge
from wait import PATIENCE_S

FILES = ["60-edge.conf", "cluster.key", "edge.service", "edge.toml", "state"]


@pytest.mark.integration
async def test_a_node_starts_with_the_files(tmp_path):
    folder = tmp_path / "etc"
    result = await run_edge("init", str(folder))
    assert (result.exit_code, sorted(path.name for path in folder.iterdir())) == (0, FILES)
    assert "Set gossip.bind, public.bind, gossip.seeds, cache.origin in" in result.output
    key = folder / "cluster.key"
    assert stat.S_IMODE(key.stat().st_mode) == 0o600
    assert len(KeyRing.parse(key.read_text(), "").keys) == 1
    node = Node("node", tmp_path, f"--config={folder / 'edge.toml'}", "--node-drain-s=0", *FREE_PORTS)
    try:
        await node.wait_until_running()
        assert node.stop() == 0
    finally:
        node.kill()
    assert (folder / "state/state.db").is_file()


async def test_the_state_folder_is_handed_to_the_service(tmp_path):
    result = await run_edge("init", str(tmp_path))
    state = tmp_path / "state"
    assert tomllib.loads((tmp_path / "edge.toml").read_text())["node"]["state_path"] == str(state)
    assert state.is_dir()
    assert f"sudo chown -R edge: {state}\n" in result.output
    assert f"ReadWritePaths={tmp_path}\n" in (tmp_path / "edge.service").read_text()


@pytest.mark.parametrize(
    ("user_id", "folder", "expected"),
    [(0, "/etc/edge", "/var/lib/edge"), (0, "/opt/a", "/opt/a/state"), (1000, "/etc/a", "/etc/a/state")],
)
def test_only_root_gets_the_state_directory_of_systemd(monkeypatch, user_id, folder, expected):
    monkeypatch.setattr("os.geteuid", lambda: user_id)
    assert _state_folder(Path(folder)) == Path(expected)


async def test_options_replace_edits(tmp_path):
    (tmp_path / "cluster.key").write_text("from the first node")
    seeds = ["10.0.0.1:7700", "10.0.0.2:7700"]
    options = ("--name=a", "--address=10.0.0.1", f"--seeds={', '.join(seeds)}", "--origin=https://origin")
    result = await run_edge("init", str(tmp_path), *options)
    assert "Set " not in result.output
    settings = tomllib.loads((tmp_path / "edge.toml").read_text())
    assert settings["node"]["name"] == "a"
    assert settings["gossip"] == {
        "bind": "10.0.0.1:7700",
        "seeds": seeds,
        "keys_file": str(tmp_path / "cluster.key"),
    }
    assert settings["public"]["bind"] == "10.0.0.1:7780"
    assert settings["cache"]["origin"] == "https://origin"
    assert (tmp_path / "cluster.key").read_text() == "from the first node"


async def test_examples_in_the_settings_are_valid(tmp_path):
    await run_edge("init", str(tmp_path))
    file = tmp_path / "edge.toml"
    lines = [line.removeprefix("# ") if " = " in line else line for line in file.read_text().splitlines()]
    file.write_text("\n".join(lines))
    assert (await run_edge("config", "check", str(file))).exit_code == 0
    assert {"zone", "name"} <= tomllib.loads(file.read_text())["node"].keys()


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["used"], "has settings already (edge.toml); edit them"),
        (
            ["used/edge.toml"],
            "used/edge.toml cannot be created: File exists; use sudo, or name another directory",
        ),
        (["used/edge.toml/new"], "used/edge.toml/new cannot be created: Not a directory"),
        (["new", "--origin=10.0.0.8"], "--origin: '10.0.0.8' has no scheme"),
        (["new", "--address=10.0.0.1:7700"], "--address: '10.0.0.1:7700' is not the IP address of a machine"),
        (["new", "--address=0.0.0.0"], "--address: '0.0.0.0' is not the IP address of a machine"),
        (["new", "--name=a b"], "--name: 'a b' is not a name"),
        (["new", "--seeds=10.0.0.1"], "gossip.seeds[0]: '10.0.0.1' is no address"),
    ],
)
async def test_mistakes_change_no_file(tmp_path, monkeypatch, arguments, message):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "used").mkdir()
    (tmp_path / "used/edge.toml").write_text("mine")
    result = await run_edge("init", *arguments)
    assert result.exit_code == 2
    assert message in result.output
    assert [path.name for path in tmp_path.rglob("*")] == ["used", "edge.toml"]
    assert (tmp_path / "used/edge.toml").read_text() == "mine"


@pytest.mark.integration
@needs("systemd-analyze")
def test_systemd_accepts_the_unit(tmp_path):
    folder = tmp_path / "%Q and a blank"  # systemd knows no specifier %Q
    CliRunner().invoke(main, ["init", str(folder)])
    CliRunner().invoke(main, ["init", str(tmp_path), "--nginx"])
    for unit in (folder / "edge.service", tmp_path / "edge-nginx.service"):
        command = ["systemd-analyze", "verify", unit]
        done = subprocess.run(command, check=True, capture_output=True, text=True, timeout=PATIENCE_S)
        assert done.stderr == ""


async def test_nginx_gets_settings_and_a_unit_that_may_write_to_its_folder(tmp_path):
    result = await run_edge("init", str(tmp_path), "--nginx")
    assert "--now edge.service edge-nginx.service\n" in result.output
    settings = tomllib.loads((tmp_path / "edge.toml").read_text())
    assert (settings["cache"]["backend"], settings["nginx"]["folder"]) == ("nginx", f"{tmp_path}/state/nginx")
    unit = (tmp_path / "edge-nginx.service").read_text()
    assert f" nginx --config {tmp_path}/edge.toml\n" in unit
    assert f"ReadWritePaths={tmp_path}/state\n" in unit


def test_steps_leave_nothing_for_root_in_the_folder_of_the_service(tmp_path):
    folder = tmp_path / "edge"
    result = CliRunner().invoke(main, ["init", str(folder), "--nginx"])
    for name in ("sysctl.d", "systemd/system"):
        (tmp_path / name).mkdir(parents=True)
    before_chown = result.output.partition("sudo chown")[0].replace(" /etc/", f" {tmp_path}/")
    steps = [line.strip().removeprefix("sudo ") for line in before_chown.splitlines()]
    subprocess.run(
        ["sh", "-ec", "\n".join(step for step in steps if step.startswith(("install ", "rm ")))], check=True
    )
    assert sorted(path.name for path in folder.iterdir()) == ["cluster.key", "edge.toml", "state"]
    for unit in ("edge.service", "edge-nginx.service"):
        assert (
            "AssertPathIsSymbolicLink=!/etc/systemd/system/%n"
            in (tmp_path / "systemd/system" / unit).read_text()
        )


@pytest.mark.integration
@pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
async def test_unit_of_another_user_is_not_kept(tmp_path):
    (tmp_path / "edge.service").write_text("[Service]\nExecStart=/bin/false\n")
    os.chown(tmp_path / "edge.service", 65534, 65534)
    result = await run_edge("init", str(tmp_path))
    assert (result.exit_code, "edge.service belongs to another user" in result.output) == (2, True)


async def test_second_run_at_once_is_refused(tmp_path):
    with lock_folder(tmp_path, "test"):
        result = await run_edge("init", str(tmp_path))
    assert (result.exit_code, "another command writes into" in result.output) == (2, True)
    assert not list(tmp_path.iterdir())


def test_run_after_a_full_disk_keeps_no_half_file(tmp_path):
    done = subprocess.run(
        [sys.executable, "-B", "-m", "edge", "init", tmp_path],
        capture_output=True,
        check=False,
        timeout=PATIENCE_S,
        preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_FSIZE, (100, 100)),
    )
    assert done.returncode == 2
    assert CliRunner().invoke(main, ["init", str(tmp_path)]).exit_code == 0
    assert (tmp_path / "edge.service").read_text().endswith("WantedBy=multi-user.target\n")
