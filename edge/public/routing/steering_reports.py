"""What players report when they ask for a steering manifest: the source that they use, and their throughput there.

HLS players send `_HLS_pathway` and `_HLS_throughput` (RFC 8216bis §7.2). DASH players send `_DASH_pathway` and
`_DASH_throughput` (ETSI TS 103 998), which may be lists, the latest value last. CMCD data adds whether the player's
buffer was empty.
"""

from collections.abc import Iterator
from typing import NamedTuple
from urllib.parse import parse_qsl

from edge.decide.routing.reroutes import Reroute
from edge.decide.viewers.path_quality import REPORTED, NetworkPath, PathStats
from edge.http.cmcd import parse
from edge.http.request import Request
from edge.state.bounded import BoundedDict
from edge.state.networks import client_network

PATHWAY_PREFIX = "cdn-"  # so that a node may have the same name as a CDN
_FORMATS = ("_HLS", "_DASH")
_DIGITS_MAX = 12
_REPORTS_MAX = 1024
_REPORT_S = 20.0
_AMPLE_KBPS = 6000  # a higher throughput is no reason to stay at another CDN


class SteeringReport(NamedTuple):
    """The report of one player."""

    player: str
    pathway: str  # id of its source
    kbps: int  # 0 if its buffer was empty


def parse_report(request: Request) -> SteeringReport | None:
    """The report in a request for a steering manifest; None if there is none."""
    query = dict(parse_qsl(request.query))
    for name in _FORMATS:
        pathway = _last(query.get(f"{name}_pathway", ""))
        throughput = _last(query.get(f"{name}_throughput", ""))
        if throughput.isascii() and throughput.isdigit() and len(throughput) <= _DIGITS_MAX:
            is_starved = parse(request.cmcd, (request.headers.get("CMCD-Status", ""),)).bs
            return SteeringReport(request.viewer, pathway, 0 if is_starved else int(throughput) // 1000)
    return None


class RerouteReports:
    """The latest report of each address, for places whose viewers are rerouted to another CDN."""

    def __init__(self) -> None:
        self._reports = BoundedDict[str, tuple[NetworkPath, int, float]](_REPORTS_MAX)

    def add(self, request: Request, reroute: Reroute, shard_number: int) -> None:
        """Note the throughput in a steering request, up to `_AMPLE_KBPS`, while a reroute uses another CDN.

        A report counts only if the player uses the source to which the reroute has assigned its group of viewers.
        """
        if not any(target.cdn for target in reroute.used) or (report := parse_report(request)) is None:
            return
        target = reroute.target_of(shard_number)
        if target:
            is_in_place = report.pathway == PATHWAY_PREFIX + target.cdn
        else:  # its group stays at the bad zone
            is_in_place = not report.pathway.startswith(PATHWAY_PREFIX)
        if is_in_place:
            path = NetworkPath(reroute.place, target.source if target else REPORTED)
            kbps = min(report.kbps, _AMPLE_KBPS)
            self._reports.put(client_network(request.address), (path, kbps, request.received_at))

    def samples(self, now: float) -> Iterator[tuple[NetworkPath, PathStats]]:
        """The recent ones."""
        for path, kbps, at in self._reports.values():
            if now < at + _REPORT_S:
                yield path, PathStats.of_address(kbps)


def _last(values: str) -> str:
    return values.strip('"').rpartition(",")[2].strip()
