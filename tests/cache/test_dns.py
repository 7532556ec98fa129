"""An origin whose name moves to another machine. The machines are real servers on loopback; DNS is a stand-in."""

import asyncio
import socket
import time

import pytest
from aiohttp import web
from yarl import URL

from cache.fake_origin import SEGMENT, request
from edge.cache.settings import CacheSettings
from edge.cache.upstream.client import UpstreamClient
from edge.cache.upstream.dns import LOOKUP_WAIT_S, TTL_S
from edge.cache.upstream.fetch import Fetch, UpstreamError
from edge.demo.reserved_ports import reserve_port
from edge.http_client import ClientTls

OLD, NEW = "127.0.0.1", "127.0.0.2"
NEVER = 1000


class StandInDns:
    """Replaces the event loop's `getaddrinfo`. Without addresses, lookups fail."""

    def __init__(self):
        self.addresses, self.delay_s, self.lookups = [OLD], 0.001, 0

    async def getaddrinfo(self, _, port, **__):
        self.lookups += 1
        await asyncio.sleep(self.delay_s)
        if not self.addresses:
            raise socket.gaierror(socket.EAI_AGAIN, "Temporary failure in name resolution")
        return [(socket.AF_INET, socket.SOCK_STREAM, 6, "", (one, port)) for one in self.addresses]


class Site:
    """A client, and two machines that answer with their address. The old one has a `fault` if a test sets it."""

    def __init__(self):
        self.dns, self.fault, self.connections = StandInDns(), None, set()
        self.url = URL(f"http://packager.test:{reserve_port()}{SEGMENT}")
        self.client = UpstreamClient("pune", CacheSettings(origin=""), time.monotonic)

    async def answer(self, asked):
        self.connections.add(asked.transport)
        address = asked.transport.get_extra_info("sockname")[0]
        return await self.fault(asked) if self.fault and address == OLD else web.Response(text=address)

    async def get(self):
        """The body, or the name of the failure."""
        try:
            response = await self.client.get(Fetch(request().key).within(8), self.url, {}, ClientTls())
            if isinstance(response.body, bytes):
                return response.body.decode()
            await response.body.reading
            return response.body.finish().decode()
        except UpstreamError as error:
            return error.failure.value

    async def get_many(self, count, pause_s=0.0):
        """The different results of `count` requests, each after a pause."""
        return {await asyncio.sleep(pause_s) or await self.get() for _ in range(count)}

    async def open_connections(self, count):
        assert await asyncio.gather(*(self.get() for _ in range(count))) == [OLD] * count
        assert (len(self.connections), self.dns.lookups) == (count, 1)

    async def look_up(self, *addresses):
        self.dns.addresses = addresses
        self.client.look_up_again(self.url)
        await asyncio.sleep(0.01)


@pytest.fixture
async def site(monkeypatch):
    made = Site()
    runner = web.ServerRunner(web.Server(made.answer), shutdown_timeout=0.1)
    await runner.setup()
    for address in (OLD, NEW):
        await web.TCPSite(runner, address, made.url.port).start()
    monkeypatch.setattr(asyncio.get_running_loop(), "getaddrinfo", made.dns.getaddrinfo)
    await made.client.start()
    yield made
    await made.client.close()
    await runner.cleanup()


async def unavailable(_):
    return web.Response(status=503)


async def silent(_):
    await asyncio.sleep(NEVER)


