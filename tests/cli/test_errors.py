"""Mistakes of users are reported in one line that names the setting or file."""

import socket
import subprocess
import sys

import pytest

from certificates import Authority
from programs import FREE_PORTS, run_edge
from wait import PATIENCE_S


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["run", "--gossip-fanout=none"], "edge: --gossip-fanout: 'none'"),
        (["run", "--config=/nowhere.toml"], "edge: --config: /nowhere.toml cannot be read: No such file"),
        (["run", "--gossip-fanuot=3"], "No such option"),
        (["mebmers"], "No such command 'mebmers'. Did you mean 'members'?"),
        (["keys", "lsit"], "No such command 'lsit'. Did you mean 'list'?"),
        (["members", "--admin=http://127.0.0.1:1"], "127.0.0.1:1/v1/members gave no answer (Connection refused)"),
        (["members", "--admin=127.0.0.1:1/"], "edge: --admin: http://127.0.0.1:1/v1/members gave no answer"),
        (["view", "--admin=nonsense"], "edge: --admin: 'nonsense' is no address; write host:port"),
        (["view", "--token-file=/nowhere"], "edge: --token-file: /nowhere cannot be read"),
        (["purge", "--url=/a", "--tag=b"], "edge: purge: needs one of --url, --urls, --prefix or --tag"),
        (["top"], "edge: top: needs a terminal"),
    ],
)  # fmt: skip
async def test_invalid_command_line(arguments, message):
    result = await run_edge(*arguments)
    assert result.exit_code == 2
    assert message in result.output


async def test_address_without_scheme_is_https_with_an_authority(tmp_path):
    ca_file = Authority(tmp_path).ca_file
    result = await run_edge("members", "--admin=127.0.0.1:1", f"--ca={ca_file}")
    assert "https://127.0.0.1:1/v1/members gave no answer" in result.output


async def test_invalid_variable(monkeypatch):
    monkeypatch.setenv("EDGE_GOSSIP_FANOUT", "99")
    assert "edge: EDGE_GOSSIP_FANOUT: '99'" in (await run_edge("run")).output


@pytest.mark.parametrize(
    ("content", "message"),
    [
        (b"[gossip]\nfanuot = 3\n", "did you mean gossip.fanout?"),
        (b"\xff", "cannot be read: it is not UTF-8 text"),
    ],
)
async def test_invalid_settings_file(tmp_path, content, message):
    file = tmp_path / "edge.toml"
    file.write_bytes(content)
    result = await run_edge("run", "--config", str(file))
    assert result.exit_code == 2
    assert str(file) in result.output
    assert message in result.output


@pytest.mark.integration
@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["run", *FREE_PORTS, "--admin-bind=127.0.0.1:{port}"], "admin.bind: 127.0.0.1:{port} is in use"),
        (["origin", "--bind=127.0.0.1:{port}"], "--bind: cannot listen on 127.0.0.1:{port}"),
        (["run", *FREE_PORTS, "--gossip-keys-file={folder}/missing"], "gossip.keys_file"),
        (["run", *FREE_PORTS, "--gossip-keys-file={folder}/secret"], "{folder}/secret: line 1"),
        (["run", *FREE_PORTS, "--admin-token-file={folder}/secret"], "admin.token_file"),
        (["origin", "--bind=127.0.0.1:0", "--media={folder}"], "{folder}/tracks.json"),
    ],
)
def test_service_that_cannot_start(tmp_path, arguments, message):
    (tmp_path / "secret").write_text("hunter2\n")  # neither a key nor long enough for a token
    with socket.create_server(("127.0.0.1", 0)) as used:
        values = {"port": used.getsockname()[1], "folder": tmp_path}
        command = [sys.executable, "-m", "edge", *(argument.format(**values) for argument in arguments)]
        result = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE_S, check=False)
    assert (result.returncode, result.stdout) == (2, "")
    assert result.stderr.startswith(f"edge: {message.format(**values)}")
    assert "Traceback" not in result.stderr
    assert "hunter2" not in result.stderr


async def test_help_lists_settings_with_their_variables():
    text = " ".join((await run_edge("run", "--help")).output.split())
    assert "--gossip-seeds VALUE" in text
    assert "[EDGE_GOSSIP_SEEDS]" in text
    assert "[debug, info, warning or error; default: info]" in text
    assert "[a whole number of bytes from 1MiB to 4TiB; default: 256MiB]" in text
    assert (await run_edge("--version")).output.startswith("edge, version ")


@pytest.mark.parametrize("module", ["click", "aiohttp"])
def test_ctrl_c_during_an_import_ends_a_command_without_a_traceback(module):
    script = f"""
import os, runpy, signal, sys
signal.signal(signal.SIGINT, signal.default_int_handler)
class Interrupt:  # Python ignores an exception here, and prints its traceback
    def __del__(self):
        os.kill(os.getpid(), signal.SIGINT)
sys.addaudithook(lambda event, given: event == "import" and given[0] == {module!r} and Interrupt())
runpy.run_module("edge", run_name="__main__")
"""
    command = [sys.executable, "-c", script, "members", "--admin=127.0.0.1:1"]
    done = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE_S, check=False)
    assert (done.returncode, done.stderr.strip()) == (1, "Aborted!")


def test_full_disk_for_the_output_is_reported_in_a_line():
    command = ["sh", "-c", '"$0" -m edge keygen > /dev/full', sys.executable]
    done = subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE_S, check=False)
    assert done.returncode
    assert done.stderr.startswith("edge: the output cannot be written: No space left on device\n")
