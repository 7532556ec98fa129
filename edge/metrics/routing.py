"""Metrics of zone addresses, of other CDNs, and of a node that is a name server."""

import time
from collections.abc import Iterator

from prometheus_client.core import Metric

from edge.decide.routing.way_in import dead_addresses
from edge.decide.routing.zone_choice import ZoneChoice
from edge.dns.supervisor import NameServer
from edge.dns.wire import Code
from edge.metrics.families import counter, gauge
from edge.node.cdns import Cdns
from edge.node.orders.cdn_purges import CdnPurges
from edge.node.routing.way_in import WayInMonitor
from edge.state.view import ClusterView


def way_in_metrics(monitor: WayInMonitor, view: ClusterView) -> Iterator[Metric]:
    """The zone addresses of the cluster, and the certificate at that of this node."""
    dead = {node.member.zone: 0 for node in view.alive if node.member.zone_url}
    dead |= {zone: len(way_in.dead) for zone, way_in in dead_addresses(view).values()}
    yield gauge(
        "edge_zone_addresses_dead", "IP addresses of a zone at which no viewer gets in.", dead, "zone"
    )
    yield gauge(
        "edge_zone_certificate_expiry_timestamp_seconds",
        "Unix time at which the certificate expires that viewers get at this node's zone address.",
        {ip: probe.validity[1] for ip, probe in monitor.probes.items() if probe.validity},
        "ip",
    )


def cdn_metrics(cdns: Cdns, purges: CdnPurges) -> Iterator[Metric]:
    """Viewers who were sent to other CDNs, their health, and purges there."""
    states = {state.cdn.name: state for state in cdns.selector.states}
    now = time.monotonic()
    yield gauge(
        "edge_cdn_up",
        "Whether another CDN is healthy, 1 or 0.",
        {name: float(state.healthy) for name, state in states.items()},
        "cdn",
    )
    medians = {name: state.reports.median_kbps(now) for name, state in states.items()}
    yield gauge(
        "edge_cdn_player_kbps",
        "Median throughput that players report for another CDN. Absent while fewer than 10 have done so.",
        {name: kbps for name, kbps in medians.items() if kbps is not None},
        "cdn",
    )
    yield gauge(
        "edge_cdn_viewers",
        "Viewers of this node who count towards the bound of another CDN. 0 without a bound.",
        {name: state.viewers(now) for name, state in states.items()},
        "cdn",
    )
    yield counter(
        "edge_cdn_redirects",
        "New sessions that this node sent to another CDN, by reason.",
        {(name, need.value): count for name, state in states.items() for need, count in state.sent.items()},
        *("cdn", "reason"),
    )
    yield counter(
        "edge_cdn_full",
        "New sessions that did not get another CDN, because this node's part of its bound was used up.",
        {name: state.missed["full"] for name, state in states.items()},
        "cdn",
    )
    yield counter(
        "edge_cdn_denied",
        "New sessions that did not get another CDN, because their token does not allow what they would get there.",
        {name: state.missed["denied"] for name, state in states.items()},
        "cdn",
    )
    yield counter(
        "edge_cdn_checks",
        "Health checks of another CDN, by outcome.",
        {
            (name, outcome): count
            for name, state in states.items()
            for outcome, count in (
                ("passed", state.checks - state.checks_failed),
                ("failed", state.checks_failed),
            )
        },
        *("cdn", "outcome"),
    )
    yield counter(
        "edge_cdn_purges", "Purges passed on to another CDN, by outcome.", purges.results, "cdn", "outcome"
    )
    waiting = purges.waiting()
    yield gauge(
        "edge_cdn_purges_pending",
        "Purges of the whole cluster that another CDN has not confirmed yet.",
        {name: count for name, (count, _) in waiting.items()},
        "cdn",
    )
    yield gauge(
        "edge_cdn_purge_oldest_seconds",
        "Seconds for which the oldest of these has waited.",
        {name: round(waited_s, 3) for name, (_, waited_s) in waiting.items()},
        "cdn",
    )


def dns_metrics(server: NameServer, choice: ZoneChoice) -> Iterator[Metric]:
    """What it has answered, and how much each zone takes."""
    counts = server.counts
    yield gauge(
        "edge_dns_answering", "1 while the DNS process runs and knows a zone.", int(server.is_answering)
    )
    yield counter("edge_dns_restarts", "Restarts of the DNS process after it ended or hung.", server.restarts)
    yield counter(
        "edge_dns_responses",
        "Responses to DNS queries.",
        {code.name: counts.responses[code] for code in Code},
        "code",
    )
    yield counter(
        "edge_dns_answers",
        "DNS answers for the entry or for the name of a lost zone, by the zone that was chosen.",
        {name or "-": counts.answers[name] for name in choice.zones},
        "to_zone",
    )
    yield gauge(
        "edge_dns_intake_ratio",
        "Share of a zone's own viewers that DNS sends to it; it falls as the zone fills.",
        {name or "-": zone.intake for name, zone in choice.zones.items()},
        "to_zone",
    )
    yield counter(
        "edge_dns_truncated",
        "DNS responses that tell the resolver to use TCP.",
        {"rate": 0, "size": 0} | counts.truncated,
        "reason",
    )
    yield counter(
        "edge_dns_dropped",
        "DNS messages without a response, and TCP connections that were closed to make room.",
        {"no_query": 0, "not_sent": 0, "connections": 0} | counts.dropped,
        "reason",
    )
