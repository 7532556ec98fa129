"""Bulk sync between the client and the admin port over HTTP."""

import asyncio
import base64
import itertools
import random
from contextlib import AsyncExitStack, suppress

import aiohttp
import msgspec
import pytest
from aiohttp.test_utils import TestServer

from admin.parts import admin_sources, authorizer, durable_events
from edge.admin.app import AdminApi
from edge.config import GossipConfig
from edge.gossip import GossipNode, bulk_server
from edge.gossip import bulk as bulk_client
from edge.gossip.bulk_server import Answer, Verdict
from edge.gossip.node import Identity
from edge.model import Durable, EventKind, Member, Status
from edge.net import bulk
from edge.net.bulk import BulkClient, BulkHandler
from edge.state.orders.events import TICK_BITS
from edge.wire.bulk import FRAME_MAX_BYTES, LENGTH
from edge.wire.keys import KeyRing
from gossip.bench import Bench
from virtual_network import member

RING = KeyRing((bytes(range(32)),))
OTHER_RING = KeyRing((bytes(32),))
TOKEN = "a long random word"
EVENTS = 3000


def now():
    return asyncio.get_running_loop().time()


def core(name, ring=RING):
    me = msgspec.structs.replace(member(name), admin="http://127.0.0.1:9")
    config = GossipConfig(events_max=8192)
    session = random.Random(name + str(ring.keys)).randbytes(8)
    return GossipNode(Identity(me, "test", ring, session), config, random.Random(name), now())


class Server:
    """A node with many events behind an admin port with a token."""

    def __init__(self, ring=RING):
        self.node = core("1", ring)
        wall_ms = int(1000 * now())  # these nodes use the uptime as wall clock
        for number in range(EVENTS):
            key = f"url:/{random.Random(number).random()}"
            event = Durable(EventKind.PURGE, key, (wall_ms << TICK_BITS) + number, "1", 86_400)
            assert self.node._events._log.merge(event, wall_ms)
        sources = admin_sources(Bench(), durable_events(), sync=BulkHandler(self.node, now).handle)
        self.http = TestServer(AdminApi(sources, authorizer(TOKEN), ()).app(), host="127.0.0.1")

    @property
    def url(self):
        return str(self.http.make_url("")).rstrip("/")


class Client:
    """A node that fetches."""

    def __init__(self, name="2", ring=RING):
        self.node = core(name, ring)
        self.client = BulkClient(self.node, now, lambda: None)
        self.pumped = 0

    def start_sync(self, url, name="1"):
        """Start a bulk sync with the node `name`, whose admin port has this `url`."""
        peer: Member = msgspec.structs.replace(member(name), admin=url, status=Status.ALIVE)
        self.node.acquaint([peer], now())
        self.node.bulk.takes(peer.address, now())
        self.node.handle_timer(now() + 0.2)
        self.client.start_next()

    async def finish(self):
        """Wait until the bulk sync ends."""
        assert self.client._task
        await asyncio.wait_for(self.client._task, 15)


@pytest.fixture
async def stack():
    async with AsyncExitStack() as stack:
        yield stack


@pytest.fixture
async def server(stack):
    server = Server()
    await stack.enter_async_context(server.http)
    return server


async def start_server(stack, respond):
    """Start a server that calls `respond` once, and return its URL."""
    over = asyncio.Event()
    stack.push_async_callback(over.wait)

    async def serve(reader, writer):
        await reader.readuntil(b"\r\n\r\n")
        await respond(reader, writer)
        writer.close()
        with suppress(ConnectionError):
            await writer.wait_closed()
        over.set()

    listener = await asyncio.start_server(serve, "127.0.0.1", 0)
    stack.callback(listener.close)
    host, port = listener.sockets[0].getsockname()
    return f"http://{host}:{port}"


def respond_with(answer):
    async def respond(_reader, writer):
        writer.write(answer)

    return respond


async def test_sync_needs_no_admin_token(server):
    client = Client()
    client.start_sync(server.url)
    await client.finish()
    assert client.node.durables() == server.node.durables()
    assert client.node.counters.bulk_done == server.node.counters.bulk_served == 1
    assert client.node.counters.bulk_bytes_received == server.node.counters.bulk_bytes_sent > 0


async def get(server, credential):
    headers = {"Authorization": credential} if credential is not None else {}
    async with (
        aiohttp.ClientSession(headers=headers) as session,
        session.get(server.url + bulk_client.PATH) as answer,
    ):
        return answer.status, await answer.read(), answer.headers.get("WWW-Authenticate", "")


async def test_invalid_credentials_get_a_short_response(server):
    junk = base64.urlsafe_b64encode(bytes(1400)).decode()
    for credential in (None, "", "Gossip", "Gossip ", "Gossip ?", f"Bearer {TOKEN}"):
        assert (await get(server, credential))[0] == 401
    status, body, scheme = await get(server, f"Gossip {junk}")
    assert (status, scheme) == (401, "Gossip")
    assert len(body) < 50
    assert server.node.counters.bulk_bytes_sent == 0


async def test_other_gossip_key_is_refused(server):
    client = Client(ring=OTHER_RING)
    client.start_sync(server.url)
    await client.finish()
    assert server.node.counters.bulk_refused == 1
    assert client.node.counters.bulk_failed == 1
    assert client.node.durables() == []


