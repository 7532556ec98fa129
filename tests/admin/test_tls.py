"""TLS at the admin ports of running nodes."""

import ssl

import aiohttp
import pytest

from certificates import Authority
from edge.model import ConfigError
from edge.net import file_watcher
from programs import run_edge
from wait import until

TOKEN = "an-operator-s-long-token"
EVENTS = 200  # enough for a bulk sync


async def start(running, name, authority, **settings):
    cert, key = authority.sign(name, "127.0.0.1")
    given = {"admin__tls_cert_file": str(cert), "admin__tls_key_file": str(key)}
    given |= {"admin__tls_ca_file": str(authority.ca_file), "gossip__bulk_from": "16"}
    return await running.start(name, **given | settings)


def session(authority, *client, **headers):
    context = ssl.create_default_context(cafile=authority.ca_file)
    if client:
        cert, key = client
        context.load_cert_chain(cert, key)
    return aiohttp.ClientSession(connector=aiohttp.TCPConnector(ssl=context), headers=headers)


async def status(http, node, path, body=None):
    async with http.request("GET" if body is None else "POST", node.member.admin + path, json=body) as answer:
        return answer.status, await answer.text()


async def test_nodes_sync_over_https(running, authority):
    pune = await start(running, "pune", authority)
    assert pune.member.admin.startswith("https://127.0.0.1:")
    for number in range(EVENTS):
        pune.events.create_user_event({"key": f"{number}"})
    others = [await start(running, name, authority) for name in ("delhi", "mumbai")]
    await until(lambda: all(len(one.events.to_json()) == EVENTS for one in others))
    await until(lambda: all(one.gossip.counters.bulk_done for one in others))
    assert not any(one.gossip.counters.bulk_failed for one in others)


async def test_bulk_sync_requires_a_trusted_certificate(running, authority, tmp_path):
    """Without a bulk sync, the events arrive in datagrams."""
    (tmp_path / "other").mkdir()
    pune = await start(running, "pune", Authority(tmp_path / "other"))
    for number in range(EVENTS):
        pune.events.create_user_event({"key": f"{number}"})
    delhi = await start(running, "delhi", authority)
    await until(lambda: delhi.gossip.counters.bulk_failed > 0)
    assert delhi.gossip.counters.bulk_done == 0
    await until(lambda: len(delhi.events.to_json()) == EVENTS, 20)


async def test_client_certificate_is_required_except_for_probes(running, authority, tmp_path):
    (tmp_path / "token").write_text(TOKEN)
    (tmp_path / "untrusted").mkdir()
    settings = {"admin__tls_client_ca_file": str(authority.ca_file)}
    settings["admin__token_file"] = str(tmp_path / "token")
    node = await start(running, "pune", authority, **settings)
    for number in range(EVENTS):
        node.events.create_user_event({"key": f"{number}"})
    bearer = {"Authorization": f"Bearer {TOKEN}"}
    async with session(authority, **bearer) as http:
        assert await status(http, node, "/v1/view") == (401, "wants a client certificate\n")
        assert [(await status(http, node, path))[0] for path in ("/healthz", "/readyz", "/metrics")] == [
            200
        ] * 3
    async with session(authority, *authority.sign("anja")) as http:
        # It names no role, so a token is required too.
        assert (await status(http, node, "/v1/view"))[0] == 401
    async with session(authority, *authority.sign("anja"), **bearer) as http:
        assert (await status(http, node, "/v1/view"))[0] == 200
    async with session(authority, *authority.sign("ci", unit="edge:purge")) as http:
        assert (await status(http, node, "/v1/purge", {"url": "/a"}))[0] == 202
        found = await status(http, node, "/v1/monsoon", {"level": 1})
        assert found == (403, "wants role operate, and ci has role purge\n")
    async with session(
        authority, *Authority(tmp_path / "untrusted").sign("eve", unit="edge:operate")
    ) as http:
        with pytest.raises(aiohttp.ClientError):
            await status(http, node, "/healthz")
    delhi = await start(running, "delhi", authority, **settings)  # the bulk sync needs no certificate
    await until(lambda: delhi.gossip.counters.bulk_done > 0)
    assert [one["who"] for one in node._admin.authorizer.audit_log.entries()] == ["ci", "ci"]


