"""The fault of a provider, with servers in place of nodes."""

import asyncio
import ipaddress
import json
import random
from collections import Counter

from aiohttp import web

from demo.stream_server import StreamServer
from edge.demo.audience import run_viewers
from edge.demo.control import FAULTS_PATH, ControlServer, FaultController
from edge.demo.providers import places_table
from edge.demo.reserved_ports import reserve_port
from edge.demo.viewers import ViewerSettings


def place_of(address):
    rows = map(str.split, places_table().splitlines())
    address = ipaddress.ip_address(address)
    return next((zone, isp) for network, zone, isp in rows if address in ipaddress.ip_network(network))


async def test_only_the_providers_path_to_its_largest_city_is_thin():
    segments = Counter()  # of video, by address
    reports = []

    @web.middleware
    async def count(request, handler):
        if request.path.startswith("/live/v") and request.path.endswith(".m4s"):
            segments[request.headers["X-Forwarded-For"]] += 1
        return await handler(request)

    async def watch():
        """The places of the viewers who get too few segments, and the stalls, once the last change has taken effect."""
        await asyncio.sleep(12)
        segments.clear()
        before = json.loads(reports[-1])["stalls"]
        await asyncio.sleep(20)
        assert len(segments) == 6
        slow = [place_of(address) for address, number in segments.items() if number < 8]
        return slow, json.loads(reports[-1])["stalls"] - before

    faults = FaultController((), lambda _: None, random.Random(1))
    control = ControlServer((), reserve_port(), {FAULTS_PATH: faults})
    servers = {"mumbai": StreamServer(), "pune": StreamServer()}
    for server in servers.values():
        server.app.middlewares.append(count)
    async with servers["mumbai"], servers["pune"]:
        await control.start()
        nodes = tuple((zone, str(server.make_url("")).rstrip("/")) for zone, server in servers.items())
        settings = ViewerSettings(nodes=nodes, viewers=6, arrive_s=0, faults_url=control.url + FAULTS_PATH)
        stop = asyncio.Event()
        viewers = asyncio.create_task(run_viewers(settings, stop, reports.append))
        try:
            faults.apply_request({"kind": "isp", "name": "jio", "on": True})
            slow, stalls = await watch()
            assert slow == [("mumbai", "jio")] * 2
            assert stalls >= 2
            faults.apply_request({"kind": "all", "on": False})
            assert await watch() == ([], 0)
        finally:
            stop.set()
            await viewers
            await control.close()
