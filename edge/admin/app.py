"""Request handlers of the admin port.

`edge.admin.routes` describes the routes; `edge.admin.auth` decides which requests are allowed.
"""

import asyncio
import logging
import pathlib
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from functools import partial
from typing import Any

import msgspec
import orjson
from aiohttp import web

from edge.admin.auth import BODY, AdminAuthorizer, preflight, rule_of
from edge.admin.event_stream import EventHistory, EventStream
from edge.admin.events import Accept, create_event_response
from edge.admin.keys import KeysApi
from edge.admin.log_levels import LogLevels
from edge.admin.openapi import document
from edge.admin.play import PLAY_PATH, PREVIEW_PATH, PlayRelay
from edge.admin.report import CreateReport, report_response
from edge.admin.requests import parse
from edge.admin.revocations import RevocationsApi
from edge.admin.schedule import ScheduleApi
from edge.admin.signing_keys import SigningKeysApi
from edge.admin.view_stream import ViewFeed
from edge.chart_files import runbooks
from edge.decide.origins.stream_checks import CHECKS_PATH, StreamChecks
from edge.dns.explain import DnsExplanation
from edge.gossip.bulk import PATH as SYNC
from edge.http.marks import without_tokens
from edge.model import ConfigError
from edge.net.connections import SERVER
from edge.net.tasks import wait_at_most
from edge.node.orders.events import DurableEvents
from edge.node.orders.key_handover import HANDOVER_PATH
from edge.node.orders.keyring import KeyringManager
from edge.node.origins.prewarm import Prewarmer
from edge.node.origins.registry import OriginRegistry
from edge.node.overload.monsoon import MonsoonRunner
from edge.node.readiness import Readiness
from edge.node.routing.cdn_registry import CdnRegistry
from edge.node.survey import SURVEY_PATH, ClusterSurvey
from edge.public.parser import NOT_UTF8, is_utf8
from edge.public.routing.redirects import Routes
from edge.public.routing.route_query import BadRouteRequestError
from edge.report.schema import PATH as REPORT_PATH

log = logging.getLogger(__name__)

PAGE = pathlib.Path(__file__).with_name("page")
STREAM_EVERY_S = 0.5
STREAMS_MAX = 64
_KEEPALIVE_EVERY = 8  # polls without data after which a comment keeps the connection alive
_BODY_MAX_BYTES = 16 * 1024
_BATCH_PATHS = ("/v1/purge", "/v1/revocations")
_BATCH_MAX_BYTES = 1024 * 1024
BODY_S = 5.0
_POLICY = (
    "default-src 'self'; connect-src *; media-src * blob:; img-src 'self' data:; worker-src blob:; "
    "frame-ancestors 'none'; base-uri 'none'"
)
_SECURITY_HEADERS = {
    "Server": SERVER,
    "Content-Security-Policy": _POLICY,
    "X-Content-Type-Options": "nosniff",
    "Referrer-Policy": "no-referrer",
    "Cache-Control": "no-cache",
}

Handler = Callable[[web.Request], Awaitable[web.StreamResponse]]


@dataclass(frozen=True, slots=True, kw_only=True)
class AdminSources:
    """The parts of the node that the admin port shows and controls."""

    view: Callable[[], dict[str, Any]]
    metrics: Callable[[bool], bytes]  # gets whether they may name streams
    not_ready: Callable[[], str]  # why the node should get no viewers; empty if it is ready
    readiness: Callable[[], Awaitable[Readiness]]
    survey: Callable[[], Awaitable[ClusterSurvey]]
    not_joined: Callable[[], str]  # why the node has not joined its cluster; empty if it has
    events: DurableEvents
    sync: Handler
    monsoon: MonsoonRunner
    prewarm: Prewarmer
    routes: Routes
    schedule: ScheduleApi
    keys: KeyringManager
    signing_keys: SigningKeysApi
    origins: OriginRegistry
    check_streams: Callable[[str, str], Awaitable[StreamChecks]]  # see `StreamMonitor.check`
    cdns: CdnRegistry
    revocations: RevocationsApi
    report: CreateReport
    play: PlayRelay
    dns: Callable[[str], DnsExplanation]  # for an address
    services: Callable[[], dict[str, Any]] = dict
    quality: Callable[[], dict[str, Any]] = dict
    history: EventHistory = field(default_factory=EventHistory)