async def test_tls_1_1_is_refused(running, authority):
    node = await start(running, "pune", authority)
    context = ssl.create_default_context(cafile=authority.ca_file)
    with pytest.warns(DeprecationWarning, match="TLSv1_1"):
        context.maximum_version = ssl.TLSVersion.TLSv1_1
    async with aiohttp.ClientSession(connector=aiohttp.TCPConnector(ssl=context)) as http:
        with pytest.raises(aiohttp.ClientError):
            await status(http, node, "/healthz")
    server = node._admin.authorizer.tls.server
    assert server
    assert server.minimum_version is ssl.TLSVersion.TLSv1_2


async def test_changed_files_apply_to_new_connections(running, authority, tmp_path, monkeypatch):
    monkeypatch.setattr(file_watcher, "CHECK_EVERY_S", 0.05)
    (tmp_path / "next").mkdir()
    later = Authority(tmp_path / "next")
    clients = tmp_path / "clients.pem"
    clients.write_bytes(authority.ca_file.read_bytes())
    (tmp_path / "tokens").write_text(f"operate anja {TOKEN}\n")
    settings = {"admin__tls_client_ca_file": str(clients), "admin__tokens_file": str(tmp_path / "tokens")}
    node = await start(running, "pune", authority, **settings)
    bearer = {"Authorization": f"Bearer {TOKEN}"}
    async with session(authority, *authority.sign("anja"), **bearer) as http:
        assert (await status(http, node, "/v1/view"))[0] == 200
        clients.write_bytes(later.ca_file.read_bytes())
        await until(lambda: node._admin.authorizer.files.reloads == 1)
        assert (await status(http, node, "/v1/view"))[0] == 200  # open connections stay
    async with session(authority, *authority.sign("anja"), **bearer) as http:
        with pytest.raises(aiohttp.ClientError):
            await status(http, node, "/v1/view")
    async with session(authority, *later.sign("anja"), **bearer) as http:
        assert (await status(http, node, "/v1/view"))[0] == 200
        (tmp_path / "tokens").write_text("operate anja another-long-token-of-hers\n")
        await until(lambda: node._admin.authorizer.files.reloads == 2)
        assert (await status(http, node, "/v1/view"))[0] == 401
        clients.write_text("junk")
        await until(lambda: node._admin.authorizer.files.failures == 1)
        assert (await status(http, node, "/healthz"))[0] == 200


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ({"tls_cert_file": "a"}, "admin.tls_key_file: is needed with admin.tls_cert_file"),
        ({"tls_cert_file": "a", "tls_key_file": "b"}, "admin.tls_cert_file: a cannot be read"),
        ({"tls_client_ca_file": "a"}, "admin.tls_client_ca_file: is given without admin.tls_cert_file"),
        (
            {"tls_cert_file": "a", "tls_key_file": "b", "advertise": "http://x"},
            "admin.advertise: is an http://",
        ),
    ],
)
async def test_contradictory_settings_are_reported(running, settings, message):
    with pytest.raises(ConfigError) as error:
        await running.start("pune", **{f"admin__{name}": value for name, value in settings.items()})
    assert str(error.value).startswith(message)


async def edge(*arguments):
    """Run a command and return its output."""
    return (await run_edge(*arguments)).output


async def test_commands_over_tls(running, authority, tmp_path):
    node = await start(
        running,
        "pune",
        authority,
        admin__tls_client_ca_file=str(authority.ca_file),
        admin__token_file=_token(tmp_path),
    )
    cert, key = authority.sign("ci", unit="edge:operate")
    trusted = ["--admin", node.member.admin, "--ca", str(authority.ca_file)]
    authenticated = [*trusted, "--cert", str(cert), "--key", str(key)]
    assert "1 of 1 alive" in await edge("members", *authenticated)
    assert "applied by 1 of 1 members" in await edge("purge", "--url", "/a", *authenticated)
    assert "user toss: applied by 1 of 1 members" in await edge("event", "toss", *authenticated)
    assert "answered 401: " in await edge("members", *trusted)
    assert "pass its certificate authority with --ca FILE" in await edge("members", *trusted[:2])
    assert "--ca: none: No such file" in await edge("members", "--ca", "none")
    assert "--cert: " in await edge("members", *trusted, "--cert", str(cert), "--key", str(cert))


def _token(folder):
    (folder / "token").write_text(TOKEN)
    return str(folder / "token")
