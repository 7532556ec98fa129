"""Slow, idle and excess connections of viewers. Both ports share the limiter; tests/admin has its other cases."""

import asyncio
import socket
import time
from contextlib import ExitStack, suppress

import pytest

from cache.fake_origin import SEGMENT
from edge.config.sizing import Machine
from edge.net import connections
from edge.public.port import connections as viewer_connections
from http_client import fetch
from wait import until

REQUEST = f"GET {SEGMENT} HTTP/1.1\r\nHost: 127.0.0.1\r\n".encode()


async def is_closed(reader):
    with suppress(ConnectionError):
        return await asyncio.wait_for(reader.read(), 5) == b""
    return True


@pytest.mark.parametrize("data", [b"", b"GET /", REQUEST])
async def test_unfinished_request_is_disconnected(running, connect, monkeypatch, data):
    monkeypatch.setattr(connections, "HEAD_S", 0.3)
    node = await running.start("pune")
    reader, _ = await connect(node.member.public, data)
    assert await is_closed(reader)
    assert node._viewer_connections.closed == {"slow": 1}


async def test_size_of_an_unfinished_request_is_limited(running, connect):
    node = await running.start("pune")
    reader, writer = await connect(node.member.public, REQUEST)
    with suppress(ConnectionError):
        for number in range(1000):
            writer.write(b"X-%d: %s\r\n" % (number, 4000 * b"a"))
            await asyncio.wait_for(writer.drain(), 5)
            await asyncio.sleep(0)
    assert await is_closed(reader)


async def test_idle_connections_of_one_address_keep_nobody_out(running, connect, http, monkeypatch):
    monkeypatch.setattr(viewer_connections, "embedded_connections", lambda _: 32)
    node = await running.start("pune")
    idle = [await connect(node.member.public) for _ in range(40)]
    assert len(node._viewer_connections.connections) <= 16
    reader, _ = await connect(node.member.public, REQUEST + b"\r\n", "127.0.0.2")
    assert (await asyncio.wait_for(reader.readline(), 5)).startswith(b"HTTP/1.1 200")
    started = time.monotonic()
    assert (await fetch(http, node.member.admin + "/healthz")).status == 200
    assert time.monotonic() - started < 2
    assert await is_closed(idle[-1][0])
    assert node._viewer_connections.closed["client_connections"] == 24


async def test_connections_are_short_only_if_viewers_use_those_that_memory_allows(
    running, connect, monkeypatch
):
    monkeypatch.setattr("edge.app.read_machine", lambda: Machine(2, 20 * 8192, 1 << 20))
    node = await running.start("pune")
    for number in range(18):
        assert not node._viewer_connections.are_short(viewers=10)
        await connect(node.member.public, REQUEST + b"\r\n", f"127.0.0.{2 + number}")
    await until(lambda: node._publisher._own_strain(viewers=10).lacks_connections)
    assert not node._viewer_connections.are_short(viewers=1)


async def test_waiting_connections_are_accepted_together(running):
    """One in each turn of the event loop would hide an overload in the backlog."""
    node = await running.start("pune")
    limiter, port = node._viewer_connections.connections, int(node.member.public.rpartition(":")[2])
    with ExitStack() as stack:
        for _ in range(50):
            stack.enter_context(socket.create_connection(("127.0.0.1", port)))
        for _ in range(5):
            await asyncio.sleep(0)
        assert limiter.accepted == 50


@pytest.mark.parametrize(("settings", "idle_s"), [({}, 10), ({"routing__trusted_proxies": "127.0.0.1"}, 20)])
async def test_idle_connection_lasts_longer_behind_a_proxy(running, connect, monkeypatch, settings, idle_s):
    monkeypatch.setattr(viewer_connections, "IDLE_S", 10)
    monkeypatch.setattr(viewer_connections, "PROXIED_IDLE_S", 20)
    node = await running.start("pune", **settings)
    reader, _ = await connect(node.member.public, REQUEST + b"\r\n")
    began = asyncio.get_running_loop().time()
    assert (await reader.read()).startswith(b"HTTP/1.1 200")
    assert asyncio.get_running_loop().time() - began == pytest.approx(idle_s, abs=2)
