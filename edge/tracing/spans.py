"""Names and attributes of spans, after OpenTelemetry's semantic conventions. They contain no data about viewers."""

from collections.abc import Iterator
from contextlib import contextmanager

from opentelemetry.context import Context
from opentelemetry.semconv.attributes.error_attributes import ERROR_TYPE
from opentelemetry.semconv.attributes.http_attributes import (
    HTTP_REQUEST_METHOD,
    HTTP_RESPONSE_STATUS_CODE,
    HTTP_ROUTE,
)
from opentelemetry.semconv.attributes.network_attributes import NETWORK_PROTOCOL_VERSION
from opentelemetry.semconv.attributes.url_attributes import URL_PATH, URL_SCHEME
from opentelemetry.trace import Span, SpanKind, Status, StatusCode, Tracer

from edge.decide.routing.query import RouteAnswer
from edge.http.marks import ROUTE_PATH as ROUTE
from edge.http.marks import without_tokens
from edge.http.request import STEERING_PREFIX, Client, Request
from edge.http.response import Response
from edge.public.server import PURGE

FILL_SOURCE = "edge.fill.source"  # origin or peer
# 1 for a request of the node that serves the viewer, 2 for one by the node that it asked.
FILL_HOP = "edge.fill.hop"
CACHE_STATUS = "edge.cache.status"  # hit, stale or miss
CACHE_DETAIL = "edge.cache.detail"  # the Cache-Status header (RFC 9211)
BY_PEER = "edge.by_peer"  # whether another node sent the request
ROUTE_NODE = "edge.route.node"
ROUTE_REASON = "edge.route.reason"
ROUTE_ZONE = "edge.route.zone"
_METHODS = frozenset(("GET", "HEAD", "OPTIONS", "POST", "PUT", "DELETE", "PATCH", "TRACE", "CONNECT", PURGE))


@contextmanager
def start_span(
    tracer: Tracer, name: str, kind: SpanKind = SpanKind.INTERNAL, context: Context | None = None
) -> Iterator[Span]:
    """A span that ends with the context; spans that start inside are its children.

    Error messages and stack traces are not recorded, because they can contain data about viewers.
    """
    with tracer.start_as_current_span(
        name, context, kind, record_exception=False, set_status_on_exception=False
    ) as span:
        try:
            yield span
        except BaseException as error:
            mark_failed(span, error)
            raise


def mark_failed(span: Span, error: BaseException | str) -> None:
    """Set the status of a span to an error. A string is used as the error type."""
    if isinstance(error, BaseException):
        error = type(error).__name__
    span.set_attribute(ERROR_TYPE, error)
    span.set_status(Status(StatusCode.ERROR))


def method_name(request: Request) -> str:
    """The method; `_OTHER` if it is not a known one."""
    return request.method if request.method in _METHODS else "_OTHER"


def route_template(path: str) -> str:
    """The template of a raw path, as in `/v1/route/{path}`."""
    if path == ROUTE:
        return ROUTE
    if path.startswith(f"{ROUTE}/"):
        return f"{ROUTE}/{{path}}"
    return f"{STEERING_PREFIX}{{path}}" if path.startswith(STEERING_PREFIX) else "/{path}"


def describe_request(span: Span, request: Request) -> None:
    """Describe a request, but not its sender."""
    path = without_tokens(request.raw_path)
    span.set_attributes(
        {
            HTTP_REQUEST_METHOD: method_name(request),
            HTTP_ROUTE: route_template(path),
            URL_PATH: path,
            URL_SCHEME: request.scheme,
            NETWORK_PROTOCOL_VERSION: "1.1" if request.accepts_chunks else "1.0",
            BY_PEER: request.client is Client.PEER,
        }
    )


def describe_status(span: Span, status: int, error_from: int) -> None:
    """Set the response status. The span has failed if it is `error_from` or higher."""
    span.set_attribute(HTTP_RESPONSE_STATUS_CODE, status)
    if status >= error_from:
        mark_failed(span, str(status))


def describe_cache(span: Span, node: str, response: Response) -> None:
    """Describe how the cache of `node` answered, according to the Cache-Status header."""
    header = response.headers.get("Cache-Status", "")
    entry = header[max(0, header.rfind(f'"{node}"')) :]
    stale = "; hit" in entry and "ttl=-" in entry
    span.set_attribute(CACHE_STATUS, "stale" if stale else "hit" if "; hit" in entry else "miss")
    span.set_attribute(CACHE_DETAIL, header)


def describe_route(span: Span, zone: str, chosen: RouteAnswer | None) -> None:
    """Describe the choice of a node for a viewer in a zone."""
    node, reason = (chosen.node, chosen.reason) if chosen else ("", "no node accepts viewers")
    span.set_attributes({ROUTE_ZONE: zone, ROUTE_NODE: node, ROUTE_REASON: reason})
