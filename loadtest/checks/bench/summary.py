"""The figures by which a user decides, at the top of docs/BENCHMARKS.md; `make bench ROWS=summary` measures them."""

import re
from collections.abc import Iterator, Mapping

from loadtest.checks.bench.rows import format_number

SUMMARY = "summary"
_ID = re.compile(r"<([\w.-]+)>")
# What it is, its value with the ids of rows, and how it is measured.
_FIGURES = (
    (
        "Processor time for one live viewer, in each second",
        "<serve.viewers.live.cmcd.time> µs; plain nginx <serve.viewers.live.nginx>, "
        "Varnish <serve.viewers.live.varnish>",
        "2,000 players at 64 kb/s, a node with nginx",
    ),
    ("Memory of a node and its nginx", "<serve.viewers.live.cmcd.memory> MB", "2,000 players at 64 kb/s"),
    (
        "Cache hits a second with nginx",
        "<serve.nginx.rate>; <serve.nginx.ratio> times those of nginx alone",
        "100 KB each, one nginx process",
    ),
    ("Cache hits a second without nginx", "<serve.embedded.100.rate>", "100 KB each, one process"),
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
    return [id_ for _, value, _ in _FIGURES for id_ in _ID.findall(value)]


def summary_table(values: Mapping[str, float]) -> Iterator[str]:
    """The lines of the table, from the values of rows by id."""
    yield "| figure | value | measured with |"
    yield "| --- | --- | --- |"
    for figure, value, method in _FIGURES:
        text = "not measured"
        if all(id_ in values for id_ in _ID.findall(value)):
            text = _ID.sub(lambda match: format_number(values[match[1]]), value)
        yield f"| {figure} | {text} | {method} |"
