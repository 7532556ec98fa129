"""The answers with which the live page and `edge top` begin, as metrics. So dashboards need not compute them again.

Each node has them for the cluster as it sees it. A dashboard shows those of the node with the highest rank.
"""

from collections.abc import Iterator, Mapping
from typing import Any

from prometheus_client.core import Metric

from edge.decide.viewers.health import OK, WARNING
from edge.metrics.families import gauge
from edge.state.view import ClusterView

_UNKNOWN = "unknown"


def summary_metrics(viewers: Mapping[str, Any], view: ClusterView, cluster: str) -> Iterator[Metric]:
    """`viewers` is from `viewers_json`. An answer without a problem has one series, so that its panel has data."""
    well = _UNKNOWN if viewers["unknown"] else OK  # in a partition, only problems are certain

    def level(answer: Mapping[str, Any]) -> str:
        return well if answer["level"] == OK else str(answer["level"])

    def share(answer: Mapping[str, Any]) -> dict[tuple[str, ...], float]:
        return {(level(answer), answer["reasons"][0]["reason"] if answer["reasons"] else ""): answer["share"]}

    oldest_first = sorted(view.alive, key=lambda node: (node.member.incarnation, node.name))
    yield gauge(
        "edge_cluster_view_rank",
        "The live members that are not older than this node. It is highest at the oldest node of the largest side.",
        {cluster: len(oldest_first) - oldest_first.index(view.me) if view.me in oldest_first else 0},
        "cluster",
    )
    yield gauge(
        "edge_cluster_capacity_viewers",
        "Viewers who fit at the nodes that this one can reach.",
        sum(node.load.value.capacity for node in view.alive if node.load),
    )
    yield gauge(
        "edge_cluster_trouble_ratio",
        "Share of the cluster's viewers who are in trouble, with the most frequent reason.",
        share(viewers["trouble"]),
        *("level", "reason"),
    )
    yield gauge(
        "edge_cluster_viewers_troubled",
        "Their number by reason: late, stuck, failed, vanished or unreachable.",
        {"late": 0} | {reason["reason"]: reason["viewers"] for reason in viewers["trouble"]["reasons"]},
        "reason",
    )
    places = {
        (level(place), place["reason"], place["zone"], place["isp"]): place["share"]
        for place in viewers["places"]
    }
    yield gauge(
        "edge_cluster_place_trouble_ratio",
        "The same share at the places where the trouble is.",
        places or {(well, "", "", ""): 0},
        *("level", "reason", "zone", "isp"),
    )
    yield gauge(
        "edge_cluster_refused_ratio",
        "Share of refused viewers among all who want to watch, with the most frequent reason.",
        share(viewers["refused"]),
        *("level", "reason"),
    )
    side = viewers["unknown"]
    silent = viewers["silent"]
    yield gauge(
        "edge_cluster_viewers_unknown",
        "Viewers of whom nobody can tell how they are: missing beyond a `partition`, or `silent` all at once.",
        {"partition": side["missing"] if side else 0, "silent": silent["viewers"] if silent else 0},
        "reason",
    )
    streams = viewers["streams"]
    problems = {(level(streams), "stuck"): len(streams["stuck"]), (WARNING, "moved"): len(streams["moved"])}
    yield gauge(
        "edge_cluster_live_streams",
        "Live streams that are stuck or have moved to another origin; if there are none, those that advance.",
        {key: count for key, count in problems.items() if count}
        or {(well, "advancing"): len(streams["advancing"])},
        *("level", "state"),
    )
