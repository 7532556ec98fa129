"""The HTTP client of a viewer, against servers that answer slowly, wrongly or without end."""

import asyncio
import gzip
import math
from contextlib import AsyncExitStack, closing

import psutil
import pytest

from edge.player.access import Access, Ticket
from edge.player.load_policy import LoadPolicy
from wait import until

OK = b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n"


@pytest.fixture
async def serve():
    """Gives the URL of a server that sends these pieces for each request; a number is a pause in seconds."""

    async def start(*pieces):
        async def answer(reader, writer):
            stack.callback(asyncio.current_task().cancel)
            with closing(writer):
                while line := await reader.readline():
                    for piece in pieces if line == b"\r\n" else ():
                        if piece is None:
                            return
                        writer.write(piece) if isinstance(piece, bytes) else await asyncio.sleep(piece)

        server = await asyncio.start_server(answer, "127.0.0.1", 0)
        stack.callback(server.close)
        return f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}/"

    async with AsyncExitStack() as stack:
        yield start


@pytest.fixture
async def client():
    with closing(Ticket(Access(), 0).create_client(())) as created:
        yield created


def connections_to(url):
    return sum(f":{one.raddr.port}/" in url for one in psutil.Process().net_connections() if one.raddr)


@pytest.mark.parametrize(
    ("pieces", "policy", "problem"),
    [
        ((60,), LoadPolicy(0.5, 60, 0, 0), "timeout"),
        ((OK % 2, b"a", 60), LoadPolicy(60, 0.5, 0, 0), "timeout"),
        ((OK % 2, b"a", 60), LoadPolicy(60, math.inf, 0, 0, silence_s=0.5), "timeout"),
        ((OK % 8, *(b"a", 0.3) * 8), LoadPolicy(1.5, math.inf, 0, 0, silence_s=1.5), ""),
        ((OK % 2, b"a", None), LoadPolicy(60, 60, 0, 0), "connection"),
    ],
)
async def test_each_limit_of_a_policy_ends_only_what_it_is_for(serve, client, pieces, policy, problem):
    response = await asyncio.wait_for(client.get(await serve(*pieces), policy=policy), 30)
    assert response.problem == problem


async def test_a_redirect_is_no_first_byte(serve, client):
    target = await serve(60)
    url = await serve(b"HTTP/1.1 302 Found\r\nLocation: %b\r\nContent-Length: 0\r\n\r\n" % target.encode())
    response = await asyncio.wait_for(client.get(url, policy=LoadPolicy(0.5, 60, 0, 0)), 30)
    assert (response.status, response.problem) == (0, "timeout")


async def test_a_redirect_leads_to_no_file(serve, client):
    url = await serve(
        b"HTTP/1.1 302 Found\r\nLocation: file://%b\r\nContent-Length: 0\r\n\r\n" % __file__.encode()
    )
    response = await client.get(url)
    assert (response.body, response.problem) == (b"", "connection")


async def test_a_film_is_not_loaded_whole_if_its_range_is_ignored(serve, client):
    response = await client.get(await serve(OK % 10**12, b"a", 60), byte_range="0-9", is_media=True)
    assert (response.status, response.problem) == (200, "range ignored")


async def test_a_small_response_cannot_unpack_to_any_size(serve, client):
    body = gzip.compress(bytes(40 << 20))
    head = b"HTTP/1.1 200 OK\r\nContent-Encoding: gzip\r\nContent-Length: %d\r\n\r\n" % len(body)
    assert (await client.get(await serve(head, body))).problem == "too large"


async def test_bytes_count_while_they_come_and_media_are_not_kept(serve, client):
    sizes = []
    url = await serve(OK % 2_000_000, bytes(1_000_000), 1, bytes(1_000_000))
    response = await client.get(url, is_media=True, on_bytes=sizes.append)
    assert sum(sizes) == response.size == 2_000_000
    assert max(sizes) < 2_000_000
    assert len(response.body) < 100_000


async def test_viewers_keep_their_own_connections_until_they_leave(serve):
    url = await serve(OK % 1, b"a")
    clients = [Ticket(Access(), place).create_client(()) for place in range(20)]
    for client in clients * 2:
        assert (await client.get(url)).body == b"a"
    assert connections_to(url) == 20
    for client in clients:
        client.close()
    assert connections_to(url) == 0


async def test_a_cancelled_request_ends_its_connection_and_the_next_one_works(serve, client):
    silent = await serve(60)
    request = asyncio.create_task(client.get(silent))
    await until(lambda: connections_to(silent))
    request.cancel()
    await asyncio.wait([request])
    assert connections_to(silent) == 0
    assert (await client.get(await serve(OK % 1, b"a"))).body == b"a"


async def test_a_proxy_in_the_environment_is_not_used(serve, client, monkeypatch):
    monkeypatch.setenv("http_proxy", await serve(OK % 5, b"proxy"))
    monkeypatch.setenv("no_proxy", "")
    assert (await client.get(await serve(OK % 6, b"server"))).body == b"server"


async def test_a_request_that_gets_nothing_counts_no_bytes_of_the_one_before(serve, client):
    url = await serve(OK % 1000, bytes(1000))
    sizes = []
    await client.get(url)
    assert (await client.get("http://127.0.0.1:9/", on_bytes=sizes.append)).problem == "unreachable"
    await client.get(url)
    request = asyncio.create_task(client.get(url, on_bytes=sizes.append))
    await asyncio.sleep(0)
    request.cancel()
    await asyncio.wait([request])
    assert sum(sizes) == 0
