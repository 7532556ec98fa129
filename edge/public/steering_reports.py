"""What players report when they ask for a steering manifest: the source that they use, and their throughput there.

HLS players send `_HLS_pathway` and `_HLS_throughput` (RFC 8216bis §7.2). DASH players send `_DASH_pathway` and
`_DASH_throughput` (ETSI TS 103 998), which may be lists, the latest value last. CMCD data adds whether the player's
buffer was empty.
"""

from typing import NamedTuple
from urllib.parse import parse_qsl

from edge.http.cmcd import parse
from edge.http.request import Request

_FORMATS = ("_HLS", "_DASH")
_DIGITS_MAX = 12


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


def _last(values: str) -> str:
    return values.strip('"').rpartition(",")[2].strip()
