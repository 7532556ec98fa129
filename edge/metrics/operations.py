"""Metrics of durable events, the admin port, monsoon mode, the schedule and Kubernetes."""

from collections.abc import Iterator

from prometheus_client.core import Metric

from edge.admin.port import AdminPort
from edge.decide.orders.table import SCHEDULED_EVENTS
from edge.gossip import GossipNode
from edge.kubernetes import orders
from edge.kubernetes.platform import Kubernetes
from edge.kubernetes.watch import REASONS
from edge.metrics.families import counter, gauge, totals_of
from edge.node.orders.event_handlers import EventHandlers
from edge.node.orders.events import DurableEvents
from edge.node.orders.schedule import Schedule
from edge.node.orders.store import OrderStore
from edge.node.overload.monsoon import MonsoonRunner
from edge.report.store import RecordStore


def event_metrics(events: DurableEvents, handlers: EventHandlers) -> Iterator[Metric]:
    """Durable events, and the handlers of custom events."""
    yield counter(
        "edge_events_acted",
        "Durable events and purges applied, by the node that accepted them.",
        events.origins,
        "accepted_by",
    )
    yield counter(
        "edge_events_handled",
        "Custom events that handlers were run for, and those dropped because too many were waiting.",
        handlers.results,
        "outcome",
    )


def order_metrics(node: GossipNode, store: OrderStore) -> Iterator[Metric]:
    """The purge streams, and the state file."""
    purges = node.purges
    pending = purges.streams.serial - purges.confirmed
    yield gauge("edge_purges_pending", "Purges that are received, but not yet applied and stored.", pending)
    yield counter(
        "edge_purge_gaps", "Times that all objects were revalidated because of missed purges.", purges.gaps
    )
    yield counter("edge_state_errors", "Failures to read or write the state file.", store.errors)
    if store.is_configured:
        yield gauge("edge_state_stored", "1 if orders are written to the state file.", int(not store.problem))


def report_metrics(records: RecordStore) -> Iterator[Metric]:
    """The records for `edge report`."""
    yield counter(
        "edge_report_errors", "Failures to read or write the file with figures for reports.", records.errors
    )
    yield counter(
        "edge_report_dropped", "What was not kept for reports because of a bound.", records.dropped, "kind"
    )


def admin_metrics(port: AdminPort) -> Iterator[Metric]:
    """The admin port."""
    auth = port.authorizer
    connections = port.connections
    yield counter(
        "edge_admin_requests", "Responses of the admin port, by status class.", auth.counters.answers, "code"
    )
    yield counter(
        "edge_admin_refused",
        "Requests and connections refused by the admin port.",
        auth.counters.refused,
        "reason",
    )
    yield counter("edge_admin_orders", "Requests written to the audit log.", auth.audit_log.count)
    yield gauge("edge_admin_connections", "Open connections to the admin port.", len(connections))
    yield counter(
        "edge_admin_connections_accepted", "Connections accepted by the admin port.", connections.accepted
    )
    yield counter(
        "edge_admin_reloads", "Times changed token or certificate files were loaded.", auth.files.reloads
    )
    yield counter(
        "edge_admin_reload_failures",
        "Changed token or certificate files that were rejected.",
        auth.files.failures,
    )
    if auth.tls.expires_s is not None:
        yield gauge(
            "edge_admin_certificate_expiry_timestamp_seconds",
            "Unix time at which the certificate of the admin port expires.",
            auth.tls.expires_s,
        )


