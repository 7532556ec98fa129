"""An HTTP origin on a free port that counts requests, and fails or stalls as a test wants."""

import asyncio
import random
import time
from collections import Counter
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from contextlib import asynccontextmanager
from types import SimpleNamespace

from aiohttp import HttpVersion11, web
from multidict import CIMultiDict

from edge.cache.cache import EdgeCache
from edge.cache.settings import CacheSettings
from edge.cache.upstream.client import UpstreamClient
from edge.cache.upstream.origin import Origins
from edge.cache.upstream.sources import Cluster
from edge.config import RoutingConfig
from edge.demo.reserved_ports import reserve_port
from edge.http.body import Body
from edge.http.request import Request
from edge.http.response import Response
from edge.http.services import ServiceIndex
from edge.http_client import ClientTls
from edge.public.parser import RequestParser
from edge.public.server import PublicFeatures, PublicServer
from edge.public.viewers.proxies import Proxies
from edge.state.overload.traffic import Traffic
from wait import PATIENCE_S

Handler = Callable[[web.Request], Awaitable[web.StreamResponse]]

SEGMENT = "/live/v240/7.m4s"
PLAYLIST = "/live/v240/playlist.m3u8"
MEDIA_PLAYLIST = b"#EXTM3U\n#EXT-X-VERSION:7\n#EXT-X-TARGETDURATION:2\n#EXTINF:2,\n7.m4s\n"
ENDED_PLAYLIST = MEDIA_PLAYLIST + b"#EXT-X-ENDLIST\n"  # unlike a live one, it may be stored for long


class Clock:
    """A clock that only tests advance."""

    def __init__(self) -> None:
        self.now = 1000.0
        self.wall_ahead = time.time() - self.now

    def __call__(self) -> float:
        return self.now

    def wall(self) -> float:
        """Seconds since 1970, of the same moment."""
        return self.now + self.wall_ahead


class PretendOrigin:
    """An origin with a handler for each path. `otherwise` answers all others, with 404 by default.

    Its URL has a host name by default, as in production: HTTP clients treat addresses differently, e.g. for cookies.
    """

    def __init__(self, host: str = "localhost") -> None:
        self.host = host
        self.counts: Counter[str] = Counter()
        self.seen: list[web.Request] = []
        self.url = ""
        self.otherwise: Handler = _unknown
        self._handlers: dict[str, Handler] = {}
        self._runner: web.AppRunner | None = None
        self._port = reserve_port()
        self._arrived = asyncio.Condition()

    def on(self, path: str, handler: Handler) -> None:
        """Answer requests for `path` with `handler`."""
        self._handlers[path] = handler

    def serve(
        self, path: str, body: bytes = b"", headers: Mapping[str, str] | None = None, status: int = 200
    ) -> None:
        """Answer requests for `path` with this response, or with 304 if its ETag matches."""
        given = dict(headers or {})

        async def handler(request: web.Request) -> web.Response:
            if "ETag" in given and request.headers.get("If-None-Match") == given["ETag"]:
                return web.Response(status=304, headers=given)
            return web.Response(status=status, body=body, headers=given)

        self.on(path, handler)

    def hold(
        self, path: str, body: bytes = b"held", headers: Mapping[str, str] | None = None, status: int = 200
    ) -> asyncio.Event:
        """Delay responses for `path` until the returned event is set."""
        release = asyncio.Event()

        async def handler(_: web.Request) -> web.Response:
            await release.wait()
            return web.Response(status=status, body=body, headers=headers)

        self.on(path, handler)
        return release

    async def arrivals(self, path: str, count: int = 1) -> None:
        """Wait until `path` was requested `count` times."""
        async with asyncio.timeout(PATIENCE_S), self._arrived:
            await self._arrived.wait_for(lambda: self.counts[path] >= count)

    async def start(self) -> None:
        """Listen. After `stop`, listen on the same port again."""
        app = web.Application()
        app.router.add_route("*", "/{path:.*}", self._answer)
        self._runner = web.AppRunner(app, shutdown_timeout=0.1)
        await self._runner.setup()
        await web.TCPSite(self._runner, "127.0.0.1", self._port).start()
        self.url = f"http://{self.host}:{self._port}"

    async def stop(self) -> None:
        """Close the port."""
        if self._runner:
            await self._runner.cleanup()
            self._runner = None

    async def _answer(self, request: web.Request) -> web.StreamResponse:
        async with self._arrived:
            self.counts[request.path] += 1
            self.seen.append(request)
            self._arrived.notify_all()
        return await self._handlers.get(request.path, self.otherwise)(request)


async def _unknown(_: web.Request) -> web.Response:
    return web.Response(status=404, text="no such thing\n")


def create_cache(settings, clock=None, wall=None, *, name="pune", cluster=None, **more) -> EdgeCache:
    """A cache that is not started; `more` are arguments of `Origins`."""
    origins = Origins(
        UpstreamClient(name, settings, clock or time.monotonic), ServiceIndex(), random.Random(7), **more
    )
    return EdgeCache(origins, cluster, wall or time.time)


def cluster_of(*sources) -> Cluster:
    """Makes a cache ask these sources for every object, one after the other."""
    return Cluster(lambda *_: sources, lambda _: "", ClientTls())


@asynccontextmanager
async def edge_cache(origin: PretendOrigin, clock: Clock, cluster=None, **limits) -> AsyncIterator[EdgeCache]:
    """A started cache named `pune` with `origin`; `limits` are fields of CacheSettings."""
    cache = create_cache(CacheSettings(origin=origin.url, **limits), clock, clock.wall, cluster=cluster)
    await cache.start()
    try:
        yield cache
    finally:
        await cache.close()


def public_server(cache, routes=None, routing=None, traffic=None) -> PublicServer:
    """A public port for a cache, without optional features. Every request with the field of nodes is one's."""
    parser = RequestParser(cache.services, Proxies(routing or RoutingConfig()), is_peer=lambda *_: True)
    routes = routes or SimpleNamespace(zone_url="", cdns=None)  # a mock, for tests that route nobody
    return PublicServer(parser, cache, traffic or Traffic(), routes, PublicFeatures())


def received(path=SEGMENT, query="", method="GET", remote="", **fields):
    """What the parser reads of aiohttp's request; `If_None_Match="x"` gives that field."""
    headers = CIMultiDict({name.replace("_", "-"): value for name, value in fields.items()})
    url = SimpleNamespace(raw_path=path, raw_query_string=query)
    return SimpleNamespace(method=method, headers=headers, rel_url=url, version=HttpVersion11, remote=remote)


def request(path=SEGMENT, query="", method="GET", *, services=None, routing=None, **fields) -> Request:
    """A parsed request; for the arguments see `received`."""
    parser = RequestParser(
        services or ServiceIndex(), Proxies(routing or RoutingConfig()), is_peer=lambda *_: True
    )
    asked = received(path, query, method, **fields)
    return parser.parse(asked, asked.remote)


async def ask(cache: EdgeCache, path: str = SEGMENT, query: str = "", **fields: str) -> Response:
    """The response of a public port, before it is sent."""
    return await public_server(cache).answer(request(path, query, services=cache.services, **fields))


async def read(body) -> bytes:
    """All bytes of a body of any kind."""
    return b"".join([piece async for piece in body.pieces()]) if isinstance(body, Body) else bytes(body)


def body_of(answer: Response) -> bytes:
    """The body of a response, which has to be in memory."""
    assert isinstance(answer.body, bytes | memoryview)
    return bytes(answer.body)
