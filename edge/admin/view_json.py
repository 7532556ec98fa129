"""The cluster's state as JSON, for the admin port, the live page and the command line."""

from collections.abc import Iterable
from typing import Annotated, Any

from msgspec import Meta, Struct
from msgspec.structs import asdict

from edge.cache.backend import Figures
from edge.cache.counters import CacheCounters
from edge.decide.overload.summary import summarize_bandwidth
from edge.decide.viewers.census import Census
from edge.model import PROTOCOL_TAG, RegionSum
from edge.state.view import ClusterView, NodeView, Partition
from edge.wire.signatures import fingerprint

HOT_MAX = 10
_HITS = ("HIT", "STALE", "UPDATING", "REVALIDATED")  # cache statuses of nginx that count as hits


class SeenEvent(Struct, frozen=True):
    """Something that this node observed."""

    id: Annotated[int, Meta(ge=1)]
    time: float  # Unix time, seconds
    kind: str
    node: str
    text: str


def view_json(
    view: ClusterView, cluster: str, uptime_s: float, now: float, events: Iterable[SeenEvent]
) -> dict[str, Any]:
    """The body of `GET /v1/view`. `now` is monotonic, in seconds."""
    alive = view.alive
    loads = [node.load.value for node in alive if node.load]
    return {
        "self": view.self_name,
        "cluster": cluster,
        "version": view.version,
        "uptime_s": round(uptime_s, 1),
        "totals": {
            "members": len(view.nodes),
            "alive": len(alive),
            "streams": sum(load.streams for load in loads),
            "mbps": round(sum(load.kbps for load in loads) / 1000, 1),
            "rps": sum(load.rps for load in loads),
        },
        "bandwidth": summarize_bandwidth(view)._asdict(),
        "partition": partition_json(view.partition, now),
        "regions": {region: _region_json(sums) for region, sums in sorted(view.regions.items())},
        "members": [node_json(node, now) for node in view.nodes],
        "hot": [
            {"path": path, "rate": round(rate, 1), "nodes": nodes} for path, rate, nodes in view.hot(HOT_MAX)
        ],
        "events": [asdict(event) for event in events],
    }


def streams_json(census: Census) -> list[dict[str, Any]]:
    """The viewers of each stream."""
    return [
        {
            "stream": stream,
            "viewers": viewers,
            "zones": {
                zone: round(part) for zone, part in sorted(census.streams[stream].items()) if round(part)
            },
        }
        for stream, viewers in census.by_stream.items()
    ]


def served_json(counters: CacheCounters, figures: Figures) -> dict[str, int]:
    """Requests and cache hits since the process started, of nginx if it serves the hits."""
    if (by_status := figures.reasons.get("nginx_served")) is not None:
        hits = sum(by_status.get(status, 0) for status in _HITS)
        return {"requests": sum(by_status.values()), "hits": hits}
    return {"requests": counters.requests, "hits": counters.hits + counters.stale_served}


def partition_json(partition: Partition | None, now: float) -> dict[str, Any] | None:
    """The current network partition, as this node sees it."""
    if partition is None:
        return None
    return {
        "id": partition.ident,
        "age_s": round(now - partition.since, 1),
        "settled": partition.settled,
        "majority": partition.majority,
        "island": partition.island,
        "lost": partition.lost,
        "lost_zones": dict(partition.lost_zones),
    }


def _region_json(sums: RegionSum) -> dict[str, Any]:
    """The sums of a region of a large cluster."""
    return {
        "nodes": sums.nodes,
        "streams": sums.streams,
        "mbps": round(sums.kbps / 1000, 1),
        "capacity": sums.capacity,
        "lost": sums.lost,
    }


def node_json(node: NodeView, now: float) -> dict[str, Any]:
    """One member."""
    member = node.member
    top = node.top.value if node.top else ()
    link = node.link
    return {
        "name": member.name,
        "status": member.status.name.lower(),
        "incarnation": member.incarnation,
        "region": member.region,
        "zone": member.zone,
        "isp": member.isp,
        "gossip": str(member.address),
        "admin": member.admin,
        "public": member.public,
        "tags": {name: value for name, value in member.tags.items() if name != PROTOCOL_TAG},
        "reputation": node.reputation,
        "quarantined": node.quarantined,
        "key": fingerprint(member.key) if member.key else "",
        "load": _load_json(node, now),
        "top": [{"path": segment.path, "rate": segment.rate} for segment in top],
        "link": {"rtt_ms": round(link.rtt_s * 1000, 2), "loss": round(link.loss, 3)} if link else None,
    }


def _load_json(node: NodeView, now: float) -> dict[str, Any] | None:
    if node.load is None:
        return None
    load = node.load.value
    return {
        "version": node.load.version,
        "streams": load.streams,
        "mbps": load.kbps / 1000,
        "rps": load.rps,
        "capacity": load.capacity,
        "ratio": round(load.ratio, 3),
        "bandwidth_mbps": load.bandwidth_kbps / 1000 or None,
        "bandwidth_is": load.bandwidth_is,
        "health": load.health,
        "loop_lag_ms": load.lag_ms,
        "level": load.level,
        "age_s": round(now - node.load.at, 3),
    }
