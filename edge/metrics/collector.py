"""Collects the metrics of one node for Prometheus, read from the node's state at each scrape."""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from prometheus_client import CollectorRegistry, generate_latest
from prometheus_client.core import Metric
from prometheus_client.registry import Collector

from edge.admin.port import AdminPort
from edge.admin.viewers_json import viewers_json
from edge.dns.supervisor import NameServer
from edge.gossip import GossipNode
from edge.kubernetes.platform import Kubernetes
from edge.metrics import cache, cluster, operations, viewers
from edge.metrics.cache import stream_metrics
from edge.metrics.families import counter, gauge
from edge.metrics.health import census_metrics, health_metrics, reroute_metrics
from edge.metrics.routing import cdn_metrics, dns_metrics, way_in_metrics
from edge.metrics.summary import summary_metrics
from edge.net.backup import BackupSocket
from edge.net.discovery import Discovery
from edge.net.file_watcher import FileWatcher
from edge.net.lag import LagMeter
from edge.net.tasks import TaskSupervisor
from edge.net.tls import PublicTls
from edge.net.udp import GossipTransport
from edge.node.build import Serving
from edge.node.orders.cdn_purges import CdnPurges
from edge.node.orders.event_handlers import EventHandlers
from edge.node.orders.events import DurableEvents
from edge.node.orders.keyring import KeyringManager
from edge.node.orders.schedule import Schedule
from edge.node.orders.store import OrderStore
from edge.node.origins.prewarm import Prewarmer
from edge.node.origins.streams import StreamMonitor
from edge.node.overload.monsoon import MonsoonRunner
from edge.node.routing.reroutes import Rerouter
from edge.node.routing.way_in import WayInMonitor
from edge.public.port.connections import ViewerConnections
from edge.public.routing.zones import CurrentZones
from edge.report.store import RecordStore

if TYPE_CHECKING:  # an extra, which may not be installed
    from edge.tracing.observer import Tracing


@dataclass(frozen=True, slots=True, kw_only=True)
class MetricSources:
    """The parts of one node that metrics are read from."""

    streams_max: int  # that are named
    cluster: str  # its name
    node: GossipNode
    transport: GossipTransport
    backup: BackupSocket
    discovery: Discovery
    serving: Serving
    viewer_connections: ViewerConnections
    lag: LagMeter
    monsoon: MonsoonRunner
    prewarm: Prewarmer
    schedule: Schedule
    cdn_purges: CdnPurges
    tls: PublicTls
    tracing: Tracing | None
    admin: AdminPort
    events: DurableEvents
    store: OrderStore
    records: RecordStore
    streams: StreamMonitor
    rerouter: Rerouter
    way_in: WayInMonitor
    event_handlers: EventHandlers
    keys: KeyringManager
    tasks: TaskSupervisor
    zones: CurrentZones
    name_server: NameServer | None
    kubernetes: Kubernetes | None = None


