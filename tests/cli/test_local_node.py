"""On a node's machine, commands need no flags."""

import os
import shutil
import tempfile
from pathlib import Path

import pytest

from edge.cli import local_node
from edge.cli.local_node import read_local_admin
from edge.net.sockets import is_from_this_machine
from edge.wire.keys import KEY_BYTES, KeyRing
from programs import run_edge


@pytest.fixture
def settings(tmp_path, monkeypatch):
    monkeypatch.setattr(local_node, "SETTINGS_FILE", str(tmp_path / "edge.toml"))
    return tmp_path / "edge.toml"


@pytest.fixture
async def node(running, settings, tmp_path):
    (token := tmp_path / "token").write_text("a-token-that-may-do-everything")
    node = await running.start("pune", admin__token_file=str(token))
    settings.write_text(f'[admin]\nbind = "{node.config.admin.bind}"\ntoken_file = "{token}"\nnew = 1\n')
    return node


async def test_address_and_token_come_from_the_settings(node, tmp_path):
    assert "1 of 1 alive, as pune" in (await run_edge("members")).output
    (tmp_path / "other").write_text("another-token")
    assert "answered 401" in (await run_edge("members", f"--token-file={tmp_path}/other")).output


@pytest.mark.parametrize("command", [["members"], ["members", "forget", "goa"], ["wait"]])
async def test_token_is_not_sent_to_a_given_address(node, command, monkeypatch):
    assert "answered 401" in (await run_edge(*command, "--admin", node.member.admin)).output
    monkeypatch.setenv("EDGE_ADMIN", node.member.admin)
    assert "answered 401" in (await run_edge(*command)).output


async def test_invalid_settings_do_not_stop_a_command(running, settings):
    settings.write_text("[admin")
    node = await running.start("pune")
    assert "goa" in (await run_edge("members", "forget", "goa", "--admin", node.member.admin)).output


@pytest.mark.parametrize(
    ("text", "url"),
    [
        ("token_file = 'README.md'", "http://127.0.0.1:7701"),
        ("bind = '0.0.0.0:81'\nadvertise = 'http://a.example'", "http://127.0.0.1:81"),
        ("bind = '10.0.0.1:81'\ntls_cert_file = '/a'", "https://10.0.0.1:81"),
        ("advertise = 'https://a.example'\ntls_cert_file = '/a'", "https://a.example"),
    ],
)
def test_url_follows_the_settings(settings, text, url):
    assert read_local_admin() is None
    settings.write_text(f"[admin]\n{text}")
    assert read_local_admin() == (url, None, None)


def test_only_own_addresses_are_from_this_machine():
    assert is_from_this_machine("192.0.2.1", "192.0.2.1")
    assert not is_from_this_machine("192.0.2.1", "127.0.0.1")
    assert not is_from_this_machine("", "127.0.0.1")


async def test_key_from_another_machine_is_refused_with_advice(node, monkeypatch):
    monkeypatch.setattr("aiohttp.web.BaseRequest.remote", "192.0.2.1")
    result = await run_edge("keys", "install", "-", text=KeyRing((bytes(KEY_BYTES),)).text())
    assert result.exit_code == 2
    assert result.output.endswith("run the command on the node's own machine, or use https\n")


@pytest.fixture
def folder_of_the_service(monkeypatch):
    """A folder that another user owns and can reach."""
    monkeypatch.setattr(local_node, "SERVICE_USER", "nobody")
    with tempfile.TemporaryDirectory() as folder:
        shutil.chown(folder, "nobody")
        monkeypatch.setattr(local_node, "SETTINGS_FILE", f"{folder}/edge.toml")
        yield Path(folder)


@pytest.mark.integration
@pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
async def test_root_sends_only_a_token_that_the_service_can_read(running, folder_of_the_service):
    token = folder_of_the_service / "token"
    token.write_text("a-token-that-may-do-everything")
    token.chmod(0o640)
    node = await running.start("pune", admin__token_file=str(token))
    token.with_name("edge.toml").write_text(
        f'[admin]\nbind = "{node.config.admin.bind}"\ntoken_file = "{token}"\n'
    )
    result = await run_edge("members")
    assert (result.exit_code, f"cannot read {token}" in result.output) == (2, True)
    assert "1 of 1 alive" in (await run_edge("members", f"--token-file={token}")).output
    shutil.chown(token, "nobody")
    assert "1 of 1 alive" in (await run_edge("members")).output


@pytest.mark.integration
@pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
@pytest.mark.parametrize("command", ["run", "nginx"])
async def test_root_does_not_run_with_the_settings_of_the_service(folder_of_the_service, command):
    (file := folder_of_the_service / "edge.toml").write_text("[gossip]\nfanout = 0\n")
    result = await run_edge(command, f"--config={file}")
    assert (result.exit_code, "root must not run with it" in result.output) == (2, True)


@pytest.mark.integration
@pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
async def test_root_is_told_how_to_reload_nginx(folder_of_the_service):
    (folder_of_the_service / "edge.toml").write_text("[gossip]\nfanout = 0\n")
    result = await run_edge("nginx", "--reload")
    assert result.exit_code == 2
    assert "root must not run with it; use systemctl reload edge-nginx" in result.output


async def test_reload_of_nginx_uses_the_settings_unless_a_folder_is_given(settings, tmp_path, monkeypatch):
    monkeypatch.setattr("edge.nginx.launch.nginx_version", lambda: "nginx version: nginx/1.26.0")
    monkeypatch.setenv("EDGE_NGINX_USER", "root")
    settings.write_text(f'[cache]\nbackend = "nginx"\n[nginx]\nfolder = "{tmp_path}/nginx"\n')
    assert f"no `edge nginx` uses {tmp_path}/nginx" in (await run_edge("nginx", "--reload")).output
    without_the_file = "cache.backend: is embedded"
    assert without_the_file in (await run_edge("nginx", "--reload", f"--nginx-folder={tmp_path}")).output
    monkeypatch.setenv("EDGE_NGINX_FOLDER", str(tmp_path))
    assert without_the_file in (await run_edge("nginx", "--reload")).output
