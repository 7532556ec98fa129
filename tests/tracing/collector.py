"""An OpenTelemetry collector that receives spans by HTTP."""

import asyncio
import gzip
from dataclasses import dataclass, field

from aiohttp import web
from opentelemetry.proto.collector.trace.v1.trace_service_pb2 import ExportTraceServiceRequest

from wait import until

Value = str | int | float | bool


@dataclass(frozen=True)
class ReceivedSpan:
    """One span."""

    node: str
    name: str
    kind: int
    trace_id: str
    span_id: str
    parent_id: str
    start_ns: int
    end_ns: int
    is_error: bool
    attributes: dict[str, Value]
    links: list[str]  # ids of spans


@dataclass
class Collector:
    """Stores the spans that it receives."""

    spans: list[ReceivedSpan] = field(default_factory=list)
    raw: list[bytes] = field(default_factory=list)
    url: str = ""
    response_gate: asyncio.Event | None = None  # responses wait for it
    resource: dict[str, Value] = field(default_factory=dict)
    _runner: web.AppRunner | None = None

    async def start(self):
        """Listen on a free port."""
        app = web.Application()
        app.router.add_post("/v1/traces", self._receive)
        self._runner = web.AppRunner(app, shutdown_timeout=0.1)
        await self._runner.setup()
        await web.TCPSite(self._runner, "127.0.0.1", 0).start()
        self.url = f"http://127.0.0.1:{self._runner.addresses[0][1]}"

    async def stop(self):
        """Refuse connections."""
        if self.response_gate:
            self.response_gate.set()
        if self._runner:
            await self._runner.cleanup()

    async def wait_for(self, *names):
        """Wait until there is a span with each name, and return them in order of their start."""
        await until(lambda: {span.name for span in self.spans}.issuperset(names))
        return sorted((span for span in self.spans if span.name in names), key=lambda span: span.start_ns)

    async def _receive(self, request):
        body = await request.read()
        if request.headers.get("Content-Encoding") == "gzip":
            body = gzip.decompress(body)
        if self.response_gate:
            await self.response_gate.wait()
        self.raw.append(body)
        export = ExportTraceServiceRequest.FromString(body)
        for resource_spans in export.resource_spans:
            self.resource = _values(resource_spans.resource.attributes)
            for scope in resource_spans.scope_spans:
                for span in scope.spans:
                    self.spans.append(
                        ReceivedSpan(
                            node=str(self.resource["service.instance.id"]),
                            name=span.name,
                            kind=span.kind,
                            trace_id=span.trace_id.hex(),
                            span_id=span.span_id.hex(),
                            parent_id=span.parent_span_id.hex(),
                            start_ns=span.start_time_unix_nano,
                            end_ns=span.end_time_unix_nano,
                            is_error=span.status.code == 2,
                            attributes=_values(span.attributes),
                            links=[link.span_id.hex() for link in span.links],
                        )
                    )
        return web.Response(content_type="application/x-protobuf")


def _values(pairs):
    return {pair.key: _value(pair.value) for pair in pairs}


def _value(value):
    match value.WhichOneof("value"):
        case "string_value":
            return value.string_value
        case "bool_value":
            return value.bool_value
        case "int_value":
            return value.int_value
        case _:
            return value.double_value
