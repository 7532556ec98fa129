"""`python -m loadtest.checks.bench.servers.router MEMBERS LOADS_PER_S`: the public port of one node of a large cluster.

The node runs production code and receives real datagrams; its cache has no origin. It prints its URL and serves until
it is killed.
"""

import asyncio
import random
import sys
import time

import uvloop
from aiohttp import web

from edge.cache.cache import EdgeCache
from edge.cache.settings import CacheSettings
from edge.cache.upstream.client import UpstreamClient
from edge.cache.upstream.origin import Origins
from edge.config import RoutingConfig
from edge.http.services import ServiceIndex
from edge.public.parser import RequestParser
from edge.public.routing.redirects import Routes
from edge.public.server import PublicFeatures, PublicServer
from edge.public.viewers.geo import Locator
from edge.public.viewers.proxies import Proxies
from edge.state.overload.traffic import Traffic
from loadtest.checks.bench.gossip_feed import GossipFeed

_SEND_EVERY_S = 0.01


async def serve(members: int, loads_per_s: float) -> None:
    """Serve until the process is killed."""
    feed = GossipFeed(members, loads_per_s, time.monotonic())
    settings = CacheSettings(origin="http://127.0.0.1:1")
    services, rng, routing = ServiceIndex(), random.Random(1), RoutingConfig()
    cache = EdgeCache(Origins(UpstreamClient("bench", settings, time.monotonic), services, rng))
    parser = RequestParser(services, Proxies(routing))
    routes = Routes(feed.node.view, routing, services, rng, locator=Locator(routing))
    server = PublicServer(parser, cache, Traffic(), routes, PublicFeatures())
    runner = web.ServerRunner(web.Server(server.handle, access_log=None))
    await runner.setup()
    await web.TCPSite(runner, "127.0.0.1", 0).start()
    host, port = runner.addresses[0][:2]
    print(f"http://{host}:{port}", flush=True)
    while True:
        feed.send_until(time.monotonic())
        await asyncio.sleep(_SEND_EVERY_S)


if __name__ == "__main__":
    with asyncio.Runner(loop_factory=uvloop.new_event_loop) as loop:
        loop.run(serve(int(sys.argv[1]), float(sys.argv[2])))
