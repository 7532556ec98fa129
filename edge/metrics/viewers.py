"""Metrics of the public port: requests, routing, steering, admission, playback quality, signed URLs and TLS."""

from collections.abc import Iterator, Mapping
from itertools import islice
from typing import TYPE_CHECKING

from prometheus_client.core import Metric

from edge.metrics.families import counter, gauge, histogram
from edge.net.tls import PublicTls
from edge.node.member_queries import MemberQueries
from edge.public.admission import Sessions
from edge.public.editor import CAPPED, Editor
from edge.public.port.connections import ViewerConnections
from edge.public.routing.redirects import Routes
from edge.public.routing.steering import FORMATS, SteeringApi
from edge.public.viewers.quality import QualityMonitor
from edge.state.orders.revocations import Revocations
from edge.state.overload.traffic import Traffic

if TYPE_CHECKING:  # importing it takes 60 ms, and only nodes with signed URLs need it
    from edge.public.signing.guard import TokenGuard

PLACES_MAX = 64  # limits the number of series


def routing_metrics(traffic: Traffic, routes: Routes, viewer_share: float) -> Iterator[Metric]:
    """Requests served, and where viewers are sent."""
    networks = routes.locator.places
    yield counter("edge_requests", "Media requests answered.", traffic.requests_total)
    yield counter("edge_sent_bytes", "Media bytes sent.", traffic.bytes_total)
    yield counter(
        "edge_redirects", "Viewers redirected or assigned to a node, by that node.", routes.redirects, "to"
    )
    yield gauge(
        "edge_viewer_share",
        "For how much each viewer counts at this node: 1/3 if a proxy spreads its requests over three nodes.",
        viewer_share,
    )
    yield counter("edge_unroutable", "Viewers for whom no node had capacity.", routes.unroutable)
    yield counter(
        "edge_routing_views", "Routing tables built from the cluster's state.", routes.router.tables_built
    )
    yield histogram("edge_routing_answer_seconds", "Time to answer a routing request.", routes.answer_seconds)
    yield gauge("edge_places", "Networks in the geolocation table.", len(networks.table))
    yield counter(
        "edge_places_reloads", "Times a changed geolocation table was loaded.", networks.files.reloads
    )
    yield counter(
        "edge_places_failures", "Changed geolocation tables that were rejected.", networks.files.failures
    )
    yield counter(
        "edge_geoip_errors",
        "Lookups that failed because a MaxMind DB file is damaged.",
        routes.locator.databases.lookup_errors,
    )


def connection_metrics(viewers: ViewerConnections) -> Iterator[Metric]:
    """Connections to the public port of this process."""
    yield gauge("edge_public_connections", "Open connections to the public port.", len(viewers.connections))
    yield counter(
        "edge_public_connections_closed",
        "Connections to the public port that were closed because of a limit.",
        viewers.closed,
        "reason",
    )


def steering_metrics(steering: SteeringApi, editor: Editor) -> Iterator[Metric]:
    """Content steering."""
    shards = steering.shards
    yield counter(
        "edge_steering_manifests",
        "Steering manifests served, without those from nginx's cache.",
        steering.manifests,
        "format",
    )
    yield counter(
        "edge_steering_playlists",
        "Multivariant playlists and MPDs to which content steering was added.",
        {name: editor.counts[name] for name in FORMATS},
        "format",
    )
    yield counter("edge_steering_refused", "Refused steering requests.", steering.refused, "reason")
    yield counter("edge_steering_changes", "Changes of a shard's pathway order.", shards.changes)
    yield counter(
        "edge_steering_forgotten", "Pathway orders discarded to make space for others.", shards.forgotten
    )
    yield gauge("edge_steering_shards", "Viewer shards with a pathway order.", len(shards))


def admission_metrics(sessions: Sessions, editor: Editor) -> Iterator[Metric]:
    """New sessions, and the viewers that this node can serve."""
    capacity = sessions.overload.judge.capacity
    yield counter(
        "edge_admission_refused",
        "Refused requests: no capacity for a new session (full), or a withdrawn rendition (capped).",
        sessions.refusals(),
        "reason",
    )
    yield counter("edge_admission_sent_on", "New sessions redirected to another node.", sessions.redirected)
    yield counter(
        "edge_multivariant_filtered",
        "Multivariant playlists served without the bitrates above the cap.",
        editor.counts[CAPPED],
    )
    yield gauge(
        "edge_safe_load_viewers",
        "Viewers that this node can serve now, by the limiting resource.",
        {capacity.limit.value: capacity.viewers},
        "binding",
    )
    load = sessions.overload.judge.load
    yield gauge(
        "edge_bandwidth_limit_bits_per_second",
        "Bandwidth of this node: set, learned, or the speed of its interface. Absent while it is unknown.",
        {load.bandwidth_is: 1000 * load.bandwidth_kbps} if load.bandwidth_kbps else {},
        "source",
    )


