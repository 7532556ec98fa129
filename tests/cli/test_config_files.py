"""`edge config check` reads every file that a setting, a service or a CDN names."""

import base64
import dataclasses
import json
import shutil
import socket

import pytest

from certificates import Authority
from edge.config import field_types
from edge.config.cdns import Cdn
from edge.config.services import Service
from edge.node.identity import create_identity_file
from geoip import country, write_database
from programs import run_edge
from public.signing.signer import Signer

TABLES = {"services": Service, "cdns": Cdn}
NAMES = [one.path for one in field_types()]
NAMES += [f"{table}.{one.name}" for table, kind in TABLES.items() for one in dataclasses.fields(kind)]
FILE_SETTINGS = [name for name in NAMES if name.endswith(("_file", "_files", ".file"))]
# What the node needs besides to use these files.
OTHER_SETTINGS = {
    "cache.origins": ["http://127.0.0.1:1;bucket=media"],
    "dns.domain": "cdn.example.com",
    "identity.signatures": "verify",
    "signing.authority": "https://video.example.com",
    "services.name": "live",
    "services.hosts": ["video.example.com"],
    "services.signing": True,
    "cdns.name": "backup",
    "cdns.url": "https://cdn.example.com",
    "cdns.signing": "akamai",
    "cdns.purge": "fastly",
}


def valid_contents(folder):
    """For each of `FILE_SETTINGS` but the services file. A new setting needs an entry."""
    authority = Authority(folder)
    cert, key = (path.read_bytes() for path in authority.sign("pune", "127.0.0.1"))
    keys = Signer(folder).file.read_bytes()
    create_identity_file(str(folder / "identity"), "")
    write_database(folder / "database", {"10.0.0.0/8": country("IN")})
    tls = {"tls_cert_file": cert, "tls_key_file": key, "tls_ca_file": cert}
    return {
        f"{port}.{name}": content for port in ("public", "admin", "services") for name, content in tls.items()
    } | {
        "admin.tls_client_ca_file": cert,
        "admin.token_file": b"a-long-token-of-the-admin",
        "admin.tokens_file": b"read grafana a-long-token-of-grafana",
        "gossip.keys_file": base64.b64encode(bytes(range(32))),
        **dict.fromkeys(
            ("cache.s3_keys_file", "services.s3_keys_file"), b"AWS_ACCESS_KEY_ID=a\nAWS_SECRET_ACCESS_KEY=b"
        ),
        "identity.file": (folder / "identity").read_bytes(),
        "dns.records_file": b'@ TXT "text"',
        "routing.places_file": b"10.0.0.0/8 pune",
        "routing.geoip_files": (folder / "database").read_bytes(),
        "signing.keys_file": keys,
        "services.signing_keys_file": keys,
        "services.origin_headers_file": b"X-Key: one",
        "cdns.signing_key_file": b"0123456789abcdef",
        "cdns.purge_token_file": b"token",
    }


@pytest.fixture
def folder(tmp_path):
    """Has edge.toml, which uses each of `FILE_SETTINGS`, and a valid file with the name of each."""
    (folder := tmp_path / "node").mkdir()
    for name, content in valid_contents(tmp_path).items():
        (folder / name).write_bytes(content)
    sections = {}
    for name, value in (OTHER_SETTINGS | {one: str(folder / one) for one in FILE_SETTINGS}).items():
        section, _, field = name.partition(".")
        sections.setdefault(section, []).append(f"{field} = {json.dumps(value)}\n")
    for section, lines in sections.items():
        file, head = ("cache.services_file", "[[{}]]\n") if section in TABLES else ("edge.toml", "[{}]\n")
        with (folder / file).open("a") as out:
            out.writelines([head.format(section), *lines])
    return folder


async def check(folder):
    return await run_edge("config", "check", str(folder / "edge.toml"))


async def test_valid_files_pass_without_a_port_or_a_new_file(folder, monkeypatch):
    (folder / "identity.file").unlink()
    before = sorted(folder.iterdir())
    monkeypatch.setattr(socket.socket, "bind", lambda *_: pytest.fail("a port was bound"))
    result = await check(folder)
    assert result.output == f"{folder}/edge.toml is valid; services: 1, other CDNs: 1\n"
    assert sorted(folder.iterdir()) == before


@pytest.mark.parametrize("name", FILE_SETTINGS)
async def test_each_wrong_file_is_named(folder, name):
    assert (await check(folder)).exit_code == 0
    (folder / name).write_bytes(b"\xff wrong")
    result = await check(folder)
    assert result.exit_code == 2
    assert str(folder / name) in result.output


async def test_identity_file_needs_a_folder(folder, monkeypatch):
    monkeypatch.setenv("EDGE_IDENTITY_FILE", str(folder / "absent" / "identity"))
    assert "absent/identity cannot be created" in (await check(folder)).output


async def test_command_of_an_event_handler_must_exist(folder, monkeypatch):
    monkeypatch.setenv("EDGE_NODE_EVENT_HANDLERS", f"cue={shutil.which('true')},goal={folder}/absent")
    assert "event_handlers[1]: the command" in (await check(folder)).output


async def test_doubtful_places_are_a_warning(folder, monkeypatch):
    monkeypatch.setenv("EDGE_NODE_ISP", "jio")
    (folder / "routing.places_file").write_text("10.0.0.0/8 navi mumbai jio\n")
    result = await check(folder)
    assert result.exit_code == 0
    assert f"warning: {folder}/routing.places_file:1: is read as zone 'navi'" in result.output
