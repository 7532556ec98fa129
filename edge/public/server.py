"""The public port, and the phases of a request.

GET /v1/route?path=/live/main.m3u8[&zone=Z]   302 to the best node for the viewer, or JSON (`edge.public.redirects`)
GET /v1/route/<path>                          the object, or a 302 to the viewer's zone address or node
GET /v1/steering/…                            the order of nodes, for players (`edge.public.steering`)
GET /v1/ready                                 whether this node should get viewers, for load balancers
GET /v1/echo                                  how the node sees the caller (`edge.public.echo`)
GET /<path>                                   the object
GET /v1/node/…                                answers to other nodes (`edge.node.member_queries`)
PURGE /<path>                                 purges the object on every node; needs a token of the admin port
"""

import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from functools import partial

from aiohttp import web

from edge.cache.base import NodeCache
from edge.cache.cache import EdgeCache
from edge.http import cors
from edge.http.body import Body
from edge.http.cmcd import FIELDS
from edge.http.keys import BadTargetError, Kind
from edge.http.marks import ROUTE_PATH, TokenParameterError
from edge.http.observer import NO_OBSERVER, Observer
from edge.http.request import QUESTION_PREFIX, READ_METHODS, READY_PATH, STEERING_PREFIX, Client, Request
from edge.http.response import Response, text_response
from edge.net.connections import SERVER
from edge.public.authorization import Authorizer
from edge.public.caps import CapEnforcer
from edge.public.echo import ECHO_PATH, EchoApi
from edge.public.editor import Editor
from edge.public.finished import Finished
from edge.public.front import FOR_NODE, FrontCache
from edge.public.health import HealthMeter
from edge.public.load_shedding import LoadShedder
from edge.public.objects import ObjectPhases, bytes_at_once, log_response
from edge.public.parser import RequestParser
from edge.public.redirects import Routes
from edge.public.request_log import RequestLog
from edge.public.sending import send, to_web_response
from edge.public.service_headers import set_cors
from edge.public.sessions import Sessions
from edge.public.steering import SteeringApi
from edge.state.traffic import Traffic

PURGE = "PURGE"

Purge = Callable[[web.BaseRequest, str], Awaitable[web.StreamResponse]]  # with the path inside the cluster
AnswerNode = Callable[[Request], Awaitable[Response]]


@dataclass(frozen=True, slots=True, kw_only=True)
class PublicFeatures:
    """Optional parts of the public port. Without one, its feature is off."""

    front: FrontCache | None = None
    authorizer: Authorizer | None = None
    load_shedder: LoadShedder | None = None
    caps: CapEnforcer | None = None
    sessions: Sessions | None = None
    editor: Editor | None = None
    steering: SteeringApi | None = None
    echo: EchoApi | None = None
    not_ready: Callable[[], str] = str  # why this node should get no viewers; empty if it is ready
    on_media: Callable[[Request], None] | None = None  # evaluates the CMCD data of a request for a segment
    health: HealthMeter | None = None
    purge: Purge | None = None  # answers PURGE requests
    answer_node: AnswerNode | None = None
    request_log: RequestLog | None = None
    observer: Observer = NO_OBSERVER


