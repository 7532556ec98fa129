"""The public port, and the phases of a request.

GET /v1/route?path=/live/main.m3u8[&zone=Z]   302 to the best node for the viewer, or JSON (`routing.redirects`)
GET /v1/route/<path>                          the object, or a 302 to the viewer's zone address or node
GET /v1/steering/…                            the order of nodes, for players (`edge.public.routing.steering`)
GET /v1/ready                                 whether this node should get viewers, for load balancers
GET /v1/echo                                  how the node sees the caller (`edge.public.viewers.echo`)
GET /<path>                                   the object
GET /v1/node/…                                answers to other nodes (`edge.node.member_queries`)
PURGE /<path>                                 purges the object on every node; needs a token of the admin port
"""

import asyncio
import time
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass
from functools import partial

from aiohttp import web

from edge.cache.base import NodeCache
from edge.cache.cache import EdgeCache
from edge.http import cors
from edge.http.body import Body
from edge.http.keys import BadTargetError, Kind
from edge.http.marks import ROUTE_PATH
from edge.http.observer import NO_OBSERVER, Observer
from edge.http.request import QUESTION_PREFIX, READ_METHODS, READY_PATH, STEERING_PREFIX, Client, Request
from edge.http.response import Response, text_response
from edge.net.connections import SERVER
from edge.public.admission import Sessions
from edge.public.authorization import Authorizer
from edge.public.counting import RequestCounter
from edge.public.delivery import set_cors
from edge.public.editor import Editor
from edge.public.gate import Gate, GateSnapshot, Outcome, Question
from edge.public.objects import ObjectPhases, bytes_at_once, log_response
from edge.public.overload.caps import CapEnforcer
from edge.public.parser import RequestParser, refuse_target
from edge.public.port.front import FrontCache
from edge.public.port.sending import send, to_web_response
from edge.public.routing.redirects import Routes
from edge.public.routing.steering import SteeringApi
from edge.public.shedding import LoadShedder
from edge.public.viewers.echo import ECHO_PATH, EchoApi, with_connection
from edge.public.viewers.finished import Finished
from edge.public.viewers.health import HealthMeter
from edge.public.viewers.request_log import RequestLog
from edge.state.overload.session_queue import SessionQueue
from edge.state.overload.traffic import Traffic

PURGE = "PURGE"

# Gets the request, and its path inside the cluster.
PurgeHandler = Callable[[web.BaseRequest, str], Awaitable[web.StreamResponse]]
AnswerNode = Callable[[Request], Awaitable[Response]]


@dataclass(frozen=True, slots=True, kw_only=True)
class PublicFeatures:
    """Optional parts of the public port. Without one, its feature is off."""

    front: FrontCache | None = None
    authorizer: Authorizer | None = None
    load_shedder: LoadShedder | None = None
    enforcer: CapEnforcer | None = None
    sessions: Sessions | None = None
    editor: Editor | None = None
    steering: SteeringApi | None = None
    echo: EchoApi | None = None
    not_ready: Callable[[], str] = str  # why this node should get no viewers; empty if it is ready
    health: HealthMeter | None = None
    purge: PurgeHandler | None = None  # answers PURGE requests
    answer_node: AnswerNode | None = None
    request_log: RequestLog | None = None
    observer: Observer = NO_OBSERVER


