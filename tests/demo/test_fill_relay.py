"""A cut of the demo stops fills, as a cut cable does."""

import asyncio
import random

import pytest

from cache.fake_origin import PretendOrigin, ask, create_cache, read
from cache.tap import Tap
from edge.cache.settings import CacheSettings
from edge.demo.cities import CITIES
from edge.demo.cluster import DemoNode
from edge.demo.control import FaultController
from edge.demo.ports import choose_ports
from edge.http.body import BrokenBodyError
from wait import until


class Network:
    """A server in Mumbai, and caches in other cities that fill from it."""

    def __init__(self):
        nodes = map(DemoNode, CITIES, choose_ports(len(CITIES), well_known=False).cities, strict=False)
        self.controller = FaultController(tuple(nodes), lambda _: None, random.Random(1))
        self.relay, self.server, self.caches = self.controller.fill_relay, PretendOrigin(), {}

    def cut(self, kind, name, on=True):
        self.controller.apply_request({"kind": kind, "name": name, "on": on})

    async def status(self, city, path):
        self.server.serve(path, b"media")
        return (await ask(self.caches[city], path)).status


@pytest.fixture
async def network():
    network = Network()
    await network.server.start()
    url = await network.relay.listen(CITIES[0], int(network.server.url.rpartition(":")[2]))
    for name in ("mumbai", "pune", "delhi", "stranger"):
        network.caches[name] = create_cache(CacheSettings(origin=url), name=name)
        await network.caches[name].start()
    yield network
    for cache in network.caches.values():
        await cache.close()
    await network.relay.close()
    await network.server.stop()


@pytest.mark.parametrize(
    ("kind", "name", "statuses"),
    [
        ("region", "west", [200, 200, 504]),
        ("city", "pune", [200, 504, 200]),
        ("city", "mumbai", [200, 504, 504]),
    ],
)
async def test_fills_across_a_cut_time_out_on_old_and_new_connections(network, kind, name, statuses):
    cities = ("mumbai", "pune", "delhi")
    assert {await network.status(city, "/0.m4s") for city in cities} == {200}
    network.cut(kind, name)
    for path in ("/1.m4s", "/2.m4s"):
        assert [await network.status(city, path) for city in cities] == statuses
        assert network.server.counts[path] == statuses.count(200)


async def test_a_waiting_fill_succeeds_when_the_cut_ends(network):
    network.cut("city", "delhi")
    viewer = asyncio.create_task(network.status("delhi", "/1.m4s"))
    await until(lambda: network.relay.counts.blocked)
    network.cut("city", "delhi", on=False)
    assert await viewer == 200


async def test_a_cut_stops_a_body_that_arrives(network):
    network.server.on("/1.m4s", tap := Tap(200_000))
    answer = await ask(network.caches["delhi"], "/1.m4s")
    network.cut("city", "delhi")
    tap.let(bytes(200_000))
    tap.end()
    with pytest.raises(BrokenBodyError):
        await read(answer.body)
    assert await until(lambda: network.caches["delhi"].counters.fill_errors) == {"timeout": 1}


async def test_connections_of_unknown_senders_are_closed(network):
    assert await network.status("stranger", "/1.m4s") == 502
    assert network.relay.counts.unknown_sender
    assert not network.server.counts
