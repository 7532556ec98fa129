"""Metrics of viewers: their health, and their number for each stream.

Each node has its own viewers, so that sums are right also in a partition. Only the metrics of streams have paths as
labels.
"""

from collections import Counter
from collections.abc import Iterator, Mapping
from contextlib import suppress

from prometheus_client.core import Metric

from edge.decide.routing.reroutes import Phase
from edge.http.keys import BadTargetError
from edge.http.response import FULL
from edge.http.services import ServiceIndex
from edge.metrics.families import counter, gauge
from edge.node.routing.reroutes import Rerouter
from edge.node.viewers.census import CensusTaker
from edge.node.viewers.health import HealthMonitor
from edge.state.overload.traffic import CLIENTS_MIN
from edge.state.view import ClusterView


def health_metrics(health: HealthMonitor, view: ClusterView, services: ServiceIndex) -> Iterator[Metric]:
    """The health of this node's own viewers."""
    places = health.own.places
    capped = Counter[tuple[str, str, str]]()
    for cap in health.own.capped:
        capped[cap.zone, cap.isp, cap.reason] += cap.viewers
    streams = Counter[tuple[str, str]]()
    for name, advances in health.streams.items():
        with suppress(BadTargetError):
            service = services.key_of(name).service.name or "-"
            streams.update({(service, "advancing"): advances, (service, "stuck"): not advances})
    yield gauge(
        "edge_viewers",
        "Viewers of this node by their place, including those who have vanished.",
        {(place.zone, place.isp): place.viewers for place in places},
        *("zone", "isp"),
    )
    yield gauge(
        "edge_viewers_troubled",
        "Those of them who are in trouble: late, stuck, failed or vanished.",
        {
            (place.zone, place.isp, reason): count
            for place in places
            for reason, count in place.troubled.items()
        },
        *("zone", "isp", "reason"),
    )
    yield gauge(
        "edge_viewers_capped",
        "Viewers of this node under a bitrate cap, by its reason: quality, bandwidth, override, shared or link.",
        capped,
        *("zone", "isp", "reason"),
    )
    yield gauge(
        "edge_viewers_silent",
        "Viewers who have stopped sending requests at once. They have left, or are cut off from this node.",
        {places[0].zone: places[0].silent},
        "zone",
    )
    yield gauge(
        "edge_viewers_unreachable",
        "Viewers of a member that does not answer, who have not appeared at other nodes.",
        {
            (node.name, node.member.zone): lost
            for node in view.nodes
            if (lost := health.unreachable.get(node.name))
        },
        *("member", "zone"),
    )
    yield gauge(
        "edge_viewers_refused",
        "Viewers refused in the last 30 s, and not served since. One that several nodes refuse is divided among them.",
        {FULL: 0, **health.refused},
        "reason",
    )
    yield counter(
        "edge_viewers_refused_overflowed",
        "Refusals that edge_viewers_refused leaves out, because there were too many in all or at one address.",
        health.survey.overflowed,
    )
    yield gauge(
        "edge_live_streams",
        "Live streams that this node serves, by whether they are advancing or stuck.",
        {key: int(count) for key, count in streams.items()} or {("-", "advancing"): 0, ("-", "stuck"): 0},
        *("service_name", "state"),
    )


def reroute_metrics(rerouter: Rerouter) -> Iterator[Metric]:
    """Who avoids a bad path."""
    yield gauge(
        "edge_rerouted_ratio",
        "Share of a place's viewers who are sent to another zone or CDN because of a bad path; equal on all nodes.",
        {
            (*reroute.place, target.source): len(target.groups) / reroute.groups
            for reroute in rerouter.running()
            for target in reroute.used
        },
        *("zone", "isp", "to"),
    )
    yield counter(
        "edge_reroute_steps",
        "Steps of reroutes that this node has decided: trying, moved, staying, returning or ended.",
        {phase.value: rerouter.steps[phase] for phase in Phase},
        "phase",
    )
    yield counter(
        "edge_reroute_steps_dropped",
        "Steps that were not taken, because the event log was full or names were too long.",
        rerouter.not_announced,
    )


def census_metrics(census: CensusTaker, streams_max: int) -> Iterator[Metric]:
    """The largest `streams_max` streams of the cluster are named. A path that few viewers use may be their secret."""
    by_stream = census.cluster.by_stream
    named = [stream for stream, viewers in by_stream.items() if stream and viewers >= CLIENTS_MIN][
        :streams_max
    ]

    def labelled(viewers: Mapping[str, float]) -> dict[str, float]:
        other = sum(count for stream, count in viewers.items() if stream not in named)
        return {stream: round(viewers.get(stream, 0), 3) for stream in named} | {"other": round(other, 3)}

    yield gauge(
        "edge_cluster_viewers",
        "Distinct viewers of the whole cluster; equal on all nodes, so take the maximum.",
        census.watching,
    )
    yield gauge(
        "edge_cluster_stream_viewers",
        "The same for each of the largest streams, and for all `other` ones.",
        labelled(by_stream),
        "stream",
    )
    yield gauge(
        "edge_stream_viewers",
        "This node's part of edge_cluster_stream_viewers, for sums by zone.",
        labelled(census.own.watching),
        "stream",
    )
