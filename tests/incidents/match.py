"""A match in virtual time: three nodes, the viewers of the load test, and a record of every scrape."""

import asyncio
import random
import time
from contextlib import suppress
from typing import NamedTuple

import aiohttp
from aiohttp import web
from aiohttp.test_utils import TestServer

from cluster import reserve_address
from edge.demo.origin import media
from edge.demo.origin.server import Origin
from edge.demo.reserved_ports import reserve_port
from edge.player.access import Access, Ticket
from edge.player.requester import RateLimit
from edge.player.viewer import Viewer, ViewerProfile
from loadtest.load.drive.counters import Counters

ZONES = ("delhi", "mumbai", "pune")
STREAM = "/live/main.m3u8"
SCRAPE_S = 5
_SEGMENT_S = 2


class Scrape(NamedTuple):
    """One moment."""

    at_s: float  # Unix time
    metrics: dict[str, str | None]  # by node; None if it does not answer
    summary: dict  # `viewers` of a node's view, with which the live page and `edge top` begin
    views: dict[str, dict]  # of the nodes that answer
    stalled: float  # the share of its viewers that the load test counts as stalled


class Match:
    """Runs on a `TaskCluster`, until `stack` ends."""

    def __init__(self, cluster, stack):
        self.cluster, self._stack = cluster, stack
        self.scrapes, self.viewers = [], {}  # the viewers have their tasks
        self.uplink_kbps, self._uplink = None, asyncio.Lock()  # of the origin, for segments
        self.is_over = False  # the playlists have ended
        self._settings, self._counters, self._rng = {}, Counters(time.monotonic()), random.Random(1)
        self._limit = RateLimit(5000, self._counters)
        self._zones = {}  # of all viewers so far

    async def start(self, **settings):
        """Begin with a segment, so that players have the same buffers in each run."""
        await asyncio.sleep(-time.time() % _SEGMENT_S)
        app = Origin(media.load()).app()
        app.middlewares.append(self._change_response)
        origin = await self._stack.enter_async_context(TestServer(app, port=reserve_port()))
        self.cluster.origin_url = f"http://{origin.host}:{origin.port}"
        for zone in ZONES:
            self._settings[zone] = {"public_bind": reserve_address(), **settings}
            await self.start_node(zone)
        await self.cluster.wait_until_joined(*ZONES)
        self._stack.push_async_callback(self.end)

    async def start_node(self, zone):
        await self.cluster.start_node(zone, **self._settings[zone])

    async def arrive(self, count, over_s=4, *, has_fallback=False, zones=ZONES, **access):
        """Let viewers come to their zones. With a fallback, their page knows the other zones."""
        for _ in range(count):
            first = len(self._zones) % len(zones)
            order = (zones[first:] + zones[:first])[: len(zones) if has_fallback else 1]
            urls = tuple(self.cluster.nodes[zone].public + STREAM for zone in order)
            profile = ViewerProfile(urls, Ticket(Access(**access), len(self._zones)))
            viewer = Viewer(profile, self._counters, self._limit, self._rng, time.monotonic())
            self._zones[viewer] = order[0]
            self.viewers[viewer] = asyncio.create_task(viewer.watch(time.monotonic() + 3600))
            await asyncio.sleep(over_s / count)

    async def leave(self, count, over_s):
        for viewer in self._rng.sample(list(self.viewers), count):
            self.viewers.pop(viewer).cancel()
            await asyncio.sleep(over_s / count)

    async def record(self, for_s, *events):
        """Scrape for some time, while some coroutines run. Returns these scrapes."""
        running, first = asyncio.gather(*events), len(self.scrapes)
        for _ in range(for_s // SCRAPE_S):
            scrape, _ = await asyncio.gather(self._scrape(), asyncio.sleep(SCRAPE_S))
            self.scrapes.append(scrape)
        await running
        return self.scrapes[first:]

    async def freeze_encoder(self):
        fault = {"mode": "frozen", "for_s": 600}
        async with self.cluster.http.post(f"{self.cluster.origin_url}/_origin/fault", json=fault) as response:
            assert response.ok

    async def lose_load_balancer(self, zone):
        """The viewers of a zone send nothing more to its node, which is well."""
        for viewer, task in self.viewers.items():
            if self._zones[viewer] == zone:
                task.cancel()

    def separate(self, zone, monkeypatch):
        """No datagram passes between a zone and the others."""
        for name, task in self.cluster.nodes.items():
            side = [
                one.gossip for other, one in self.cluster.nodes.items() if (other == zone) == (name == zone)
            ]

            def receive(data, source, now, side=side, real=task.node.gossip.receive_datagram):
                if source in side:
                    real(data, source, now)

            monkeypatch.setattr(task.node.gossip, "receive_datagram", receive)

    async def end(self):
        """Stop viewers and nodes."""
        for task in self.viewers.values():
            task.cancel()
        await asyncio.gather(*self.viewers.values(), return_exceptions=True)
        await asyncio.gather(*(node.crash() for node in self.cluster.nodes.values()))

    async def _scrape(self):
        at_s, metrics, views = time.time(), dict.fromkeys(ZONES), {}
        states = [set(viewer.states(time.monotonic())) for viewer in self.viewers]
        stalled = sum("stalled" in one for one in states) / max(1, sum("viewers" in one for one in states))
        for zone in ZONES:
            with suppress(aiohttp.ClientError, TimeoutError):
                async with asyncio.timeout(1):
                    views[zone] = await self.cluster.get(zone, "/v1/view")
                    async with self.cluster.http.get(f"{self.cluster.nodes[zone].admin}/metrics") as response:
                        metrics[zone] = await response.text()
        return Scrape(at_s, metrics, next(iter(views.values()))["viewers"], views, stalled)

    @web.middleware
    async def _change_response(self, request, handler):
        response = await handler(request)
        if self.uplink_kbps and request.path.endswith(".m4s") and response.body:
            async with self._uplink:
                await asyncio.sleep(len(response.body) / 125 / self.uplink_kbps)
        if self.is_over and request.path.endswith("playlist.m3u8"):
            return web.Response(body=response.body + b"#EXT-X-ENDLIST\n", content_type=response.content_type)
        return response