def in_two_halves(size, pause_s, *, is_cut=False):
    async def answer(asked):
        response = web.StreamResponse(headers={"Content-Length": str(size)})
        await response.prepare(asked)
        await response.write(b"a" * (size // 2))
        await asyncio.sleep(pause_s)
        if is_cut:
            asked.transport.close()
        else:
            await response.write(b"b" * (size // 2))
        return response

    return answer


@pytest.mark.parametrize(
    "fault",
    [
        unavailable,
        silent,
        in_two_halves(100, 0.1, is_cut=True),
        in_two_halves(200_000, 0.1, is_cut=True),
        in_two_halves(200_000, NEVER),
    ],
    ids=["503", "no header", "small body cut", "streamed body cut", "streamed body stalls"],
)
async def test_after_one_failure_requests_go_to_the_new_address(site, fault):
    await site.open_connections(5)
    site.fault, site.dns.addresses = fault, [NEW]
    assert await site.get() in {"status_503", "timeout", "broken"}
    assert await site.get_many(6, pause_s=0.01) == {NEW}
    assert site.dns.lookups == 2
    assert [one.is_closing() for one in site.connections].count(False) == 1


async def test_failures_at_the_same_address_cause_one_lookup_a_second_and_no_connections(site):
    await site.open_connections(1)
    site.fault, began = unavailable, time.monotonic()
    while time.monotonic() - began < 2.5:
        assert await site.get_many(1, pause_s=0.02) == {"status_503"}
    assert (site.dns.lookups, len(site.connections)) == (1 + 3, 1)


async def test_a_missing_object_causes_no_lookup(site):
    async def missing(_):
        return web.Response(status=404, text="missing")

    site.fault = missing
    assert await site.get_many(3, pause_s=1) == {"missing"}
    assert site.dns.lookups == 1


async def test_a_request_in_flight_ends_at_the_old_address(site):
    site.fault = in_two_halves(200_000, 1)
    slow = asyncio.create_task(site.get())
    await asyncio.sleep(0.1)
    await site.look_up(NEW)
    assert await site.get() == NEW
    assert await slow == "a" * 100_000 + "b" * 100_000
    assert await site.get_many(3) == {NEW}


async def test_connections_stay_if_the_name_gets_a_further_address(site):
    await site.open_connections(2)
    await site.look_up(NEW, OLD)
    assert (await site.get_many(4), len(site.connections), site.dns.lookups) == ({OLD}, 2, 2)


async def test_new_connections_take_turns_among_the_addresses(site):
    site.dns.addresses = [OLD, NEW]
    assert sorted(await asyncio.gather(*(site.get() for _ in range(4)))) == [OLD, OLD, NEW, NEW]


async def test_a_name_may_move_back(site):
    await site.open_connections(1)
    for address in (NEW, OLD):
        await site.look_up(address)
        assert await site.get_many(3, pause_s=0.5) == {address}
    assert len(site.connections) == 3


async def test_the_old_address_stays_in_use_while_lookups_fail(site):
    await site.open_connections(1)
    await site.look_up()
    assert await asyncio.gather(site.get(), site.get()) == [OLD, OLD]  # an open and a new connection
    await asyncio.sleep(2 * TTL_S)
    assert await site.get() == OLD
    site.dns.addresses = [NEW]
    await asyncio.sleep(TTL_S)
    assert await site.get() == NEW


async def test_a_lookup_that_hangs_delays_a_new_connection_only_briefly(site):
    await site.open_connections(1)
    site.dns.delay_s, began = NEVER, time.monotonic()
    await site.look_up(NEW)
    assert await asyncio.gather(site.get(), site.get()) == [OLD, OLD]
    assert time.monotonic() - began == pytest.approx(LOOKUP_WAIT_S, abs=0.02)
    await asyncio.sleep(5)
    await site.look_up(NEW)
    assert site.dns.lookups == 2


async def test_a_name_that_was_unknown_is_used_once_it_exists(site):
    site.dns.addresses = []
    assert await site.get() == "connect"
    site.dns.addresses = [NEW]
    assert await site.get() == NEW


@pytest.mark.parametrize("text", ["http://127.0.0.1:80/", "http://other.test/", "/path", "http://a.test:x/"])
async def test_only_names_in_use_are_looked_up_again(site, text):
    site.client.look_up_again(URL(text, encoded=True))
    await asyncio.sleep(1)
    assert site.dns.lookups == 0
