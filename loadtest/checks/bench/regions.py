"""`gossip.regions`: a cluster of thousands of nodes in dozens of regions, in the simulator."""

from collections.abc import Iterator

import psutil

from loadtest.checks.bench.gossip_cost import idle_process_bytes
from loadtest.checks.bench.gossip_feed import GossipFeed
from loadtest.checks.bench.rows import Row, rows_about
from loadtest.simulations.gossip.regions import measure_regions

_NODES, _REGIONS = 5000, 50
_SUBJECT = f"N={_NODES:,} in {_REGIONS} regions, all loads changing 10 times a second, sim"


def regions() -> Iterator[Row]:
    """`gossip.regions`: what nodes know of each other, and what that costs. Takes half an hour."""
    memory_mb = _memory_mb()  # first, while this process is small
    figures = measure_regions(_NODES, _REGIONS)
    yield from rows_about(
        _SUBJECT,
        "gossip.regions",
        ("own.p95", "age of loads in the own region, p95", 1000 * figures.own_p95_s, "ms", 400),
        ("sums.p95", "age of the sums of other regions, p95", figures.sums_p95_s, "s", 2),
        ("sent", "sent per node", figures.sent.bytes / 1000, "kB/s", 48),
        ("share", "processor time of a node, without the socket", figures.cpu.percent, "% of a core"),
        ("memory", "memory of `edge run`", memory_mb, "MB", 120),
    )


def _memory_mb() -> float:
    """A process that has imported `edge` and done nothing, plus the tables of one node with all loads; Linux."""
    before = psutil.Process().memory_info().rss
    feed = GossipFeed(_NODES, 0.0, 0.0)
    tables = psutil.Process().memory_info().rss - before
    assert len(feed.node.view().nodes) == _NODES
    return (idle_process_bytes() + tables) / 1e6
