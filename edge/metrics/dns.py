"""Metrics of a node that is a name server."""

from collections.abc import Iterator

from prometheus_client.core import Metric

from edge.decide.routing.zone_choice import ZoneChoice
from edge.dns.supervisor import NameServer
from edge.dns.wire import Code
from edge.metrics.families import counter, gauge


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
