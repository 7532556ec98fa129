"""Metrics of live streams that are stuck or moved. Paths are no labels, since metrics can be read without a token."""

import time
from collections import Counter
from collections.abc import Iterator

from prometheus_client.core import Metric

from edge.decide.origins.moves import Reason
from edge.metrics.families import counter, gauge
from edge.node.origins.streams import StreamMonitor

_MOVES = (*(reason.value for reason in Reason), "returned")


def stream_metrics(streams: StreamMonitor) -> Iterator[Metric]:
    """The streams that `edge origins` lists, and the moves that this node has decided."""
    now_s = time.time()
    stuck_s: dict[tuple[str, str, str], float] = {}
    moved = Counter[tuple[str, str]]()
    for stream in streams.status():
        service = stream["service"] or "-"
        if stream["stuck"]:
            key = (service, stream["origin"] or "-", stream["reason"])
            stuck_s[key] = max(stuck_s.get(key, 0.0), now_s - stream["since"])
        if stream["moved_to"]:
            moved[service, stream["moved_to"]] += 1
    yield gauge(
        "edge_stream_stuck_seconds",
        "Longest time for which a live stream has advanced at no origin, by the origin at which it is stuck.",
        stuck_s,
        "service_name",
        "origin",
        "reason",
    )
    yield gauge(
        "edge_stream_moved",
        "Live streams that have been moved, by the origin that they come from now.",
        moved,
        "service_name",
        "origin",
    )
    yield counter(
        "edge_stream_moves",
        "Moves of a live stream to another origin that this node has decided; `returned` are those back.",
        dict.fromkeys(_MOVES, 0) | streams.moves,
        "reason",
    )
    yield counter(
        "edge_stream_moves_not_announced",
        "Moves and restarts of a live stream that could not be sent to the other nodes.",
        streams.not_announced,
    )
