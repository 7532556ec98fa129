"""A public port without the rest of its node, in a cluster of two nodes."""

import random

import pytest
from aiohttp import ClientSession
from aiohttp.test_utils import RawTestServer
from yarl import URL

from cache.fake_origin import (
    MEDIA_PLAYLIST,
    PLAYLIST,
    SEGMENT,
    Clock,
    PretendOrigin,
    edge_cache,
    public_server,
)
from decide.views import node, view
from edge.config import RoutingConfig
from edge.model import Status
from edge.public.routing.redirects import Routes
from edge.public.viewers.geo import Locator
from edge.state.overload.traffic import Traffic


def node_of_zone(zone, status=Status.ALIVE):
    """The only node of a zone, with the same name."""
    return node(zone, zone=zone, status=status, public=f"http://{zone}:80")


class Site:
    """A public port, and a client that does not follow redirects."""

    def __init__(self, origin, cache, config):
        self.origin = origin
        self.cache = cache
        self.traffic = Traffic()
        self.cluster = {name: node_of_zone(name) for name in ("pune", "delhi")}
        routes = Routes(
            lambda: view(*self.cluster.values(), me="pune"),
            config,
            cache.services,
            random.Random(1),
            locator=Locator(config),
        )
        self.public = public_server(cache, routes, config, self.traffic)
        self.server = RawTestServer(self.public.handle, host="127.0.0.1")
        self.client = ClientSession()

    async def request(self, path, method="GET", **fields):
        url = URL(str(self.server.make_url("")).rstrip("/") + path, encoded=True)
        headers = {name.replace("_", "-"): value for name, value in fields.items()}
        async with self.client.request(method, url, headers=headers, allow_redirects=False) as response:
            return response.status, await response.text(), response.headers

    async def location(self, path, **fields):
        return str((await self.request(path, **fields))[2]["Location"])

    def change(self, name, status):
        self.cluster[name] = node_of_zone(name, status)
        self.public.routes.router.refresh()


@pytest.fixture
async def site(request):
    """A parameter sets its `RoutingConfig`."""
    origin = PretendOrigin()
    await origin.start()
    origin.serve(SEGMENT, b"media", {"Content-Type": "video/mp4"})
    origin.serve(PLAYLIST, MEDIA_PLAYLIST, {})
    async with edge_cache(origin, Clock()) as cache:
        site = Site(origin, cache, getattr(request, "param", RoutingConfig()))
        async with site.server, site.client:
            yield site
    await origin.stop()