class AdminApi:
    """Request handlers of the admin port. Pages at `page_origins`, those of other nodes, may read it (CORS)."""

    def __init__(
        self, sources: AdminSources, authorizer: AdminAuthorizer, page_origins: tuple[str, ...]
    ) -> None:
        self._sources = sources
        self._authorizer = authorizer
        self._page_origins = frozenset(page_origins)
        self._streams = 0
        self._closing = asyncio.Event()
        self._levels = LogLevels()
        self._feed = ViewFeed(sources.view)

    def app(self) -> web.Application:
        """The aiohttp application."""
        sources = self._sources
        keys = KeysApi(sources.keys, sources.events, sources.not_joined)
        app = web.Application(middlewares=[self._guard], client_max_size=_BODY_MAX_BYTES)
        app.router.add_static("/page/", PAGE)
        for path, get in (
            ("/", self._page),
            ("/runbooks/{name:[A-Za-z0-9]{1,64}}", _runbook),
            ("/healthz", self._healthz),
            ("/readyz", self._readyz),
            ("/metrics", self._metrics),
            ("/v1/openapi.json", _json_handler(document)),
            ("/v1/audit", _json_handler(self._audit)),
            ("/v1/members", _json_handler(self._members)),
            ("/v1/readiness", _awaited(sources.readiness)),
            (SURVEY_PATH, _awaited(sources.survey)),
            ("/v1/view", _json_handler(sources.view)),
            ("/v1/events", self._events),
            ("/v1/route", self._route),
            ("/v1/dns", self._dns),
            ("/v1/monsoon", _json_handler(sources.monsoon.status)),
            ("/v1/prewarm", self._prewarm),
            ("/v1/quality", _json_handler(sources.quality)),
            (REPORT_PATH, partial(report_response, sources.report)),
            ("/v1/log", _json_handler(self._log_status)),
            ("/v1/schedule", _json_handler(sources.schedule.status)),
            ("/v1/keys", _json_handler(keys.status)),
            (HANDOVER_PATH, keys.hand_over),
            ("/v1/signing-keys", _awaited(sources.signing_keys.status)),
            ("/v1/origins", _json_handler(sources.origins.status)),
            (CHECKS_PATH, self._check_streams),
            ("/v1/cdns", _json_handler(sources.cdns.status)),
            ("/v1/services", _json_handler(sources.services)),
            ("/v1/revocations", sources.revocations.revocations),
            ("/v1/shared-tokens", sources.revocations.shared_tokens),
        ):
            app.router.add_get(path, get)
        for path, get in (
            ("/v1/stream", self._stream_views),
            ("/v1/events/stream", self._stream_events),
            (PLAY_PATH + "/{path:.+}", self._play),
            (PREVIEW_PATH + "/{path:.+}", self._preview),
            (SYNC, sources.sync),
        ):
            app.router.add_get(path, get, allow_head=False)
        for path, accept in (
            ("/v1/events", sources.events.create_user_event),
            ("/v1/purge", sources.events.create_purge),
            ("/v1/monsoon", sources.monsoon.order_override),
            ("/v1/prewarm", sources.prewarm.schedule.announce),
            ("/v1/schedule", sources.schedule.add),
            ("/v1/signing-keys", sources.signing_keys.change),
            ("/v1/origins", sources.origins.change),
            ("/v1/origins/choice", sources.origins.streams.choose),
            ("/v1/cdns", sources.cdns.change),
            ("/v1/revocations", sources.revocations.revoker.order),
        ):
            app.router.add_post(path, self._create_event(accept))
        app.router.add_post("/v1/log", _with_body(self._set_log_level))
        app.router.add_post("/v1/keys", _with_body(keys.post))
        app.router.add_delete("/v1/schedule/{name}", self._remove(sources.schedule.remove))
        app.router.add_delete("/v1/members/{name}", self._remove(sources.events.forget_member))
        return app

    def close(self) -> None:
        """End all streams, and restore the log levels."""
        self._closing.set()
        self._levels.close()

    @web.middleware
    async def _guard(self, request: web.Request, handler: Handler) -> web.StreamResponse:
        """Check each request before it is handled, and record its outcome."""
        try:
            refusal = (
                (None if is_utf8(request.raw_path) else web.Response(status=400, text=f"{NOT_UTF8}\n"))
                or preflight(request, self._page_origins)
                or self._authorizer.authorize(request)
            )
            response = refusal or await _handle_errors(handler, request)
        except Exception:  # a bug; the request belongs in the audit log all the same
            self._authorizer.on_response(request, web.Response(status=500))
            raise
        if not response.prepared:
            response.headers.update(self._headers(request))
        self._authorizer.on_response(request, response)
        log.debug("%s %s: %d", request.method, without_tokens(request.rel_url.raw_path), response.status)
        return response

    def _headers(self, request: web.Request) -> dict[str, str]:
        origin = request.headers.get("Origin", "")
        if origin not in self._page_origins:
            return _SECURITY_HEADERS
        return _SECURITY_HEADERS | {"Access-Control-Allow-Origin": origin, "Vary": "Origin"}

    async def _page(self, request: web.Request) -> web.StreamResponse:
        return web.FileResponse(PAGE / "index.html")

    async def _healthz(self, request: web.Request) -> web.Response:
        return web.Response(text="ok\n")

    async def _readyz(self, request: web.Request) -> web.Response:
        reason = self._sources.not_ready()
        return web.Response(status=503 if reason else 200, text=f"{reason or 'ready'}\n")

    async def _prewarm(self, request: web.Request) -> web.Response:
        prewarm = self._sources.prewarm
        return _json(await prewarm.cluster_status() if "nodes" in request.query else prewarm.status())

    async def _metrics(self, request: web.Request) -> web.Response:
        headers = {"Content-Type": "text/plain; version=0.0.4; charset=utf-8"}
        return web.Response(
            body=self._sources.metrics(self._authorizer.may_see_streams(request)), headers=headers
        )

    def _audit(self) -> dict[str, Any]:
        audit_log = self._authorizer.audit_log
        events = self._sources.events
        return {
            "self": events.node_name,
            "count": audit_log.count,
            "orders": audit_log.entries(),
            "origins": dict(events.origins),
        }

    def _members(self) -> dict[str, Any]:
        view = self._sources.view()
        return {"self": view["self"], "cluster": view["cluster"], "members": view["members"]}

    async def _events(self, request: web.Request) -> web.Response:
        if "purge_id" in request.query:
            return _json({"events": self._sources.events.find_purges(request.query["purge_id"]), "seen": []})
        return _json({"events": self._sources.events.to_json(), "seen": self._sources.view()["events"]})

    def _log_status(self) -> dict[str, Any]:
        return {"self": self._sources.events.node_name} | self._levels.status()

    async def _set_log_level(self, _request: web.Request, fields: dict[str, Any]) -> web.Response:
        self._levels.set_level(fields)
        return _json(self._log_status())

    async def _route(self, request: web.Request) -> web.Response:
        return _json(self._sources.routes.explain(request.rel_url.raw_query_string))

    async def _dns(self, request: web.Request) -> web.Response:
        return _json(msgspec.to_builtins(self._sources.dns(request.query.get("address", ""))))

    async def _check_streams(self, request: web.Request) -> web.Response:
        checks = await self._sources.check_streams(
            request.query.get("stream", ""), request.query.get("host", "")
        )
        return _json(msgspec.to_builtins(checks))

    async def _play(self, request: web.Request) -> web.StreamResponse:
        return await self._sources.play.respond(request, self._headers(request))

    async def _preview(self, request: web.Request) -> web.StreamResponse:
        return await self._sources.play.preview(request, self._headers(request))

    def _create_event(self, accept: Accept) -> Handler:
        """A handler that passes the fields of the body to `accept`, which creates a durable event."""
        return _with_body(lambda _, fields: create_event_response(self._sources.events, accept, fields, 202))

    def _remove(self, accept: Accept) -> Handler:
        """A handler that passes the name in the path to `accept`, which creates a durable event."""

        async def handler(request: web.Request) -> web.Response:
            fields: dict[str, Any] = {
                "name": request.match_info["name"],
                "majority": "majority" in request.query,
            }
            return await create_event_response(self._sources.events, accept, fields, 202)

        return handler

    async def _stream_views(self, request: web.Request) -> web.StreamResponse:
        read_new, headers = self._feed.subscribe(request.headers.get("Accept-Encoding", ""))
        return await self._stream(request, read_new, headers)

    async def _stream_events(self, request: web.Request) -> web.StreamResponse:
        last_id = request.headers.get("Last-Event-ID", "")
        events = EventStream(self._sources.history, self._sources.events, last_id)
        return await self._stream(request, events.read_new, {})

    async def _stream(
        self, request: web.Request, read_new: Callable[[], bytes], headers: dict[str, str]
    ) -> web.StreamResponse:
        """Send server-sent events, polling `read_new` twice a second, until the client or the node closes."""
        if self._streams >= STREAMS_MAX:
            text = f"this node already serves {STREAMS_MAX} streams\n"
            return web.Response(status=503, text=text, headers={"Retry-After": "5"})
        response = web.StreamResponse(
            headers=self._headers(request) | {"Content-Type": "text/event-stream"} | headers
        )
        self._streams += 1
        try:
            await response.prepare(request)
            empty_polls = 0
            while not self._closing.is_set():
                data = read_new()
                empty_polls = 0 if data else empty_polls + 1
                if data or not empty_polls % _KEEPALIVE_EVERY:
                    await response.write(data or b":\n\n")
                await wait_at_most(STREAM_EVERY_S, self._closing.wait())
        except ConnectionResetError:
            pass
        finally:
            self._streams -= 1
        return response


