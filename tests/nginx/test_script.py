"""`helm/edge/files/nginx.sh`, which runs nginx in the chart's pod."""

import asyncio
import os
import signal
import subprocess
import time
from contextlib import suppress

import aiohttp
import pytest

from cache.fake_origin import PLAYLIST, SEGMENT
from edge.chart_files import NGINX_SCRIPT
from edge.cli.settings import load_settings
from edge.nginx.config import render
from needs import needs
from nginx.site import Site
from wait import PATIENCE_S, until

pytestmark = [pytest.mark.integration, needs("nginx")]
LEAVE_S = 1.0
HANGS_S = 2


@pytest.fixture
async def scripted(origin, http, tmp_path):
    site = Site(tmp_path / "shared", origin.url, http)
    await site.start_nginx(
        by_script=True, LEAVE_AFTER_S=str(LEAVE_S), LOOK_EVERY_S="0.1", LOG_MAX_BYTES="4000"
    )
    yield site
    await site.stop_nginx()


def process(site):
    assert site.nginx
    return site.nginx


def master(site):
    return int((site.folder / "nginx.pid").read_text())


@pytest.mark.parametrize("how", [signal.SIGTERM, signal.SIGQUIT])
async def test_nginx_serves_while_the_node_drains(scripted, running, how):
    await scripted.start_node(running)
    await scripted.get(SEGMENT)
    started_at = time.monotonic()
    process(scripted).send_signal(how)
    with suppress(aiohttp.ClientConnectionError):
        while True:
            assert (await scripted.get(SEGMENT)).cache.startswith("hit")
            await asyncio.sleep(0.02)
    assert time.monotonic() - started_at >= LEAVE_S
    assert await asyncio.wait_for(process(scripted).wait(), PATIENCE_S) == 0


@pytest.mark.nightly
async def test_shutdown_waits_for_responses_for_a_limited_time(scripted, running, origin, speed_limit):
    """The viewer does not read a response that is larger than all buffers."""
    origin.serve("/big.m4s", bytes(30_000_000), {"Cache-Control": "max-age=300"})
    await scripted.start_node(running)
    host, port = scripted.url.removeprefix("http://").split(":")
    reader, writer = await asyncio.open_connection(host, int(port), limit=1024)
    writer.write(b"GET /big.m4s HTTP/1.1\r\nHost: x\r\n\r\n")
    assert await reader.readline() == b"HTTP/1.1 200 OK\r\n"
    started_at = time.monotonic()
    process(scripted).terminate()
    assert await asyncio.wait_for(process(scripted).wait(), PATIENCE_S) == 0
    assert time.monotonic() - started_at > LEAVE_S + 1
    speed_limit(time.monotonic() - started_at, LEAVE_S + 4)
    writer.close()


async def test_script_ends_when_nginx_is_killed(scripted):
    """The kubelet then restarts the container."""
    os.kill(master(scripted), signal.SIGKILL)
    assert await asyncio.wait_for(process(scripted).wait(), PATIENCE_S) == 128 + signal.SIGKILL


async def test_script_ends_if_the_configuration_is_invalid(tmp_path):
    conf = tmp_path / "nginx.conf"
    conf.write_text("nonsense;\n")
    done = await asyncio.create_subprocess_exec(
        "/bin/sh", str(NGINX_SCRIPT), str(conf), str(tmp_path / "shared")
    )
    assert await asyncio.wait_for(done.wait(), PATIENCE_S) == 1


async def test_changed_configuration_is_reloaded(scripted, running):
    await scripted.start_node(running)
    await scripted.get(SEGMENT)
    before = master(scripted)
    text = render(load_settings(None, {**scripted.settings, "node__name": "delhi"}))
    scripted.folder.with_suffix(".conf").write_text(text)
    async with asyncio.timeout(PATIENCE_S):
        while not (await scripted.get(SEGMENT)).headers["Cache-Status"].startswith('"delhi"; hit'):
            await asyncio.sleep(0.02)
    assert master(scripted) == before


async def test_access_log_stays_small_without_a_node(scripted, running):
    log = scripted.folder / "access.log"
    await scripted.start_node(running)
    await scripted.get(SEGMENT)
    await running.crash("pune")
    sizes = [0, 0]
    async with asyncio.timeout(PATIENCE_S):
        while sizes[-1] >= sizes[-2]:
            await scripted.get(SEGMENT)
            sizes.append(log.stat().st_size)
    assert sizes[-2] > 3000, "it was truncated too early"


def test_posix_shell_accepts_the_script():
    subprocess.run(["/bin/sh", "-n", str(NGINX_SCRIPT)], check=True, timeout=PATIENCE_S)


@pytest.mark.nightly
async def test_viewers_go_to_another_node_while_the_node_hangs(origin, http, running, tmp_path):
    other = await running.start("delhi")
    site = Site(tmp_path / "shared", origin.url, http, gossip__seeds=str(other.member.address))
    await site.start_nginx(by_script=True, LOOK_EVERY_S="0.2", HANG_AFTER_S="2")

    async def answers(status, *paths):
        try:
            async with asyncio.timeout(HANGS_S):  # a request from before the change hangs, too
                return [(await site.get(path)).status for path in paths] == [status] * len(paths)
        except TimeoutError:
            return False

    try:
        async with site.node_process() as node:
            await until(lambda: (site.folder / "heartbeat").read_text() == other.member.public)
            await until(lambda: answers(200, PLAYLIST, SEGMENT))
            node.send_signal(signal.SIGSTOP)
            await until((site.folder / "elsewhere.conf").exists)
            await until(lambda: answers(302, PLAYLIST, "/live/v240/8.m4s", "/v1/route?path=/a.m3u8"))
            moved = await site.get(PLAYLIST + "?a=1")
            assert moved.headers["Location"] == f"{other.member.public}{PLAYLIST}?a=1"
            assert moved.headers["Access-Control-Allow-Origin"] == "*"
            assert (await site.get(SEGMENT)).cache.startswith("hit")
            node.send_signal(signal.SIGCONT)
            await until(lambda: answers(200, PLAYLIST))
    finally:
        await site.stop_nginx()
