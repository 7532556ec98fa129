"""A connection that arrives while its port closes is closed, in whichever turn of the event loop that happens."""

import asyncio
import errno
import socket
from contextlib import AsyncExitStack, suppress

import pytest
from aiohttp import web

from edge.admin.port import AdminPort
from edge.config import AdminConfig
from edge.net.event_loop import EventLoop
from edge.net.listener import RETRY_S, accept_connections
from edge.public.port.connections import ViewerConnections
from edge.public.routing.agent import Agent

TURNS = range(8)  # by the last of them, the connection is open


class ListeningSocket(socket.socket):
    """Keeps the accepted sockets, so that the garbage collector does not close them."""

    def __init__(self):
        super().__init__()
        self.accepted = []
        self.errors = []  # of the next attempts
        self.bind(("127.0.0.1", 0))
        self.listen()
        self.setblocking(False)

    def accept(self):
        if self.errors:
            raise self.errors.pop()
        accepted, address = super().accept()
        self.accepted.append(accepted)
        return accepted, address


async def public(stack, sock, proxied=None):
    job = await ViewerConnections(lambda: None, lambda _: False).open(stack, None, sock, 0.01, proxied)
    stack.callback(asyncio.create_task(job()).cancel)


async def proxy_protocol(stack, sock):
    await public(stack, ListeningSocket(), sock)


async def admin(stack, sock):
    job = await AdminPort(AdminConfig()).open(stack, web.Application(), sock, 0.01)
    stack.callback(asyncio.create_task(job()).cancel)


async def agent(stack, sock):
    stack.callback(asyncio.create_task(Agent(None, lambda: "draining", print).serve(sock)).cancel)


async def streams(stack, sock):
    """Like the name server, the workers and the demo's relay."""
    stack.callback((await asyncio.start_server(lambda _, writer: writer.close(), sock=sock)).close)


async def site(stack, sock):
    """Like the demo's origin, and the mocks of these tests."""
    runner = web.AppRunner(web.Application(), shutdown_timeout=0.01)
    await runner.setup()
    stack.push_async_callback(runner.cleanup)
    await web.SockSite(runner, sock).start()


async def connect_while_closing(serve, turns):
    loop = asyncio.get_running_loop()
    with ListeningSocket() as sock, socket.socket() as client:
        async with AsyncExitStack() as stack:
            await serve(stack, sock)
            await asyncio.sleep(0.01)
            client.connect(sock.getsockname())
            for _ in range(turns):
                await asyncio.sleep(0)
        client.setblocking(False)
        async with asyncio.timeout(3):
            with suppress(ConnectionResetError):
                while await loop.sock_recv(client, 100):
                    pass
        assert all(accepted.fileno() == -1 for accepted in sock.accepted)


SERVERS = [public, proxy_protocol, admin, agent, streams, site]


@pytest.mark.parametrize("turns", TURNS)
@pytest.mark.parametrize("serve", SERVERS)
async def test_closing_port_leaves_no_connection_open(serve, turns):
    await connect_while_closing(serve, turns)


@pytest.mark.parametrize("turns", TURNS)
@pytest.mark.parametrize("serve", SERVERS)
def test_closing_port_leaves_no_connection_open_in_uvloop(serve, turns):
    with asyncio.Runner(loop_factory=EventLoop) as runner:
        runner.run(connect_while_closing(serve, turns))


@pytest.mark.parametrize("turns", TURNS)
def test_request_at_a_closing_port_logs_no_error(turns, caplog):
    """When an opening is cancelled, uvloop closes the connection without telling the HTTP server."""

    async def request_while_closing():
        with ListeningSocket() as sock, socket.socket() as client:
            async with AsyncExitStack() as stack:
                job = await AdminPort(AdminConfig()).open(stack, web.Application(), sock, 0.01)
                accepting = asyncio.create_task(job())
                await asyncio.sleep(0.01)
                client.connect(sock.getsockname())
                client.send(b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n")
                for _ in range(turns):
                    await asyncio.sleep(0)
                accepting.cancel()
                await asyncio.sleep(0.02)

    with asyncio.Runner(loop_factory=EventLoop) as runner:
        runner.run(request_while_closing())
    assert caplog.messages == []


async def test_listener_pauses_without_file_descriptors(caplog):
    with ListeningSocket() as sock, socket.create_connection(sock.getsockname()):
        sock.errors.append(OSError(errno.EMFILE, "Too many open files"))
        task = asyncio.create_task(accept_connections("public", {sock: lambda accepted, _: accepted.close()}))
        await asyncio.sleep(RETRY_S / 2)
        assert not sock.accepted
        await asyncio.sleep(RETRY_S)
        assert len(sock.accepted) == 1
        task.cancel()
        await asyncio.wait([task])
    assert caplog.messages == [
        "the public port could not accept a connection: [Errno 24] Too many open files"
    ]