async def _runbook(request: web.Request) -> web.StreamResponse:
    if text := runbooks().get(request.match_info["name"]):
        return web.Response(text=text)
    raise web.HTTPNotFound


async def _handle_errors(handler: Handler, request: web.Request) -> web.StreamResponse:
    """The handler's response, or a plain-text response for its error; also for unknown routes."""
    try:
        return await handler(request)
    except web.HTTPException as error:
        headers = {name: value for name, value in error.headers.items() if name != "Content-Type"}
        return web.Response(status=error.status, text=f"{error.text}\n", headers=headers)
    except (ConfigError, BadRouteRequestError) as error:
        return web.Response(status=400, text=f"{error}\n")


def _with_body(answer: Callable[[web.Request, dict[str, Any]], Awaitable[web.Response]]) -> Handler:
    """A handler that decodes and validates the JSON body of a request."""

    async def handler(request: web.Request) -> web.Response:
        if request.content_type != "application/json":  # a foreign page cannot send it without a preflight
            raise web.HTTPUnsupportedMediaType(
                text="the request needs the header Content-Type: application/json"
            )
        reader = request.clone(client_max_size=_BATCH_MAX_BYTES) if request.path in _BATCH_PATHS else request
        try:
            async with asyncio.timeout(BODY_S):
                request[BODY] = body = orjson.loads(await reader.read())
        except TimeoutError:
            raise web.HTTPRequestTimeout(text=f"the body took more than {BODY_S:g} s") from None
        except (orjson.JSONDecodeError, web.RequestPayloadError) as error:
            raise web.HTTPBadRequest(text=f"the body is not valid JSON: {error}") from None
        rule = rule_of(request)
        assert rule
        assert rule.request
        return await answer(request, parse(rule.request, body))

    return handler


def _awaited(answer: Callable[[], Awaitable[msgspec.Struct]]) -> Handler:
    async def handler(_: web.Request) -> web.Response:
        return _json(msgspec.to_builtins(await answer()))

    return handler


def _json_handler(read: Callable[[], dict[str, Any]]) -> Handler:
    async def handler(_request: web.Request) -> web.Response:
        return _json(read())

    return handler


def _json(value: dict[str, Any]) -> web.Response:
    return web.Response(body=orjson.dumps(value), content_type="application/json")
