"""The figures by which a user decides, at the top of docs/BENCHMARKS.md; `make bench ROWS=summary` measures them."""

import re
from collections.abc import Iterator, Mapping
from typing import Any

from loadtest.checks.bench.rows import format_number
from loadtest.simulations.match.capacity import extrapolate_viewers

SUMMARY = "summary"
_CORES, _KBPS = 16, 2000
_COSTS = ("serve.viewers.live.cmcd.time", "serve.nginx.rate")
_EXTRAPOLATED = "viewers"  # in place of an id
_ID = re.compile(r"<([\w.-]+)>")
# What it is, its value with the ids of rows, and how it is measured.
_FIGURES = (
    (
        f"Viewers at {_KBPS // 1000} Mb/s on a node with {_CORES} cores and nginx",
        f"about <{_EXTRAPOLATED}>",
        "extrapolated from the cost of a viewer and the hits with nginx; no TLS, cores 80% busy",
    ),
    (
        "Processor time for one live viewer, in each second",
        "<serve.viewers.live.cmcd.time> µs; plain nginx <serve.viewers.live.nginx>, "
        "Varnish <serve.viewers.live.varnish>",
        "2,000 players at 64 kb/s, a node with nginx",
    ),
    ("The same with signed URLs", "<serve.viewers.live.signed.time> µs", "each player has its own token"),
    ("The same with low-latency HLS", "<serve.viewers.parts.time> µs", "300 players at 2 Mb/s"),
    ("Memory of a node and its nginx", "<serve.viewers.live.cmcd.memory> MB", "2,000 players at 64 kb/s"),
    (
        "Cache hits a second with nginx",
        "<serve.nginx.rate>; <serve.nginx.ratio> times those of nginx alone",
        "100 KB each, one nginx process",
    ),
    ("Cache hits a second without nginx", "<serve.embedded.100.rate>", "100 KB each, one process"),
    ("Sent over TLS by each core", "<serve.tls.http1.core> Gb/s", "hits of 100 KB with nginx, HTTP/1.1"),
    (
        "Requests to the origin for each segment and zone",
        "<serve.origin.healthy.mean>",
        "8 nodes in 2 zones, flash crowd",
    ),
    (
        "The same if a node dies while it fetches",
        "<serve.origin.owner.mean>",
        "8 nodes in 2 zones, `kill -9`",
    ),
    ("Time until a killed node gets no new viewers", "<serve.dead.real.crash.last> s", "8 nodes, `kill -9`"),
    ("The same for a node that drains", "<serve.dead.real.drain.last> s", "8 nodes, SIGTERM"),
    (
        "Time until a purge has reached all nodes",
        "<gossip.purge.300.all> ms; confirmed after <gossip.purge.300.confirmed> ms",
        "300 simulated nodes, 10% packet loss, median",
    ),
    (
        "Load of the fullest node in a flash crowd",
        "<serve.peak.crowd.edge>%; round robin <serve.peak.crowd.round-robin>%",
        "130 simulated nodes, 25 million viewers",
    ),
    (
        "Load of the fullest node in a rolling update",
        "<serve.peak.update.edge>%; round robin <serve.peak.update.round-robin>%",
        "60 simulated nodes, restarted one after the other",
    ),
)


def summary_ids() -> list[str]:
    """The ids of all rows that the summary shows."""
    return [id_ for _, value, _ in _FIGURES for id_ in _ids(value)]


def summary_table(entries: Mapping[str, Mapping[str, Any]]) -> Iterator[str]:
    """The lines of the table, from the entries of benchmarks.json by id; a figure has the date of its oldest row."""
    values = {id_: entry["value"] for id_, entry in entries.items()}
    if all(id_ in values for id_ in _COSTS):
        values[_EXTRAPOLATED] = extrapolate_viewers(values, _CORES, _KBPS)
    yield "| figure | value | measured with | date |"
    yield "| --- | --- | --- | --- |"
    for figure, value, method in _FIGURES:
        text, date = "not measured", ""
        if all(id_ in entries for id_ in _ids(value)):
            text = _ID.sub(lambda match: format_number(values[match[1]]), value)
            date = min(entries[id_]["date"] for id_ in _ids(value))
        yield f"| {figure} | {text} | {method} | {date} |"


def _ids(value: str) -> list[str]:
    return [id_ for name in _ID.findall(value) for id_ in (_COSTS if name == _EXTRAPOLATED else (name,))]
