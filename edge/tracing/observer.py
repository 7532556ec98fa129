"""Creates spans for requests to the public port, cache lookups, fills, upstream requests, routing and purges."""

import logging
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from types import SimpleNamespace

import aiohttp
from opentelemetry.context import Context
from opentelemetry.semconv.attributes.http_attributes import HTTP_REQUEST_METHOD
from opentelemetry.semconv.attributes.server_attributes import SERVER_ADDRESS, SERVER_PORT
from opentelemetry.semconv.attributes.url_attributes import URL_FULL, URL_PATH
from opentelemetry.trace import (
    SpanKind,
    format_span_id,
    format_trace_id,
    get_current_span,
    set_span_in_context,
)
from opentelemetry.trace.propagation.tracecontext import TraceContextTextMapPropagator
from prometheus_client.core import Metric

from edge.cache.backend import PurgeBackend
from edge.cache.upstream.fetch import CdnLoop
from edge.config import Config
from edge.decide.routing.query import RouteAnswer
from edge.http.keys import CacheKey
from edge.http.observer import Observer
from edge.http.request import Client, Request
from edge.http.response import Response
from edge.tracing import spans
from edge.tracing.exporter import SpanSender
from edge.tracing.purges import TracedPurges
from edge.tracing.spans import mark_failed, start_span
from edge.wire.peer_auth import HEADER as PEER_HEADER

_W3C = TraceContextTextMapPropagator()  # without baggage, which could contain data about viewers


class Tracing(Observer):
    """Observes a node with OpenTelemetry."""

    def __init__(self, config: Config) -> None:
        self._config = config
        self._sender = SpanSender(config)
        self._tracer = self._sender.tracer
        self._taken = Counter[str]()
        self._log_filter = _TraceIdFilter()
        self._log_handlers = logging.getLogger().handlers[:] if config.log.format == "json" else []
        for handler in self._log_handlers:
            handler.addFilter(self._log_filter)

    @classmethod
    def create(cls, config: Config) -> Observer:
        """See `Observer.create`."""
        return cls(config)

    @contextmanager
    def request(self, request: Request) -> Iterator[Callable[[Response], None]]:
        """A span for a request. Viewers that are not trusted cannot choose its trace, and so force sampling."""
        is_trusted = self._config.tracing.trust_viewers or request.client is Client.PEER
        context = _W3C.extract(request.headers, Context()) if is_trusted else Context()
        name = f"{spans.method_name(request)} {spans.route_template(request.raw_path)}"
        with start_span(self._tracer, name, SpanKind.SERVER, context) as span:
            if span.is_recording():
                spans.describe_request(span, request)
            yield lambda response: spans.describe_status(span, response.status, 500)

    @contextmanager
    def lookup(self) -> Iterator[Callable[[Response], None]]:
        """A span for a lookup."""
        with start_span(self._tracer, "cache lookup") as span:
            yield partial(spans.describe_cache, span, self._config.node.name)

    @contextmanager
    def fill(self, key: CacheKey) -> Iterator[Callable[[str], None]]:
        """A span for a fill, below the request that caused it."""
        with start_span(self._tracer, "fill") as span:
            span.set_attribute(URL_PATH, key.path)
            yield partial(mark_failed, span)

    @contextmanager
    def route(self, zone: str) -> Iterator[Callable[[RouteAnswer | None], None]]:
        """A span for a routing decision."""
        with start_span(self._tracer, "route") as span:
            yield partial(spans.describe_route, span, zone)

    def client_traces(self) -> list[aiohttp.TraceConfig]:
        """Create a span for each request to an origin or another node, and add the W3C trace context headers."""
        config = aiohttp.TraceConfig()
        config.on_request_start.append(self._on_request_start)
        config.on_request_end.append(_on_request_end)
        config.on_request_exception.append(_on_request_exception)
        return [config]

    async def _on_request_start(
        self, _: aiohttp.ClientSession, request: SimpleNamespace, params: aiohttp.TraceRequestStartParams
    ) -> None:
        request.span = span = self._tracer.start_span(params.method, kind=SpanKind.CLIENT)
        _W3C.inject(params.headers, set_span_in_context(span))
        if span.is_recording():
            url = params.url
            span.set_attributes(
                {
                    HTTP_REQUEST_METHOD: params.method,
                    URL_FULL: f"{url.origin()}{url.raw_path}",  # without the query, which can contain tokens
                    SERVER_ADDRESS: url.host or "",
                    SERVER_PORT: url.port or 0,
                    spans.FILL_SOURCE: "peer" if PEER_HEADER in params.headers else "origin",
                    spans.FILL_HOP: len(CdnLoop(params.headers.get("CDN-Loop", "")).caches),
                }
            )

    def wrap_purges(self, backend: PurgeBackend) -> PurgeBackend:
        """Create a span for each purge."""
        return TracedPurges(backend, self._sender, self._config.node)

    def take_counts(self) -> dict[str, int]:
        """See `Observer.take_counts`."""
        before, self._taken = self._taken, self._sender.counts
        return self._taken - before

    def add_count(self, outcome: str, count: int) -> None:
        """See `Observer.add_count`."""
        self._sender.of_workers[outcome] += count

    def metrics(self) -> Iterator[Metric]:
        """Metrics about spans."""
        return self._sender.metrics()

    async def close(self) -> None:
        """Send the remaining spans, for a limited time."""
        for handler in self._log_handlers:
            handler.removeFilter(self._log_filter)
        await self._sender.close()


class _TraceIdFilter(logging.Filter):
    """Adds the ids of the current span to log records."""

    def filter(self, record: logging.LogRecord) -> bool:
        context = get_current_span().get_span_context()
        if context.is_valid:
            record.__dict__["trace_id"] = format_trace_id(context.trace_id)
            record.__dict__["span_id"] = format_span_id(context.span_id)
        return True


async def _on_request_end(
    _: aiohttp.ClientSession, request: SimpleNamespace, params: aiohttp.TraceRequestEndParams
) -> None:
    spans.describe_status(request.span, params.response.status, 400)
    request.span.end()


async def _on_request_exception(
    _: aiohttp.ClientSession, request: SimpleNamespace, params: aiohttp.TraceRequestExceptionParams
) -> None:
    mark_failed(request.span, params.exception)
    request.span.end()
