"""The data that `edge top` shows, taken from the responses of one node. Field names appear in its JSON output."""

from collections import Counter, deque
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

EVENTS_MAX = 12
_STATUSES = ("alive", "suspect", "unreachable", "left")
_NO_LOAD = {"streams": None, "mbps": None, "level": None, "ratio": None, "age_s": None}


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeRow:
    """One node; None means unknown."""

    name: str
    zone: str
    status: str
    ratio: float | None  # viewers divided by capacity
    streams: int | None
    mbps: float | None
    level: int | None  # degradation level, 0 to 4
    age_s: float | None  # age of its last load report
    rtt_ms: float | None
    loss: float  # share of probes without an answer, 0 to 1
    hot: str  # path of its most requested segment; empty if none
    asked: bool  # the node that answered
    cut: bool  # on the other side of a partition
    trust: int  # its reputation at the answering node, 0 to 100
    shunned: bool  # quarantined: it gets no viewers


@dataclass(frozen=True, slots=True, kw_only=True)
class ClusterSummary:
    """The cluster."""

    cluster: str
    node: str  # the node that answered
    uptime_s: float  # of that node
    statuses: dict[str, int]  # nodes by status
    streams: int
    capacity: int  # of the nodes that are alive
    mbps: float
    bandwidth: str  # the limits of the nodes, in words; empty if a node that is not yet updated answers
    rps: int
    hit_ratio: float | None  # of the answering node, recently; None before its first request
    mode: str
    level: int  # degradation level of the answering node
    reason: str
    shortages: tuple[dict[str, str], ...]  # of the answering node, as in /v1/monsoon
    cut: dict[str, Any] | None  # the partition as in /v1/view

    @property
    def ratio(self) -> float:
        """Viewers divided by capacity."""
        return self.streams / self.capacity if self.capacity else 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class ServiceRow:
    """One service at the answering node, recently."""

    name: str
    rps: float  # requests per second
    mbps: float
    hit_ratio: float | None  # None without requests


@dataclass(frozen=True, slots=True, kw_only=True)
class TopSnapshot:
    """The cluster at one moment."""

    head: ClusterSummary
    rows: tuple[NodeRow, ...]
    hot: tuple[dict[str, Any], ...]  # most requested segments of the cluster
    events: tuple[dict[str, Any], ...]  # newest last
    viewers: dict[str, Any]  # as in /v1/view
    services: tuple[ServiceRow, ...] = ()  # most requests first


def build_snapshot(view: dict[str, Any], monsoon: dict[str, Any], hit_ratio: float | None) -> TopSnapshot:
    """Build a snapshot from a node's responses to /v1/view and /v1/monsoon."""
    cut = view["partition"]
    totals = view["totals"]
    lost = frozenset(cut["lost"]) if cut else frozenset()
    rows = tuple(
        _row(member, asked=member["name"] == view["self"], cut=member["name"] in lost)
        for member in view["members"]
    )
    counts = Counter(member.status for member in rows)
    alive = [member["load"] for member in view["members"] if member["status"] == "alive" and member["load"]]
    head = ClusterSummary(
        cluster=view["cluster"],
        node=view["self"],
        uptime_s=view["uptime_s"],
        statuses={status: counts[status] for status in _STATUSES if counts[status]},
        streams=totals["streams"],
        capacity=sum(load["capacity"] for load in alive),
        mbps=totals["mbps"],
        bandwidth=view.get("bandwidth", {}).get("text", ""),
        rps=totals["rps"],
        hit_ratio=hit_ratio,
        mode=monsoon["mode"],
        level=monsoon["level"],
        reason=monsoon.get("conditions", monsoon["reason"]),  # nodes of 0.5.0 have only the latter
        shortages=tuple(monsoon["shortages"]),
        cut=cut,
    )
    return TopSnapshot(
        head=head,
        rows=rows,
        hot=tuple(view["hot"]),
        events=tuple(view["events"][-EVENTS_MAX:]),
        viewers=view["viewers"],
    )