async def test_request_cannot_be_replayed(server):
    client = Client()
    client.start_sync(server.url)
    fetch = client.node.bulk._current
    assert fetch
    await client.finish()
    assert (await get(server, bulk._credential(fetch.request)))[0] == 401


async def test_request_for_another_process_is_refused(server):
    client = Client()
    client.start_sync(server.url, name="7")
    await client.finish()
    assert server.node.counters.bulk_refused == client.node.counters.bulk_failed == 1


async def test_busy_node_is_asked_again_later(server, monkeypatch):
    monkeypatch.setattr(bulk_server, "ANSWERS_MAX", 0)
    client = Client()
    client.start_sync(server.url)
    fetch = client.node.bulk._current
    await client.finish()
    assert client.node.counters.bulk_turned_away == server.node.counters.bulk_busy == 1
    assert client.node.bulk.busy
    monkeypatch.setattr(bulk_server, "ANSWERS_MAX", 1)
    client.node.handle_timer(now() + 2)
    client.client.start_next()
    assert client.node.bulk._current is not fetch
    await client.finish()
    assert client.node.counters.bulk_done == 1


async def test_stalled_client_is_disconnected(server, monkeypatch):
    closed = asyncio.Event()
    endless = Answer(Verdict.SERVED, itertools.repeat(bytes(30_000)), closed.set)
    monkeypatch.setattr(server.node.bulk_server, "answer", lambda _request, _now: endless)
    monkeypatch.setattr(bulk, "TIMEOUT_S", 0.3)
    assert server.http.port
    reader, writer = await asyncio.open_connection("127.0.0.1", server.http.port)
    writer.write(f"GET {bulk_client.PATH} HTTP/1.1\r\nHost: x\r\n\r\n".encode())
    await asyncio.wait_for(closed.wait(), 5)
    # The client can see that the response is incomplete.
    assert not (await reader.read()).endswith(b"0\r\n\r\n")
    writer.close()
    await writer.wait_closed()


OK = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"


def chunk(data):
    return b"%x\r\n%b\r\n" % (len(data), data)


@pytest.mark.parametrize(
    "answer",
    [
        b"",
        b"junk\r\n\r\n",
        b"HTTP/1.1 302 Found\r\nLocation: http://127.0.0.1:9/v1/sync\r\nContent-Length: 0\r\n\r\n",
        b"HTTP/1.1 500 Oops\r\nContent-Length: 0\r\n\r\n",
        OK + chunk(LENGTH.pack(FRAME_MAX_BYTES + 1)) + chunk(bytes(100)),
        OK + chunk(LENGTH.pack(100) + bytes(100)) + b"0\r\n\r\n",  # not a valid frame
        OK + chunk(LENGTH.pack(100) + bytes(50)) + b"0\r\n\r\n",  # incomplete frame
        OK + chunk(b"\0\0") + b"0\r\n\r\n",
        OK + chunk(LENGTH.pack(100) + bytes(50)),  # connection closed
    ],
)
async def test_invalid_response_is_counted_as_a_failure(stack, answer):
    client = Client()
    client.start_sync(await start_server(stack, respond_with(answer)))
    await client.finish()
    assert client.node.counters.bulk_failed == 1
    assert client.node.durables() == []


async def test_records_of_an_incomplete_response_are_kept(server, stack):
    fetched = []

    async def half(_reader, writer):
        fetch = fetched[0].node.bulk._current
        assert fetch
        answer = server.node.bulk_server.answer(fetch.request, now())
        frame = next(answer.frames)
        writer.write(OK + chunk(LENGTH.pack(len(frame)) + frame) + chunk(LENGTH.pack(99)))
        await writer.drain()
        writer.transport.abort()

    client = Client()
    fetched.append(client)
    client.start_sync(await start_server(stack, half))
    await client.finish()
    assert client.node.counters.bulk_failed == 1
    assert 100 < len(client.node.durables()) < EVENTS


@pytest.mark.parametrize("answer", [b"", OK])
async def test_silent_peer_causes_a_timeout(stack, answer, monkeypatch):
    monkeypatch.setattr(bulk, "IDLE_S", 0.2)

    async def silent(reader, writer):
        writer.write(answer)
        await reader.read()

    client = Client()
    client.start_sync(await start_server(stack, silent))
    await asyncio.wait_for(client.finish(), 10)
    assert client.node.counters.bulk_failed == 1


@pytest.mark.parametrize("url", ["", "ftp://127.0.0.1", "http://", "http://127.0.0.1:99999", "http://[::1"])
async def test_invalid_url_is_counted_as_a_failure(url):
    client = Client()
    client.start_sync("http://127.0.0.1:9")
    fetch = client.node.bulk._current
    assert fetch
    await client.client.close()
    await client.client._sync(
        bulk_client.BulkFetch(
            fetch.serial, fetch.peer, fetch.name, url + bulk_client.PATH, fetch.request, fetch.deadline
        )
    )


async def test_close_cancels_a_running_sync(stack):
    started = asyncio.Event()

    async def silent(reader, _writer):
        started.set()
        await reader.read()

    client = Client()
    client.start_sync(await start_server(stack, silent))
    await asyncio.wait_for(started.wait(), 10)
    await client.client.close()
    assert client.client._task
    assert client.client._task.done()
