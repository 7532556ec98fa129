"""Spans of purges: one trace over all nodes, from the order until each node has carried it out.

Gossip messages carry no trace context. Instead, each node derives the ids of the trace from the id of the event.
"""

import time
from collections.abc import Callable
from dataclasses import dataclass

from opentelemetry.context import Context
from opentelemetry.trace import Link, NonRecordingSpan, Span, get_current_span, set_span_in_context

from edge.cache.backend import PurgeBackend
from edge.cache.purge import Purge
from edge.config import NodeConfig
from edge.tracing.exporter import SpanSender

_FIRST_WITHIN_S = 5.0  # the node that received the order carries it out sooner; a later purge is a repetition


@dataclass(eq=False, repr=False)
class TracedPurges:
    """Creates a span for each purge."""

    backend: PurgeBackend  # carries out the purges
    sender: SpanSender  # of the spans
    node: NodeConfig  # this node

    @property
    def backlog(self) -> int:
        """Number of purges that are started, but wait for the disk."""
        return self.backend.backlog

    def when_recorded(self, callback: Callable[[], None]) -> None:
        """Call `callback` once all purges so far are complete and survive a restart."""
        self.backend.when_recorded(callback)

    def purge(self, purge: Purge, ident: str = "", issued_s: float = 0.0) -> int:
        """Start a purge. Its span ends when the purge is complete and survives a restart."""
        span = self._start_span(ident, issued_s)
        matches = self.backend.purge(purge, ident, issued_s)
        if span.is_recording():
            span.set_attributes(
                {
                    "edge.purge.what": purge.what,
                    "edge.purge.value": purge.value,
                    "edge.purge.soft": purge.soft,
                    "edge.purge.objects": matches,
                    "edge.purge.asked_at": ident.rpartition(" ")[0],
                    "edge.purge.age_s": issued_s,
                }
            )
        self.backend.when_recorded(span.end)
        return matches

    def _start_span(self, ident: str, issued_s: float) -> Span:
        """Start the root span on the node that received the order, and a child of it on the others."""
        root = self.sender.shared_root(f"{self.node.cluster} {ident}")
        if ident.rpartition(" ")[0] != self.node.name or issued_s > _FIRST_WITHIN_S:
            parent = set_span_in_context(NonRecordingSpan(root), Context())
            return self.sender.tracer.start_span("purge", parent)
        request = get_current_span().get_span_context()  # of a PURGE request to the public port
        links = [Link(request)] if request.is_valid else []
        start_ns = time.time_ns() - int(1e9 * max(0.0, issued_s))
        return self.sender.start_root("purge", root, links, start_ns)