@dataclass(eq=False, repr=False)
class PublicServer:
    """Answers the requests at the public port. `traffic` counts requests, viewers and bytes."""

    parser: RequestParser
    cache: NodeCache
    traffic: Traffic
    routes: Routes
    features: PublicFeatures

    def __post_init__(self) -> None:
        self.draining = False  # True: redirect viewers to other nodes, and close connections
        self._counter = RequestCounter(self.traffic, self.features.health, self.cache.streams.tracks)
        self._objects = (
            _object_phases(self.cache, self.features) if isinstance(self.cache, EdgeCache) else None
        )
        self._gate = Gate(
            cache=self.cache,
            view=lambda: self.routes.shards.table.view,
            has_zone_address=self.routes.zone_url != "",
            authorizer=self.features.authorizer,
            enforcer=self.features.enforcer,
            is_watching=self.features.sessions.is_watching if self.features.sessions else lambda _: True,
            sessions=self.features.sessions.overload.session_queue
            if self.features.sessions
            else SessionQueue(),
        )

    async def handle(self, received: web.BaseRequest, address: str = "") -> web.StreamResponse:
        """Answer a request from an address. aiohttp's router would take longer than most responses."""
        features = self.features
        address = address or received.remote or ""
        # Phase `parse`
        try:
            request = self.parser.parse(received, address)
        except BadTargetError as error:
            path = received.rel_url.raw_path
            request = self.parser.without_target(received.method, path, received.headers, address)
            refusal = refuse_target(request, error, self.cache.counters)
            self._log(request, refusal, len(refusal.body))
            return self._finish(to_web_response(refusal, lambda _: None))
        if request.raw_path == ECHO_PATH and not features.front:
            request = with_connection(request, received.transport)
        with features.observer.request(request) as on_response:
            if request.method == PURGE and features.purge:
                purged = await features.purge(received.clone(remote=request.address), request.path)
                on_response(response := Response(purged.status, {}))
                self._log(request, response, purged.content_length or 0)
                return self._finish(purged)
            response = await self.answer(request)
            on_response(response)
            log_response(request, response)
        if response.refusal:
            self._counter.on_refused(request.viewer, request.address, request.user_agent, response.refusal)
        if features.request_log and request.client is not Client.PEER:
            return await self._send_and_log(received, request, response)
        paced_from = None if features.front else request.received_at
        return self._finish(to_web_response(response, partial(self._count_bytes, request), paced_from))

    async def answer(self, request: Request) -> Response:
        """Take a parsed request through its phases. A hit in memory passes all of them without waiting."""
        front = self.features.front
        # Phases `route`, `authorize` and `shed`
        decision = self._gate.decide(request, self.snapshot())
        if decision.wait_s:
            await asyncio.sleep(decision.wait_s)
        token = decision.token
        response = decision.refusal
        if decision.outcome is Outcome.ASK:
            response = await self.ask(request, decision.questions) or response
        if response:
            response.holder = token.grant.holder if token else response.holder
            return front.prepare(request, response) if front else response
        # The phases of `ObjectPhases`
        if self._objects is None:
            return text_response(404, "objects are served at the port of nginx\n")
        response = await self._objects.answer(request, token.uri_tokens if token else None)
        if request.key.kind is Kind.PLAYLIST and (role := self._objects.role_of(request, response)):
            self._gate.learn(request.key, role)
        if token:
            token.add_cookie(request, response)
            response.holder = token.grant.holder
            response.key_reference = token.grant.key_reference
        # Phase `count`
        self._counter.count_response(request, response, bytes_at_once(request, response))
        return response

    def snapshot(self) -> GateSnapshot:
        """The condition of this node now."""
        if self.features.sessions is None:
            return GateSnapshot(self.draining)
        policy = self.features.sessions.overload.policy
        return GateSnapshot(self.draining, not policy.admits_all, policy.refuses_media)

    async def ask(self, request: Request, questions: Sequence[Question]) -> Response | None:
        """The response to the questions of a gate in any process; None if none of them leads to one."""
        for question in questions:
            if response := await self._answer_question(request, question):
                set_cors(request, response)
                if self.routes.cdns:
                    self.routes.cdns.limit_lease(request, response.lease)
                return response
        return None

    async def _answer_question(self, request: Request, question: Question) -> Response | None:
        features = self.features
        match question:
            case Question.ENDPOINT:
                return await self._answer_endpoint(request)
            case Question.MEDIA_NODE:
                return self.routes.redirect_object(request)
            case Question.DRAIN:
                return self.routes.redirect_when_draining(request)
            case Question.ELSEWHERE if features.sessions:
                return features.sessions.send_elsewhere(request)
            case Question.ACCESS if features.authorizer and request.client is not Client.PEER:
                refusal = features.authorizer.authorize(request)
                return refusal if isinstance(refusal, Response) else None
            case Question.SHED if features.load_shedder and features.enforcer:
                return features.load_shedder.shed(request) or features.enforcer.refuse_withdrawn(request)
        return None

    async def _answer_endpoint(self, request: Request) -> Response | None:
        features = self.features
        path = request.raw_path
        if request.client is Client.PEER and features.answer_node and path.startswith(QUESTION_PREFIX):
            return await features.answer_node(request)
        if request.method not in READ_METHODS:
            self.cache.counters.requests += 1
            if request.method == "OPTIONS":
                return Response(204, cors.preflight_fields(request.headers))
            self.cache.counters.refused += 1
            return text_response(405, "use GET, HEAD or OPTIONS\n", {"Allow": "GET, HEAD, OPTIONS"})
        if path == ROUTE_PATH:
            return self.routes.answer(request)
        if path == READY_PATH:
            reason = features.not_ready()
            return text_response(503 if reason else 200, f"{reason or 'ready'}\n")
        if path == ECHO_PATH and features.echo:
            return features.echo.answer(request)
        if path.startswith(STEERING_PREFIX) and features.steering:
            return features.steering.answer(request)
        return None

    def _count_bytes(self, request: Request, size_bytes: int) -> None:
        """Count a piece of a body that was sent, as far as no other process does."""
        if self._objects:
            self._objects.count(request, size_bytes, requests=0)
        now = time.monotonic()
        if request.client is Client.VIEWER:
            self.traffic.add_bytes(size_bytes, now, request.address)
            self._counter.count_for_stream(request.viewer, request.key.target, size_bytes, now)
        elif request.client is Client.PEER:
            self.traffic.add_bytes(size_bytes, now)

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
        if self.features.request_log and request.client is not Client.PEER:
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
        enforcer=features.enforcer,
        editor=features.editor,
        admit=features.sessions.admit if features.sessions else None,
        observer=features.observer,
    )
