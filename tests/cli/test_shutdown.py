"""Readiness and exit status of a node that is stopped, as a kubelet sees them."""

import asyncio
import signal
import time

import pytest

from wait import PATIENCE_S, until

pytestmark = pytest.mark.integration


async def is_unready(cluster, node):
    async with cluster.http.get(f"{node.admin}/readyz") as response:
        return response.status == 503


async def test_node_drains_then_exits(cluster):
    node = await cluster.start_node("pune", node_drain_s=0.5)
    begin = time.monotonic()
    node.popen.terminate()
    assert await asyncio.to_thread(node.popen.wait, PATIENCE_S) == 0
    assert time.monotonic() - begin > 0.5


async def test_draining_node_is_unready_and_a_second_signal_ends_it(cluster):
    node = await cluster.start_node("pune", node_drain_s=2 * PATIENCE_S)
    assert not await is_unready(cluster, node)
    node.popen.terminate()
    await until(lambda: is_unready(cluster, node))
    node.popen.terminate()
    assert await asyncio.to_thread(node.popen.wait, PATIENCE_S) == 130


async def test_hangup_reads_the_settings_again(cluster, tmp_path):
    file = tmp_path / "edge.toml"
    file.write_text('[log]\nlevel = "info"\n')
    node = await cluster.start_node("pune", config=file)
    file.write_text('[log]\nlevel = "debug"\n[cache]\nmemory_bytes = 100000000\n')
    node.popen.send_signal(signal.SIGHUP)
    await until(lambda: "changed and need a restart: cache.memory_bytes" in node.output)
    file.write_text("[log]\nlevel = 7\n")
    node.popen.send_signal(signal.SIGHUP)
    await until(lambda: "the settings stay as they are: " in node.output)
    assert node.popen.poll() is None


async def test_services_can_be_added_to_the_settings_of_a_running_node(cluster, tmp_path):
    file = tmp_path / "edge.toml"
    file.write_text('[log]\nlevel = "info"\n')
    node = await cluster.start_node("pune", config=file)
    for text, names in (('[[services]]\nname = "live"\n', "live"), ("", "none")):
        file.write_text(text)
        node.popen.send_signal(signal.SIGHUP)
        await until(lambda names=names: f"the services are now: {names}" in node.output)
    assert "need a restart" not in node.output
