"""Creates spans, and sends them to a collector from a thread. The queue is limited, and dropped spans are counted."""

import asyncio
import hashlib
import threading
from collections import Counter
from collections.abc import Iterator, Sequence
from importlib.metadata import version

from opentelemetry.context import Context
from opentelemetry.exporter.otlp.proto.http.trace_exporter import OTLPSpanExporter
from opentelemetry.sdk.resources import Resource
from opentelemetry.sdk.trace import ReadableSpan, SpanLimits, SpanProcessor, TracerProvider
from opentelemetry.sdk.trace.export import BatchSpanProcessor, SpanExporter, SpanExportResult
from opentelemetry.sdk.trace.id_generator import RandomIdGenerator
from opentelemetry.sdk.trace.sampling import Decision, ParentBased, TraceIdRatioBased
from opentelemetry.trace import Link, Span, SpanContext, TraceFlags, Tracer
from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, Metric

from edge.config import Config

QUEUE_MAX = 2048  # spans that are not sent yet; further ones are dropped
_BATCH_SPANS = 512
EXPORT_INTERVAL_MS = 1000
_TIMEOUT_S = 5.0  # for a batch, including retries
_CLOSE_MAX_S = 2.0
_LIMITS = SpanLimits(
    max_span_attributes=32,
    max_attribute_length=1024,
    max_events=4,
    max_links=4,
    max_span_attribute_length=1024,
)


class _CountingExporter(SpanExporter):
    """Counts the spans that an exporter sent. It runs in the thread of the exporter."""

    def __init__(self, exporter: SpanExporter) -> None:
        self._exporter = exporter
        self._is_shut_down = False
        self.sent = 0
        self.failed = 0

    def export(self, spans: Sequence[ReadableSpan]) -> SpanExportResult:
        """Send a batch."""
        result = SpanExportResult.FAILURE
        try:
            result = self._exporter.export(spans)
        finally:
            if result is SpanExportResult.SUCCESS:
                self.sent += len(spans)
            else:
                self.failed += len(spans)
        return result

    def shutdown(self) -> None:
        """Cancel the current request."""
        if not self._is_shut_down:
            self._is_shut_down = True
            self._exporter.shutdown()


class _LimitedProcessor(SpanProcessor):
    """Drops and counts new spans if the queue is full. The library would drop the oldest without counting them."""

    def __init__(self, exporter: _CountingExporter) -> None:
        self._exporter = exporter
        self._batches = BatchSpanProcessor(exporter, 2 * QUEUE_MAX, EXPORT_INTERVAL_MS, _BATCH_SPANS)
        self.accepted = 0
        self.dropped = 0

    @property
    def waiting(self) -> int:
        """Number of spans that are not sent yet."""
        return self.accepted - self._exporter.sent - self._exporter.failed

    def on_end(self, span: ReadableSpan) -> None:
        """Queue a span that has ended."""
        if not (span.context and span.context.trace_flags.sampled):
            return
        if self.waiting >= QUEUE_MAX:
            self.dropped += 1
            return
        self.accepted += 1
        self._batches.on_end(span)

    def shutdown(self) -> None:
        """Send the queued spans, and end the thread."""
        self._batches.shutdown()  # type: ignore[no-untyped-call]


class _IdGenerator(RandomIdGenerator):
    """Generates random ids, or those of `root` if that is set."""

    def __init__(self) -> None:
        self.root: SpanContext | None = None

    def generate_trace_id(self) -> int:
        """The id of a new trace."""
        return self.root.trace_id if self.root else super().generate_trace_id()

    def generate_span_id(self) -> int:
        """The id of a new span."""
        return self.root.span_id if self.root else super().generate_span_id()


class SpanSender:
    """Creates and sends spans."""

    def __init__(self, config: Config) -> None:
        node = config.node
        tracing = config.tracing
        attributes = {
            "service.name": tracing.service_name,
            "service.namespace": node.cluster,
            "service.instance.id": node.name,
            "service.version": version("edge-coordinator"),
            "cloud.region": node.region,
            "cloud.availability_zone": node.zone,
        }
        self._exporter = _CountingExporter(OTLPSpanExporter(tracing.url, timeout=_TIMEOUT_S))
        self._queue = _LimitedProcessor(self._exporter)
        self._ids = _IdGenerator()
        self._ratio = TraceIdRatioBased(tracing.sample_ratio)
        self._provider = TracerProvider(
            sampler=ParentBased(self._ratio),
            resource=Resource.create({name: value for name, value in attributes.items() if value}),
            shutdown_on_exit=False,
            id_generator=self._ids,
            span_limits=_LIMITS,
        )
        self._provider.add_span_processor(self._queue)
        self.tracer: Tracer = self._provider.get_tracer("edge")
        self.of_workers = Counter[str]()  # their `counts`

    @property
    def counts(self) -> Counter[str]:
        """The spans of this process, by outcome."""
        return Counter(sent=self._exporter.sent, failed=self._exporter.failed, dropped=self._queue.dropped)

    def shared_root(self, name: str) -> SpanContext:
        """The root span of a trace over several nodes. Each node derives the same ids from `name`."""
        digest = hashlib.sha256(name.encode()).digest()
        trace_id = int.from_bytes(digest[:16])
        is_sampled = self._ratio.should_sample(None, trace_id, "").decision is Decision.RECORD_AND_SAMPLE
        flags = TraceFlags(TraceFlags.SAMPLED if is_sampled else TraceFlags.DEFAULT)
        return SpanContext(trace_id, int.from_bytes(digest[16:24]), is_remote=True, trace_flags=flags)

    def start_root(self, name: str, root: SpanContext, links: list[Link], start_ns: int) -> Span:
        """Start the span with the ids of `root`, at `start_ns` since 1970."""
        self._ids.root = root
        try:
            return self.tracer.start_span(name, Context(), links=links, start_time=start_ns)
        finally:
            self._ids.root = None

    def metrics(self) -> Iterator[Metric]:
        """Numbers of spans by outcome, and the length of the queue."""
        spans = CounterMetricFamily(
            "edge_tracing_spans",
            "Spans by outcome: sent, failed, or dropped because the queue was full.",
            labels=["outcome"],
        )
        for outcome, count in self.counts.items():
            spans.add_metric([outcome], count + self.of_workers[outcome])
        yield spans
        yield GaugeMetricFamily(
            "edge_tracing_queue", "Spans that are not sent yet.", value=self._queue.waiting
        )

    async def close(self) -> None:
        """Send the queued spans, for at most two seconds."""
        shutdown = threading.Thread(target=self._provider.shutdown, name="tracing-end", daemon=True)
        shutdown.start()
        await asyncio.to_thread(shutdown.join, _CLOSE_MAX_S)
        if shutdown.is_alive():
            self._exporter.shutdown()
