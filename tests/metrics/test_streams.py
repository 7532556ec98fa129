"""Metrics and the view of a node whose live stream is stuck, moves and returns."""

import asyncio
import time
from contextlib import AsyncExitStack

import orjson
import pytest
from aiohttp.test_utils import TestServer

from edge.demo.origin import media
from edge.demo.origin.server import Origin
from http_client import fetch, metric_value


@pytest.fixture
async def origins():
    """The URLs of a primary and a backup origin."""
    async with AsyncExitStack() as stack:
        library = media.load()
        servers = [TestServer(Origin(library, clock=time.time).app()) for _ in range(2)]
        yield [str((await stack.enter_async_context(one)).make_url("")) for one in servers]


@pytest.mark.sim
@pytest.mark.nightly(but="frozen")
@pytest.mark.parametrize(("mode", "reason"), [("frozen", "frozen"), ("gone", "gone"), ("down", "failing")])
async def test_stream_is_stuck_then_moves_and_returns(origins, running, http, mode, reason):
    primary, backup = origins
    node = await running.start("pune", cache__origins=f"{primary};priority=1,{backup};priority=2")

    async def watch(seconds, *, failing):
        """Play while these origins fail; returns the metrics afterwards."""
        for url in origins:
            fault = {"mode": mode if url in failing else "ok", "for_s": 600}
            async with http.post(f"{url}/_origin/fault", json=fault, raise_for_status=True):
                pass
        for _ in range(seconds):
            await fetch(http, f"{node.member.public}/live/v240/playlist.m3u8")
            await asyncio.sleep(1)
        return (await fetch(http, f"{node.member.admin}/metrics")).body.decode()

    await fetch(http, f"{node.member.public}/live/main.m3u8")
    assert "edge_stream_stuck_seconds{" not in await watch(6, failing=[])

    metrics = await watch(20, failing=origins)
    labels = {"service_name": "-", "origin": primary, "reason": reason}
    assert 15 <= metric_value(metrics, "edge_stream_stuck_seconds", **labels) <= 24
    assert "/live/" not in metrics
    [stream] = orjson.loads((await fetch(http, f"{node.member.admin}/v1/view")).body)["streams"]
    assert (stream["stream"], stream["stuck"]) == ("/live/main.m3u8", True)

    metrics = await watch(20, failing=[primary])
    assert "edge_stream_stuck_seconds{" not in metrics
    assert metric_value(metrics, "edge_stream_moved", origin=backup) == 1
    assert metric_value(metrics, "edge_stream_moves_total", reason=reason) == 1

    metrics = await watch(90, failing=[])
    assert "edge_stream_moved{" not in metrics
    assert metric_value(metrics, "edge_stream_moves_total", reason="returned") == 1
