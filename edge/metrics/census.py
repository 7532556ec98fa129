"""Metrics of the viewers of each stream. They are the only ones with paths as labels."""

from collections.abc import Iterator, Mapping

from prometheus_client.core import Metric

from edge.metrics.families import gauge
from edge.node.viewers.census import CensusTaker
from edge.state.overload.traffic import CLIENTS_MIN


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
