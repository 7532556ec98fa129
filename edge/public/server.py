"""The public port.

GET /v1/route?path=/live/main.m3u8[&zone=Z]   302 to the best node for the viewer, or JSON (`edge.public.redirects`)
GET /v1/route/<path>                          a playlist itself; a 302 to the best node for every other object
GET /v1/steering/…                            the order of nodes, for players (`edge.public.steering`)
GET /<path>                                   the object
PURGE /<path>                                 purges the object on every node; needs a token of the admin port
"""

import logging
import re
import time
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING

from aiohttp import web

from edge.cache.backend import Backend
from edge.cache.cache import EdgeCache
from edge.cache.embedded import EmbeddedBackend
from edge.cache.fills.streaming_body import StreamingSpan
from edge.cache.http import cache_response, identify_viewer, sendable_response, serve, to_web_response
from edge.cache.keys import object_target
from edge.cache.lifetime import Kind, kind_of
from edge.cache.objects import CacheRequest, CacheResponse
from edge.cache.playlists.parse import looks_like_playlist
from edge.cache.respond import CORS
from edge.cache.viewer_name import client_name
from edge.decide.routing import Place
from edge.net.connections import SERVER
from edge.nginx.steering import STEERING_PREFIX as STEERING
from edge.public.audience import Audience
from edge.public.compression import PlaylistCompressor
from edge.public.load_shedding import LoadShedder
from edge.public.peers import FillSources, PeerAuth
from edge.public.redirects import PATH, Routes
from edge.public.steering import SteeringApi
from edge.public.targets import refused_target
from edge.state.traffic import Traffic

if TYPE_CHECKING:  # importing it takes 60 ms, and only nodes with signed URLs need it
    from edge.public.signing.guard import TokenGuard

log = logging.getLogger(__name__)

PURGE = "PURGE"
_API = "/v1/"
_DEFAULT_PORT = re.compile(r":(80|443)$")

Purge = Callable[[web.BaseRequest, str], Awaitable[web.StreamResponse]]  # with the path inside the cluster
Check = Callable[[web.BaseRequest, str], web.Response | None]  # a refusal of a request for a raw path


@dataclass(frozen=True, slots=True, kw_only=True)
class PublicFeatures:
    """Optional parts of the public port. Without one, its feature is off."""

    backend: Backend | None = None  # None: the cache of this process
    fill_sources: FillSources | None = None
    peers: PeerAuth | None = None
    load_shedder: LoadShedder | None = None
    audience: Audience | None = None
    steering: SteeringApi | None = None
    signing: "TokenGuard | None" = None
    purge: Purge | None = None  # answers PURGE requests


