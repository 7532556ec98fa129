"""Input beyond a limit is refused before it is read or parsed whole."""

import os

import pytest

from cluster import reserve_address
from edge.cli import revoke
from edge.config.services import SERVICES_MAX
from edge.decide.viewers import places
from edge.model import ConfigError
from programs import run_edge


@pytest.fixture
def huge(tmp_path):
    """A file that fits into no memory, and takes no room on the disk."""
    (file := tmp_path / "huge").touch()
    os.truncate(file, 1 << 40)
    return str(file)


@pytest.fixture
def admin():
    return f"--admin=http://{reserve_address()}"


@pytest.mark.parametrize(
    "command",
    [
        "config check FILE",
        "services check FILE",
        "members --token-file FILE ADMIN",
        "signing-keys add FILE ADMIN",
        "revoke token --from FILE ADMIN",
        "purge --urls FILE ADMIN",
    ],
)
async def test_huge_file_of_a_command_is_refused(huge, admin, command):
    result = await run_edge(*({"FILE": huge, "ADMIN": admin}.get(word, word) for word in command.split()))
    assert result.exit_code == 2
    assert huge in result.output
    assert "has more than" in result.output


async def test_huge_key_file_is_not_installed(huge, admin):
    result = await run_edge("keys", "install", huge, admin)
    assert (result.exit_code, "must contain exactly one key" in result.output) == (2, True)


@pytest.mark.parametrize(
    "settings",
    [
        'gossip.keys_file = "FILE"',
        'admin.token_file = "FILE"',
        'admin.tokens_file = "FILE"',
        'routing.places_file = "FILE"',
        'cache.services_file = "FILE"',
        'signing.keys_file = "FILE"\nsigning.required_prefixes = ["/live/"]',
        'public.tls_cert_file = "FILE"\npublic.tls_key_file = "FILE"',
    ],
)
async def test_huge_file_of_a_setting_is_refused(huge, tmp_path, settings):
    file = tmp_path / "edge.toml"
    file.write_text(f'cache.origin = "http://{reserve_address()}"\n{settings.replace("FILE", huge)}\n')
    result = await run_edge("config", "check", str(file))
    assert result.exit_code == 2
    assert f"{settings.split()[0]}: {huge} has more than" in result.output


async def test_list_is_read_only_up_to_the_first_revocation_too_many(tmp_path, admin, monkeypatch):
    monkeypatch.setattr(revoke, "REVOCATIONS_MAX", 3)
    (file := tmp_path / "list").write_text("a\nb\na\nc\nd\n")
    os.truncate(file, 1 << 40)
    result = await run_edge("revoke", "subscriber", "--from", str(file), admin)
    assert f"{file}, line 5: is one id too many; at most 3 can be revoked at a time" in result.output


async def test_services_are_counted_before_they_are_parsed(tmp_path):
    (file := tmp_path / "services.toml").write_text("[[services]]\n" * (SERVICES_MAX + 1) + "not TOML\n")
    result = await run_edge("services", "check", str(file))
    assert f"has {SERVICES_MAX + 1} entries; use at most {SERVICES_MAX}" in result.output


@pytest.mark.parametrize("network", ["10.{}.0.0/16", "2001:db8:{}::/48", "2001:db8:0:0:0:0:0:{}"])
def test_networks_are_counted_before_they_are_parsed(monkeypatch, network):
    monkeypatch.setattr(places, "NETWORKS_MAX", 3)
    start = "# e.g. 10.0.0.0/8\nzone,prefix\n,\n"
    lines = [f"pune,{network.format(number)}\n" for number in range(4)]
    assert len(places.parse_places(start + "".join(lines[:3]), "places")) == 3
    with pytest.raises(ConfigError, match="places:8: more than 3 networks"):
        places.parse_places(start + "wrong\n" + "".join(lines), "places")
