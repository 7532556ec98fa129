"""Slow, idle, excess and malformed connections to the admin port of a running node."""

import asyncio
import resource
import ssl
import time
from contextlib import suppress

import aiohttp
import pytest

from edge.admin import app as admin
from edge.net import connections, tasks
from wait import until

SLOW_CONNECTIONS = 500
PROMPT_S = 4  # less than the 5 s after which slow clients are disconnected
HEAD = b"GET /healthz HTTP/1.1\r\nHost: 127.0.0.1\r\n"
PURGE = b"POST /v1/purge HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Type: application/json\r\n"


@pytest.fixture(autouse=True)
def file_descriptors():
    """Enough for both ends of many connections."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if soft < 4096:
        resource.setrlimit(resource.RLIMIT_NOFILE, (min(4096, hard), hard))


async def read_to_end(reader):
    with suppress(ConnectionError):
        return await asyncio.wait_for(reader.read(), 10)
    return b""


async def duration_of(node, http, path):
    """Seconds that a request on a new connection takes."""
    started = time.monotonic()
    async with http.get(node.member.admin + path, headers={"Connection": "close"}) as response:
        assert response.status == 200
        await response.read()
    return time.monotonic() - started


def refused(node, reason):
    return node._admin.authorizer.counters.refused[reason]


async def send_slowly(writer):
    with suppress(ConnectionError):
        while True:
            writer.write(b"a")
            await writer.drain()
            await asyncio.sleep(0.1)


def test_slow_clients_are_disconnected_within_10_s():
    assert max(connections.HEAD_S, admin.BODY_S) + connections.LINGER_S < 10


async def test_slow_request_header_closes_the_connection(running, connect, monkeypatch):
    monkeypatch.setattr(connections, "HEAD_S", 0.5)
    node = await running.start("pune")
    for data in (b"GET /", HEAD, HEAD + b"X-Slow: "):
        reader, writer = await connect(node.member.admin, data)
        started, sending = time.monotonic(), asyncio.create_task(send_slowly(writer))
        assert b" 200 " not in await read_to_end(reader)
        assert 0.3 < time.monotonic() - started < 3
        sending.cancel()
    assert refused(node, "slow") == 3


async def test_idle_connection_stays_open_but_a_slow_second_header_closes_it(running, connect, monkeypatch):
    monkeypatch.setattr(connections, "HEAD_S", 0.5)
    node = await running.start("pune")
    reader, writer = await connect(node.member.admin, HEAD + b"\r\n")
    assert (await reader.readuntil(b"ok\n")).startswith(b"HTTP/1.1 200")
    await asyncio.sleep(0.7)
    writer.write(HEAD + b"\r\n")
    assert (await reader.readuntil(b"ok\n")).startswith(b"HTTP/1.1 200")
    writer.write(b"GET")
    assert await read_to_end(reader) == b""


async def test_slow_body_is_refused(running, connect, monkeypatch):
    monkeypatch.setattr(admin, "BODY_S", 0.3)
    monkeypatch.setattr("edge.admin.port.LINGER_S", 0.2)
    node = await running.start("pune")
    reader, writer = await connect(node.member.admin, PURGE + b"Content-Length: 1000\r\n\r\n{")
    sending = asyncio.create_task(send_slowly(writer))
    assert (await asyncio.wait_for(reader.readline(), 5)).startswith(b"HTTP/1.1 408 ")
    await read_to_end(reader)
    sending.cancel()


@pytest.mark.parametrize("connections_max", [16, 512])
async def test_many_slow_connections_do_not_keep_others_out(running, http, connect, connections_max):
    node = await running.start("pune", admin__connections_max=str(connections_max))
    slow = await asyncio.gather(*(connect(node.member.admin, HEAD) for _ in range(SLOW_CONNECTIONS)))
    sending = asyncio.gather(*(send_slowly(writer) for _, writer in slow))
    durations = [await duration_of(node, http, path) for path in ("/healthz", "/metrics", "/readyz") * 5]
    sending.cancel()
    with suppress(asyncio.CancelledError):
        await sending
    assert max(durations) < PROMPT_S
    assert len(node._admin.connections) <= connections_max
    assert (refused(node, "connections") > 0) == (connections_max < SLOW_CONNECTIONS)
    async with http.get(f"{node.member.admin}/v1/stream") as stream:  # a busy connection is not closed
        await asyncio.gather(*(connect(node.member.admin) for _ in range(32)))
        for _ in range(2):
            await asyncio.wait_for(stream.content.readuntil(b"\n\n"), 2)


async def test_new_connection_is_refused_if_all_others_are_busy(running, http, connect):
    node = await running.start("pune", admin__connections_max="16")
    request = HEAD.replace(b"/healthz", b"/v1/stream") + b"\r\n"
    streams = [await connect(node.member.admin, request) for _ in range(16)]
    await asyncio.gather(*(reader.readuntil(b"event: view") for reader, _ in streams))
    reader, _ = await connect(node.member.admin, HEAD + b"\r\n")
    assert await read_to_end(reader) == b""
    streams[0][1].transport.abort()
    await until(lambda: len(node._admin.connections) < 16)
    assert await duration_of(node, http, "/healthz") < PROMPT_S


async def test_client_that_does_not_read_is_disconnected(running, connect, monkeypatch):
    monkeypatch.setattr(connections, "STALLED_S", 0.3)
    node = await running.start("pune")
    _, writer = await connect(node.member.admin, 1000 * (HEAD.replace(b"/healthz", b"/metrics") + b"\r\n"))
    writer.transport.pause_reading()
    await until(lambda: refused(node, "stalled") == 1)
    await until(lambda: len(node._admin.connections) == 0)


async def test_client_may_pause_as_with_nginx_unless_connections_are_short(
    running, http, connect, monkeypatch
):
    assert connections.STALLED_S >= 60  # not waited for: full socket buffers keep virtual time from jumping
    monkeypatch.setattr(connections, "HEAD_S", 0.5)
    node = await running.start("pune", admin__connections_max="16")
    _, writer = await connect(node.member.admin, 1000 * (HEAD.replace(b"/healthz", b"/metrics") + b"\r\n"))
    writer.transport.pause_reading()
    await until(lambda: any(one.stalled_since for one in node._admin.connections._connections))
    await asyncio.sleep(0.6)
    request = HEAD.replace(b"/healthz", b"/v1/stream") + b"\r\n"
    streams = [await connect(node.member.admin, request) for _ in range(15)]
    await asyncio.gather(*(reader.readuntil(b"event: view") for reader, _ in streams))
    assert await duration_of(node, http, "/healthz") < PROMPT_S
    assert (refused(node, "connections"), refused(node, "stalled")) == (1, 0)


async def test_unfinished_tls_handshakes_end_and_do_not_keep_others_out(
    running, connect, monkeypatch, authority
):
    monkeypatch.setattr(connections, "HEAD_S", 1.0)
    cert, key = authority.sign("pune", "127.0.0.1")
    tls = {"admin__tls_cert_file": str(cert), "admin__tls_key_file": str(key)}
    node = await running.start("pune", admin__connections_max="32", **tls)
    silent = await asyncio.gather(*(connect(node.member.admin) for _ in range(100)))
    await until(lambda: node._admin.connections.accepted == 100)
    assert len(node._admin.connections) <= 32
    context = ssl.create_default_context(cafile=authority.ca_file)
    async with aiohttp.ClientSession(connector=aiohttp.TCPConnector(ssl=context)) as http:
        assert await duration_of(node, http, "/healthz") < PROMPT_S
    await asyncio.gather(*(read_to_end(reader) for reader, _ in silent))
    await until(lambda: len(node._admin.connections) == 0)


async def test_port_accepts_connections_again_after_a_bug(running, connect, http, monkeypatch):
    add = connections.ConnectionLimiter._add

    def fail_once(_, accepted, *__, **___):
        monkeypatch.setattr(connections.ConnectionLimiter, "_add", add)
        accepted.close()
        raise ValueError("a bug")

    monkeypatch.setattr(tasks, "RESTART_MIN_S", 0.01)
    monkeypatch.setattr(connections.ConnectionLimiter, "_add", fail_once)
    node = await running.start("pune")
    await connect(node.member.admin)
    await until(lambda: node._tasks.restarts["admin-connections"])
    assert await duration_of(node, http, "/healthz") < PROMPT_S


CHUNKED = PURGE + b"Transfer-Encoding: chunked\r\n\r\n"


@pytest.mark.parametrize(
    ("request_", "status"),
    [
        pytest.param(b"GET /" + 9000 * b"a" + b" HTTP/1.1\r\n\r\n", 400, id="long path"),
        pytest.param(HEAD + b"X-Long: " + 9000 * b"a" + b"\r\n\r\n", 400, id="long header"),
        pytest.param(
            HEAD + b"".join(b"X-%d: 1\r\n" % n for n in range(200)) + b"\r\n", 400, id="many headers"
        ),
        pytest.param(HEAD + b"X-Null: \0\r\n\r\n", 400, id="null byte"),
        pytest.param(b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03\r\n\r\n", 400, id="TLS"),
        pytest.param(PURGE + b"Content-Length: 1048577\r\n\r\n" + 1_048_577 * b"a", 413, id="large body"),
        pytest.param(
            CHUNKED.replace(b"purge", b"events") + b"4001\r\n" + 0x4001 * b"a" + b"\r\n0\r\n\r\n",
            413,
            id="large chunk",
        ),
        pytest.param(CHUNKED + b"zz\r\n", 400, id="invalid chunk"),
        pytest.param(
            PURGE + b"Content-Encoding: gzip\r\nContent-Length: 4\r\n\r\n\x1f\x8b\x08\x00", 400, id="gzip"
        ),
        pytest.param(PURGE + b"Content-Length: 9999\r\n\r\n" + 9999 * b"[", 400, id="nested JSON"),
        pytest.param(PURGE + b"Content-Length: -1\r\n\r\n", 400, id="negative length"),
    ],
)
async def test_invalid_request_is_refused_without_a_traceback(running, connect, caplog, request_, status):
    node = await running.start("pune")
    reader, _ = await connect(node.member.admin, request_)
    assert (await asyncio.wait_for(reader.readline(), 5)).split()[1] == b"%d" % status
    assert not [one for one in caplog.records if one.exc_info or "Traceback" in one.getMessage()]