def monsoon_metrics(monsoon: MonsoonRunner) -> Iterator[Metric]:
    """Degradation of service."""
    modes = {mode.value: int(mode is monsoon.mode) for mode in monsoon.transitions}
    transitions = {mode.value: count for mode, count in monsoon.transitions.items()}
    yield gauge("edge_monsoon_level", "Degradation level, 0 (normal) to 4.", monsoon.level)
    yield gauge("edge_monsoon_mode", "1 for the current mode.", modes, "mode")
    yield counter(
        "edge_monsoon_transitions", "Changes of mode or level, by the new mode.", transitions, "mode"
    )
    overload = monsoon.overload
    yield gauge(
        "edge_monsoon_shortage",
        "1 for each thing that is short; `edge monsoon status` says what is done about it.",
        {(shortage.cause.value, shortage.service): 1 for shortage in monsoon.shortages},
        "kind",
        "service_name",
    )
    yield gauge(
        "edge_monsoon_cap_kbps",
        "Bitrate cap of the node, for lack of bandwidth or by an override, kbit/s. 0: none.",
        overload.policy.cap_kbps or 0,
    )
    yield gauge(
        "edge_monsoon_withdrawn_renditions",
        "Live renditions that do not fit through the link to the origin.",
        len(overload.caps.withdrawn),
    )
    yield counter(
        "edge_monsoon_detours",
        "Live segments that came too slowly from the origin, and were completed by way of another zone.",
        monsoon.links.detours,
    )
    yield counter(
        "edge_monsoon_refused",
        "Requests refused because of degradation.",
        overload.shed,
        "reason",
    )


def schedule_metrics(schedule: Schedule) -> Iterator[Metric]:
    """Planned events. An autoscaler needs only the first two metrics."""
    needed, zones = schedule.demand()
    capacity = schedule.capacity()
    wall_ms = schedule.wall_ms()
    yield gauge(
        "edge_schedule_needed_streams",
        "Viewers expected at events that are running or start within schedule.capacity_lead_s.",
        needed,
    )
    yield gauge(
        "edge_schedule_capacity_streams", "Viewers that the live nodes can serve safely.", capacity.safe
    )
    yield gauge(
        "edge_schedule_zone_needed_streams",
        "Viewers expected in a zone.",
        {zone: zone_capacity.needed for zone, zone_capacity in zones.items()},
        "zone",
    )
    yield gauge(
        "edge_schedule_zone_capacity_streams",
        "Viewers that the live nodes of a zone can serve safely.",
        {zone: zone_capacity.safe for zone, zone_capacity in capacity.zones.items()},
        "zone",
    )
    yield gauge(
        "edge_schedule_seconds_until",
        "Seconds until an event starts. Negative: it has started.",
        {event.name: event.seconds_until(wall_ms) for event in schedule.events},
        "event",
    )
    yield gauge(
        "edge_schedule_event_needed_streams",
        "Viewers expected at an event.",
        {event.name: schedule.needed_viewers(event) for event in schedule.events},
        "event",
    )
    yield counter(
        "edge_schedule_dropped",
        "Events ignored because the schedule was full.",
        schedule.dropped[SCHEDULED_EVENTS],
    )


def kubernetes_metrics(kubernetes: Kubernetes) -> Iterator[Metric]:
    """Discovery by EndpointSlices, and Events on the pod."""
    watch = kubernetes.watch
    endpoints = kubernetes.pods
    errors = {reason: watch.errors[reason] for reason in REASONS}
    yield gauge("edge_kubernetes_endpoints", "Pods in the EndpointSlices.", len(endpoints.addresses))
    total = totals_of(watch, "edge_kubernetes_")
    yield total("lists", "List requests for EndpointSlices.")
    yield total("watches", "Watches of EndpointSlices started, including renewals.")
    yield counter("edge_kubernetes_errors", "Failed list and watch requests.", errors, "reason")
    yield counter(
        "edge_kubernetes_order_errors",
        "Failures to read or write the ConfigMap with orders.",
        {reason: kubernetes.order_errors[reason] for reason in orders.REASONS},
        "reason",
    )
    yield counter("edge_kubernetes_ignored", "EndpointSlices and pods over the limit.", endpoints.ignored)
    yield counter(
        "edge_kubernetes_settled",
        "Suspected members declared gone because their pod was deleted.",
        kubernetes.confirmed_suspicions,
    )
    total = totals_of(kubernetes.event_writer, "edge_kubernetes_events_")
    yield total("written", "Events written to the pod.")
    yield total("dropped", "Events not written to the pod because they were too many or too old.")
