"""`edge nginx` runs nginx from the settings of the node."""

import asyncio
import os
import signal
import socket
import sys
import time
from contextlib import suppress

import aiohttp
import pytest

from cache.fake_origin import SEGMENT
from loadtest.load.nodes.program import flags_of
from needs import needs
from nginx.tls import connect, create_site
from programs import Process, run_edge
from wait import PATIENCE_S, until

DRAIN_S = 1


async def cache_status(site):
    with suppress(aiohttp.ClientError):
        return (await site.get(SEGMENT)).headers.get("Cache-Status", "")
    return ""


@pytest.mark.integration
@needs("nginx")
async def test_nginx_starts_reloads_and_drains(origin, http, authority, running, tmp_path, monkeypatch):
    site = create_site(authority, http, tmp_path / "pune", origin.url)
    given = flags_of(site.settings | {"node__drain_s": DRAIN_S})

    async def serves_as(name):
        return (await cache_status(site)).startswith(f'"{name}"; hit')

    async def has_certificate_other_than(serial):
        return (await connect(site))[0] != serial

    async def says(*arguments):
        return (await run_edge("nginx", *given, *arguments)).output

    assert "no `edge nginx` uses" in await says("--reload")
    command = (sys.executable, "-m", "edge", "nginx", *given)
    env = os.environ | {"LOOK_EVERY_S": "0.1", "HANG_AFTER_S": str(PATIENCE_S)}
    nginx = Process("nginx", tmp_path, *command, env=env, start_new_session=True)
    try:
        await until((site.folder / "nginx.pid").exists)
        await site.start_node(running)
        await until(lambda: serves_as("pune"))
        assert "[warn]" not in nginx.output

        second = Process("second", tmp_path, *command, "--node-name=second")
        assert await asyncio.to_thread(second.popen.wait, PATIENCE_S) == 2
        second.kill()
        assert "another `edge nginx` uses" in second.output

        nginx.popen.send_signal(signal.SIGHUP)
        assert "has this configuration already" in await says("--reload")
        assert "refuses the new configuration" in await says("--reload", "--public-tls-key-file=/missing")
        with socket.create_server(("127.0.0.1", 0)) as taken, monkeypatch.context() as patch:
            patch.setattr("edge.nginx.launch._TIMEOUT_S", 3)
            former = (site.folder / "nginx.conf").read_text()
            result = await run_edge(
                "nginx", *given, "--reload", f"--public-bind=127.0.0.1:{taken.getsockname()[1]}"
            )
            assert (result.exit_code, "has not taken the configuration" in result.output) == (2, True)
            assert (site.folder / "nginx.conf").read_text() == former
        assert "has the new configuration" in await says("--reload", "--node-name=delhi")
        await until(lambda: serves_as("delhi"))

        serial, _ = await connect(site)
        authority.sign("pune", "127.0.0.1")
        await until(lambda: has_certificate_other_than(serial))

        stopped_at = time.monotonic()
        nginx.popen.terminate()
        with suppress(aiohttp.ClientConnectionError):
            while True:
                assert (await site.get(SEGMENT)).status == 200
                await asyncio.sleep(0.02)
        assert time.monotonic() - stopped_at >= DRAIN_S
        assert await asyncio.to_thread(nginx.popen.wait, PATIENCE_S) == 0
    finally:
        with suppress(ProcessLookupError):
            os.killpg(nginx.popen.pid, signal.SIGKILL)
        nginx.kill()


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ({"cache__backend": "embedded"}, "cache.backend: is embedded; set it to nginx"),
        ({}, "nginx.user: is not set, and this command runs as root"),
        ({"nginx__user": "no-such-user"}, "nginx.user: 'no-such-user' is not a user"),
        ({"nginx__user": "nobody"}, "warning: nginx runs as root with files that the user nobody can change"),
        ({"nginx__user": "root"}, "nginx: is not installed"),
    ],
)
async def test_mistakes_are_explained(tmp_path, monkeypatch, settings, message):
    monkeypatch.setattr("os.geteuid", lambda: 0)
    monkeypatch.setattr("edge.nginx.launch.nginx_version", lambda: "")
    result = await run_edge(
        "nginx", *flags_of({"cache__backend": "nginx", "nginx__folder": tmp_path} | settings)
    )
    assert (result.exit_code, list(tmp_path.iterdir())) == (2, [])
    assert message in result.output