def quality_metrics(quality: QualityMonitor, reports_read: int) -> Iterator[Metric]:
    """Playback quality that players report with CMCD, by zone and ISP."""
    caps = quality.agreement
    labels = ("zone", "isp")
    reports = dict(islice(caps.stats.items(), PLACES_MAX))
    limits = {
        place: cap.kbps for place, cap in islice(caps.agreed.items(), PLACES_MAX) if cap.kbps is not None
    }
    yield counter("edge_quality_samples", "Player reports processed.", reports_read)
    yield counter("edge_quality_cap_changes", "Changes of a bitrate cap.", quality.changes)
    yield gauge(
        "edge_quality_sessions",
        "Players that reported, on all nodes.",
        {place: report.sessions for place, report in reports.items()},
        *labels,
    )
    yield gauge(
        "edge_quality_kbps",
        "Mean encoded bitrate, kbit/s.",
        {place: report.kbps for place, report in reports.items()},
        *labels,
    )
    yield gauge(
        "edge_quality_reach_kbps",
        "Throughput that three quarters of the requests reach, kbit/s.",
        {place: report.reach_kbps for place, report in reports.items()},
        *labels,
    )
    yield gauge(
        "edge_quality_stall_ratio",
        "Share of requests from players whose buffer was empty, 0 to 1.",
        {place: report.stalls for place, report in reports.items()},
        *labels,
    )
    yield gauge("edge_quality_cap_kbps", "Bitrate cap, kbit/s. Absent without a cap.", limits, *labels)


def signing_metrics(guard: TokenGuard) -> Iterator[Metric]:
    """Signed URLs."""
    yield counter("edge_signing_refused", "Requests without a valid token.", guard.refused, "reason")
    yield counter("edge_signing_verified", "Token signatures verified.", guard.verifiers.verified)
    yield gauge("edge_signing_keys", "Keys that can verify tokens.", guard.verifiers.keys)
    yield counter(
        "edge_signing_reloads", "Times a changed keys file was loaded.", guard.verifiers.files.reloads
    )
    yield counter(
        "edge_signing_reload_failures",
        "Changed keys files that were rejected.",
        guard.verifiers.files.failures,
    )


def revocation_metrics(table: Revocations, traffic: Traffic, queries: MemberQueries) -> Iterator[Metric]:
    """Revocations, and the search for shared tokens."""
    yield gauge("edge_revocations", "Tokens and subscribers that are revoked.", table.revoked)
    yield counter("edge_revocations_dropped", "Revocations of other nodes that did not fit.", table.dropped)
    yield counter(
        "edge_tokens_overflowed",
        "Requests that a search for shared tokens misses, because too many tokens were in use.",
        traffic.tokens.overflowed,
    )
    yield counter(
        "edge_member_query_failures",
        "Requests for revocations, the use of tokens, samples of viewers or records that another node did not answer.",
        queries.failures,
    )


def access_metrics(refused: Mapping[str, int], log_lines: Mapping[str, int]) -> Iterator[Metric]:
    """Restrictions to countries and networks, and the access log."""
    yield counter(
        "edge_restriction_refused",
        "Requests from a network or country that the service excludes, or from an unknown country.",
        refused,
        "reason",
    )
    yield counter(
        "edge_access_log_lines",
        "Lines for the access log: written, or dropped because its disk or reader was slow, or after an error.",
        log_lines,
        "outcome",
    )


def tls_metrics(tls: PublicTls) -> Iterator[Metric]:
    """The certificate of the public port."""
    if tls.expires_s is not None:
        yield gauge(
            "edge_tls_certificate_expiry_timestamp_seconds",
            "Unix time at which the certificate of the public port expires.",
            tls.expires_s,
        )
    yield counter("edge_tls_reloads", "Times changed TLS files were loaded.", tls.files.reloads)
    yield counter("edge_tls_reload_failures", "Changed TLS files that were rejected.", tls.files.failures)