class PublicServer:
    """Answers the requests at the public port. `traffic` counts requests, viewers and bytes."""

    def __init__(
        self,
        parser: RequestParser,
        cache: NodeCache,
        traffic: Traffic,
        routes: Routes,
        features: PublicFeatures,
    ) -> None:
        self.routes = routes
        self.features = features
        self.draining = False  # True: redirect viewers to other nodes, and close connections
        self._parser = parser
        self._cache = cache
        self._traffic = traffic
        self._objects = _object_phases(cache, features) if isinstance(cache, EdgeCache) else None

    async def handle(self, received: web.BaseRequest, address: str = "") -> web.StreamResponse:
        """Answer a request from an address. aiohttp's router would take longer than most responses."""
        features, address = self.features, address or received.remote or ""
        # Phase `parse`
        try:
            request = self._parser.parse(received, address)
        except BadTargetError as error:
            if isinstance(error, TokenParameterError):
                refusal = text_response(error.status, "", {"Location": error.location})
            else:
                refusal = self._refuse(error.status, str(error))
            set_cors(request := self._parser.without_target(received, address), refusal)
            self._log(request, refusal, len(refusal.body))
            return self._finish(to_web_response(refusal, lambda _: None))
        with features.observer.request(request) as on_response:
            if request.method == PURGE and features.purge:
                purged = await features.purge(received.clone(remote=request.address), request.path)
                on_response(response := Response(purged.status, {}))
                self._log(request, response, purged.content_length or 0)
                return self._finish(purged)
            response = await self.answer(request)
            on_response(response)
            log_response(request, response)
        if response.refusal and features.health and not request.relay:  # else the viewer's worker counts it
            features.health.on_refused(request.viewer, request.address, response.refusal, time.monotonic())
        if request.client is Client.PEER:
            response.headers[FOR_NODE] = "1"
        elif features.request_log:
            return await self._send_and_log(received, request, response)
        on_sent = partial(self._count_bytes, request)
        if not features.front:
            return self._finish(to_web_response(response, on_sent, request.received_at))
        sent: web.StreamResponse = web.Response(status=response.status)

        async def send_to_front(response: Response | None) -> bool:
            nonlocal sent
            if response:
                sent = self._finish(to_web_response(response, on_sent))
            return await send(received, sent if response else None)

        await features.front.deliver(request, response, send_to_front)
        return sent

    async def answer(self, request: Request) -> Response:
        """Take a parsed request through its phases. A hit in memory passes all of them without waiting."""
        features, is_for_viewer = self.features, request.client is not Client.PEER
        # Phase `route`
        if not is_for_viewer and features.answer_node and request.raw_path.startswith(QUESTION_PREFIX):
            return await features.answer_node(request)
        if response := self._route(request):
            return _with_cors(request, response)
        # Phase `authorize`
        token = features.authorizer.authorize(request) if features.authorizer and is_for_viewer else None
        if isinstance(token, Response):
            return _with_cors(request, token)
        # Phase `shed`
        if is_for_viewer and (response := self._shed(request)):
            response.holder = token.grant.holder if token else None
            return _with_cors(request, response)
        if self._objects is None:
            assert features.front
            return await features.front.pass_on(request)
        response = await self._objects.answer(request, token)
        # Phase `count`
        self._count(request, response)
        return response

    def _route(self, request: Request) -> Response | None:
        """The response to a request that does not get an object of this node."""
        features, path = self.features, request.raw_path
        if request.method not in READ_METHODS:
            if request.method != "OPTIONS":
                return self._refuse(405, "use GET, HEAD or OPTIONS", {"Allow": "GET, HEAD, OPTIONS"})
            self._cache.counters.requests += 1
            return Response(204, cors.preflight_fields(request.headers))
        if path == ROUTE_PATH:
            return self.routes.answer(request, features.sessions.place if features.sessions else None)
        if path == READY_PATH:
            reason = features.not_ready()
            return text_response(503 if reason else 200, f"{reason or 'ready'}\n")
        if path == ECHO_PATH and features.echo:
            return features.echo.answer(request)
        is_routed_object = request.is_routed and request.key.kind is not Kind.PLAYLIST
        if is_routed_object and (response := self.routes.redirect_object(request)):
            return response
        if features.steering and path.startswith(STEERING_PREFIX):
            return features.steering.answer(request)
        if features.front and (response := features.front.answer(request)):
            return response
        if (
            self.draining
            and not request.is_routed
            and (response := self.routes.redirect_when_draining(request))
        ):
            return response
        return None if request.is_published else text_response(404, "the service has no such path\n")

    def _shed(self, request: Request) -> Response | None:
        """The response to a viewer's request that the degradation level or a thin link to the origin rules out."""
        shedder, caps = self.features.load_shedder, self.features.caps
        return (shedder.shed(request) if shedder else None) or (
            caps.refuse_withdrawn(request) if caps else None
        )

    def _refuse(self, status: int, problem: str, headers: dict[str, str] | None = None) -> Response:
        self._cache.counters.requests += 1
        self._cache.counters.refused += 1
        return text_response(status, f"{problem}\n", headers)

    def _count(self, request: Request, response: Response) -> None:
        """Count a request for an object as load, with its viewer."""
        size_bytes = bytes_at_once(request, response)
        if request.client is Client.PEER:
            self._traffic.add_bytes(size_bytes, time.monotonic())
            return
        done, now = Finished.of(request, response, size_bytes), time.monotonic()
        viewer, segment, health = done.viewer, done.segment, self.features.health
        if done.is_served:
            self._traffic.record(
                viewer, segment, size_bytes, now, done.address, client=done.client, is_guest=done.is_guest
            )
            if done.token_id:
                self._traffic.tokens.record(done.token_id, done.address, now)
        if health and health.on_request(viewer, done, now):
            fields = [request.headers.get(name, "") for name in FIELDS]
            health.on_segment(viewer, done.target, request.cmcd, fields, now)
        if segment and self.features.on_media:  # reports without media cost nothing to invent
            self.features.on_media(request)

    def _count_bytes(self, request: Request, size_bytes: int) -> None:
        """Count a piece of a body that was sent, unless another process does."""
        if self._objects:
            self._objects.count(request, size_bytes, requests=0)
            address = request.address if request.client is Client.VIEWER else ""
            self._traffic.add_bytes(size_bytes, time.monotonic(), address)

    async def _send_and_log(
        self, received: web.BaseRequest, request: Request, response: Response
    ) -> web.StreamResponse:
        """Send a response now, because only then its duration and the bytes that a viewer has got are known."""
        sent_bytes = 0

        def on_sent(size_bytes: int) -> None:
            nonlocal sent_bytes
            sent_bytes += size_bytes
            self._count_bytes(request, size_bytes)

        sent = self._finish(to_web_response(response, on_sent, request.received_at))
        try:
            if (
                await send(received, sent)
                and request.method != "HEAD"
                and not isinstance(response.body, Body)
            ):
                sent_bytes = len(response.body)
        finally:
            self._log(request, response, sent_bytes)
        return sent

    def _log(self, request: Request, response: Response, sent_bytes: int) -> None:
        if self.features.request_log:
            duration_s = time.monotonic() - request.received_at
            self.features.request_log.add(Finished.of(request, response, sent_bytes), time.time(), duration_s)

    def _finish(self, response: web.StreamResponse) -> web.StreamResponse:
        if self.draining:
            response.force_close()
            response.headers["Connection"] = "close"
        response.headers["Server"] = SERVER
        return response


def _object_phases(cache: EdgeCache, features: PublicFeatures) -> ObjectPhases:
    return ObjectPhases(
        cache=cache,
        authorizer=features.authorizer,
        caps=features.caps,
        editor=features.editor,
        admit=features.sessions.admit if features.sessions else None,
        observer=features.observer,
    )


def _with_cors(request: Request, response: Response) -> Response:
    set_cors(request, response)
    return response