class NodeCollector(Collector):
    """All metrics of one node."""

    def __init__(self, sources: MetricSources) -> None:
        self._sources = sources

    def without_streams(self) -> NodeCollector:
        """One whose metrics have no path."""
        return NodeCollector(replace(self._sources, streams_max=0))

    def collect(self) -> Iterator[Metric]:
        """The current values."""
        sources = self._sources
        node = sources.node
        serving = sources.serving
        yield gauge("edge_event_loop_lag_seconds", "Smoothed lag of the event loop.", sources.lag.lag_s)
        yield counter(
            "edge_gossip_send_errors",
            "Datagrams that the operating system refused to send.",
            sources.transport.send_errors + sources.backup.send_errors,
        )
        yield counter(
            "edge_seed_lookup_failures",
            "DNS lookups of a seed that returned no address.",
            sources.discovery.failures,
        )
        yield counter(
            "edge_task_restarts",
            "Restarts of a background task after an exception, which is a bug.",
            {**sources.tasks.restarts, **(sources.kubernetes.tasks.restarts if sources.kubernetes else {})},
            "task",
        )
        yield _rejected_files(sources)
        yield from cluster.cluster_metrics(node, sources.cluster)
        yield from cluster.datagram_metrics(node)
        yield from cluster.probe_metrics(node)
        yield from cluster.gossip_state_metrics(node)
        yield from cluster.sync_metrics(node)
        yield from cluster.key_metrics(sources.keys)
        yield from cluster.trust_metrics(node)
        yield from cache.request_metrics(serving.cache)
        yield from cache.fill_metrics(serving.cache)
        yield from cache.disk_metrics(serving.cache)
        yield from cache.backend_metrics(serving.backend)
        yield from cache.origin_metrics(serving.cache.origins.pools)
        yield from stream_metrics(sources.streams)
        yield from cache.service_metrics(serving.cache.services, _services_files(sources))
        yield from cache.prewarm_metrics(sources.prewarm)
        yield from cdn_metrics(serving.cdns, sources.cdn_purges)
        yield from viewers.routing_metrics(serving.traffic, serving.routes, serving.traffic.viewers.share)
        yield from health_metrics(serving.health, node.view(), serving.cache.services)
        yield from census_metrics(serving.census, sources.streams_max)
        health = serving.health
        summary = viewers_json(health.cluster(), 0, health.streams, sources.streams.status(), node.view())
        yield from summary_metrics(summary, node.view(), sources.cluster)
        yield from way_in_metrics(sources.way_in, node.view())
        yield from reroute_metrics(sources.rerouter)
        yield from viewers.admission_metrics(serving.sessions, serving.editor)
        yield from viewers.quality_metrics(serving.quality, serving.health.survey.reports_read)
        yield from viewers.connection_metrics(sources.viewer_connections)
        yield from viewers.tls_metrics(sources.tls)
        yield from viewers.steering_metrics(serving.steering, serving.editor)
        if sources.name_server:
            yield from dns_metrics(sources.name_server, sources.zones.choice())
        if serving.signing:
            yield from viewers.signing_metrics(serving.signing)
        yield from viewers.revocation_metrics(serving.revocations, serving.traffic, serving.queries)
        yield from viewers.access_metrics(serving.places.refused, serving.log_lines)
        yield from operations.event_metrics(sources.events, sources.event_handlers)
        yield from operations.order_metrics(node, sources.store)
        yield from operations.report_metrics(sources.records)
        yield from operations.admin_metrics(sources.admin)
        yield from operations.monsoon_metrics(sources.monsoon)
        yield from operations.schedule_metrics(sources.schedule)
        if sources.kubernetes:
            yield from operations.kubernetes_metrics(sources.kubernetes)
        if sources.tracing:
            yield from sources.tracing.metrics()


def _services_files(sources: MetricSources) -> dict[str, FileWatcher]:
    """What reads the services file, and the files that it names."""
    return {
        "services": sources.serving.services.files,
        "origin_headers": sources.serving.services.header_files,
        "s3_keys": sources.serving.services.key_files,
        "cdn_keys": sources.serving.cdns.key_files,
    }


def _rejected_files(sources: MetricSources) -> Metric:
    """Which changed files are wrong now. A node that starts with such a file ends at once."""
    signing = sources.serving.signing
    rejected = {content: files.rejected for content, files in _services_files(sources).items()} | {
        "admin": sources.admin.authorizer.files.rejected,
        "dns_records": sources.name_server.files.rejected if sources.name_server else (),
        "gossip_keys": sources.keys.file_error,
        "networks": sources.serving.routes.locator.places.files.rejected,
        "signing_keys": signing.verifiers.rejected_files if signing else (),
        "tls": sources.tls.files.rejected,
    }
    return gauge(
        "edge_file_rejected",
        "1 while a changed file is rejected and its old content stays in use, by its content.",
        {content: int(bool(error)) for content, error in rejected.items()},
        "content",
    )


def exposition(collector: Collector) -> bytes:
    """The metrics in the Prometheus text format."""
    registry = CollectorRegistry(auto_describe=False)
    registry.register(collector)
    return generate_latest(registry)