def _row(member: dict[str, Any], *, asked: bool, cut: bool) -> NodeRow:
    report = member["load"] or _NO_LOAD
    # Beyond a partition, it may still serve.
    is_gone = member["status"] in ("unreachable", "left") and not cut
    load = _NO_LOAD if is_gone else report
    link = member["link"]
    return NodeRow(
        name=member["name"],
        zone=member["zone"],
        status=member["status"],
        ratio=load["ratio"],
        streams=load["streams"],
        mbps=load["mbps"],
        level=load["level"],
        age_s=report["age_s"],
        rtt_ms=link["rtt_ms"] if link else None,
        loss=link["loss"] if link else 0.0,
        hot=member["top"][0]["path"] if member["top"] else "",
        asked=asked,
        cut=cut,
        trust=member["reputation"],
        shunned=member["quarantined"],
    )


def _by_load(row: NodeRow) -> tuple[Any, ...]:
    """Sort key: highest load first, nodes that are not alive last."""
    return (row.status != "alive", row.ratio is None, -(row.ratio or 0.0), row.name)


SORTS: dict[str, Callable[[NodeRow], tuple[Any, ...]]] = {
    "load": _by_load,
    "name": lambda row: (row.name,),
    "zone": lambda row: (row.zone, *_by_load(row)),
    "age": lambda row: (row.age_s is not None, -(row.age_s or 0.0), row.name),
    "status": lambda row: (-_STATUSES.index(row.status), *_by_load(row)),
}


def sort_rows(rows: tuple[NodeRow, ...], sort: str) -> list[NodeRow]:
    """Sort nodes by one of `SORTS`; ties by name."""
    return sorted(rows, key=SORTS[sort])


class HitRatio:
    """The cache hit ratio over the last samples.

    Args:
        samples: number of samples to keep.
    """

    def __init__(self, samples: int) -> None:
        self._samples: deque[tuple[int, int]] = deque(maxlen=samples)

    def update(self, requests: int, hits: int) -> float | None:
        """Add totals since the node's start and return the ratio; the count begins again after a restart."""
        if self._samples and requests < self._samples[-1][0]:
            self._samples.clear()
        requests_before, hits_before = self._samples[0] if self._samples else (0, 0)
        self._samples.append((requests, hits))
        new_requests = requests - requests_before
        return (hits - hits_before) / new_requests if new_requests else None


class ServiceRates:
    """Requests, hits and traffic of each service over the last samples.

    Args:
        samples: number of samples to keep.
    """

    def __init__(self, samples: int) -> None:
        self._samples: deque[tuple[float, dict[str, dict[str, Any]]]] = deque(maxlen=samples)

    def update(self, uptime_s: float, services: list[dict[str, Any]]) -> tuple[ServiceRow, ...]:
        """Add the totals since the node's start, and return the services; the first result is the mean since then."""
        if self._samples and uptime_s < self._samples[-1][0]:  # the node has restarted
            self._samples.clear()
        begin_s, before = self._samples[0] if self._samples else (0.0, {})
        self._samples.append((uptime_s, {service["name"]: service for service in services}))
        past_s = max(uptime_s - begin_s, 0.1)
        rows = [_service_row(service, before.get(service["name"], {}), past_s) for service in services]
        return tuple(sorted(rows, key=lambda row: (-row.rps, row.name)))


def _service_row(totals: dict[str, Any], before: dict[str, Any], past_s: float) -> ServiceRow:
    if totals["requests"] < before.get("requests", 0):  # a new service with a former name
        before = {}
    requests, hits, size = (
        totals[name] - before.get(name, 0) for name in ("requests", "hits", "served_bytes")
    )
    return ServiceRow(
        name=totals["name"],
        rps=round(requests / past_s, 1),
        mbps=round(8e-6 * size / past_s, 1),
        hit_ratio=hits / requests if requests else None,
    )