class PublicServer:
    """Answers the requests at the public port.

    Args:
        cache: stores the objects.
        traffic: counts requests, viewers and bytes.
        routes: sends viewers to nodes.
        features: optional parts.
    """

    def __init__(
        self, cache: EdgeCache, traffic: Traffic, routes: Routes, features: PublicFeatures | None = None
    ) -> None:
        features = features or PublicFeatures()
        self.routes = routes
        self.steering = features.steering
        self.signing = features.signing
        self.draining = False  # True: redirect viewers to other nodes, and close connections
        self._cache = cache
        self._compressor = PlaylistCompressor()
        self._traffic = traffic
        self._backend = features.backend or EmbeddedBackend(cache)
        self._fill_sources = features.fill_sources
        self._peers = features.peers
        self._load_shedder = features.load_shedder
        self._audience = features.audience
        self._purge = features.purge
        checks: list[Check] = [features.signing.refusal] if features.signing else []
        if features.load_shedder:
            checks.append(features.load_shedder.refusal)
        if features.audience:
            checks.append(features.audience.sessions.refusal)
        self._checks = tuple(checks)

    async def handle(self, request: web.BaseRequest) -> web.StreamResponse:
        """Answer one request. A handler for `web.Server`: aiohttp's router would take longer than most responses."""
        response: web.StreamResponse | None = refused_target(request)
        path = request.rel_url.raw_path
        if response is None and path.startswith(_API):
            response = await self._answer_api(request, path)
        if response is None:
            response = await self._answer_object(request, self.routes.services.inside(request, path))
        if self.draining:
            response.force_close()
            response.headers["Connection"] = "close"
        response.headers["Server"] = SERVER
        # Without the query, which may have a token.
        log.debug("%s %s: %d", request.method, path, response.status)
        return response

    async def _answer_api(self, request: web.BaseRequest, path: str) -> web.StreamResponse | None:
        """The response to a request below `/v1/`; None if `path` is an object's."""
        if self.signing and path == self._backend.authorize_path:
            return self.signing.authorize(request)
        if self.steering and path.startswith(STEERING):
            return await self.steering.handle(request, path)
        if request.method not in ("GET", "HEAD"):
            return None
        if path == PATH:
            if self._audience:
                return self.routes.answer(request, self._audience.sessions.admit)
            return self.routes.answer(request)
        if not path.startswith(f"{PATH}/"):
            return None
        path = self.routes.services.inside(request, path.removeprefix(PATH))
        if kind_of(path) is Kind.PLAYLIST:
            return await self._answer(request, path)
        return self.routes.redirect_object(request, path)

    async def _answer_object(self, request: web.BaseRequest, path: str) -> web.StreamResponse:
        if request.method == PURGE and self._purge:
            return await self._purge(request, path)
        if self.draining and (redirect := self._redirect_when_draining(request, path)):
            return redirect
        return await self._answer(request, path)

    def _redirect_when_draining(self, request: web.BaseRequest, path: str) -> web.Response | None:
        """A redirect to another node for a viewer that uses the address of this node.

        A viewer that uses the name of a Service is served: it may be unable to reach single nodes, and the Service will
        send its next connection elsewhere.
        """
        node = self.routes.this_node()
        if (
            node is None
            or request.method not in ("GET", "HEAD")
            or _host(node.member.public) != _host(request.host)
        ):
            return None
        place = Place(node.member.zone, node.member.region, node.member.isp)
        return self.routes.redirect_when_draining(request, path, place)

    async def _answer(self, request: web.BaseRequest, path: str) -> web.StreamResponse:
        """The response for an object, or the refusal of the first check that refuses."""
        if not self._cache.services.table.publishes(path):
            return web.Response(status=404, text="the service has no such path\n", headers=CORS)
        if self._fill_sources and self._fill_sources.reserved:
            query = request.rel_url.raw_query_string
            self._fill_sources.release(path, self._cache.services.kept_query(path, query))
        if self.is_peer(request):
            response, size_bytes = await serve(self._cache, request, path, self._count_bytes, peer=True)
            self._count_bytes(size_bytes)
            return response
        for check in self._checks:
            if refused := check(request, path):
                return refused
        if self._backend.is_cache_fill(request):
            return await self._backend.answer_cache_fill(request, path, self._prepare_fill, self._add_hint)
        return await self._answer_viewer(request, path)

    async def _answer_viewer(self, request: web.BaseRequest, path: str) -> web.StreamResponse:
        """Serve an object from the cache of this process, and count the request."""
        address = request.remote or ""

        def on_sent(size_bytes: int) -> None:
            self._traffic.add_bytes(size_bytes, time.monotonic(), address)

        kind, query = kind_of(path), request.rel_url.raw_query_string
        if kind is Kind.PLAYLIST or kind is Kind.OTHER:
            cached = await cache_response(self._cache, request, path)
            found = await self._personalize(request, path, cached)
            compressed = await self._compress(request.headers, kind, found)
            response, size_bytes = to_web_response(request, compressed, on_sent)
            if found is not cached and found.status != 200:  # the viewer was redirected or refused
                return response
        else:
            asked = CacheRequest(request.method, path, query, request.headers)
            hit = self._cache.find_hit(asked)  # most requests are hits, which need no other coroutine
            if hit is None or isinstance(hit.body, StreamingSpan):
                hit = await sendable_response(self._cache, request, asked, hit)
            response, size_bytes = to_web_response(request, hit, on_sent)
        self._add_hint(response)
        if self.signing:
            self.signing.add_cookie(request, path, response)
        segment = None
        if kind is Kind.SEGMENT and response.status in (200, 206):
            segment = object_target(path, self._cache.services.kept_query(path, query)) if query else path
        viewer, has_cmcd = identify_viewer(request, address)
        client = (
            client_name(address, request.headers.get("User-Agent", "")) if segment and "?" in segment else ""
        )
        self._traffic.record(viewer, segment, size_bytes, time.monotonic(), address, client=client)
        if has_cmcd and segment and self._audience:  # reports without media cost nothing to invent
            self._audience.on_cmcd_request(request)
        return response

    async def _prepare_fill(self, request: web.BaseRequest, path: str, found: CacheResponse) -> CacheResponse:
        """As `_personalize`, and compress playlists for the server in front if it can decompress them."""
        personal = await self._personalize(request, path, found)
        if not self._backend.accepts_gzip(request):
            return personal
        return await self._compress({"Accept-Encoding": "gzip"}, kind_of(path), personal)

    async def _compress(self, headers: Mapping[str, str], kind: Kind, found: CacheResponse) -> CacheResponse:
        """Compress a playlist, whatever its name is; other responses stay as they are."""
        body = found.body
        if kind is Kind.PLAYLIST or (isinstance(body, bytes) and looks_like_playlist(body)):
            return await self._compressor.compress(headers, found)
        return found

    async def _personalize(self, request: web.BaseRequest, path: str, found: CacheResponse) -> CacheResponse:
        """Adapt a playlist to its viewer: admission, bitrate cap, steering, token."""
        if self._audience:
            found = self._audience.sessions.personalize(request, path, found)
        service = self._cache.services.of(path)
        if self.steering and (service is None or service.steering):
            found = await self.steering.personalize(request, path, found)
        return await self.signing.personalize(request, path, found) if self.signing else found

    def is_peer(self, request: web.BaseRequest) -> bool:
        """Whether another node sent a request."""
        return self._peers is not None and self._peers.is_peer(request.headers)

    def _count_bytes(self, size_bytes: int) -> None:
        self._traffic.add_bytes(size_bytes, time.monotonic())

    def _add_hint(self, response: web.StreamResponse) -> None:
        if self._load_shedder:
            self._load_shedder.add_bitrate_hint(response)


def _host(url: str) -> str:
    """Host and port of a URL or a Host header, without the default port."""
    return _DEFAULT_PORT.sub("", url.rpartition("//")[2].partition("/")[0].lower())
