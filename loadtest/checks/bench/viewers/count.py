"""`serve.viewers.count`: a node counts more viewers than one machine can play, so their log lines are written here."""

import time
from collections.abc import Iterator
from pathlib import Path

import orjson

from edge.nginx.shared_folder import SharedFolder
from edge.state.viewers.active import VIEWER_TTL_S
from loadtest.checks.bench.rows import Row, rows_about
from loadtest.checks.bench.viewers.costs import processes_of, used_us
from loadtest.checks.bench.viewers.nodes import LIVE, NODE, metric, paced_origin
from loadtest.load.nodes.client import wait_until_served
from loadtest.load.nodes.cluster import Node, run_nodes

_FEW, _MANY = 5000, 500_000
_ROUND_S = 0.8 * VIEWER_TTL_S  # each viewer has one line in it
_WRITES = 100  # in each round


def count() -> Iterator[Row]:
    """The error of the count, and what it costs the main process."""
    with paced_origin(64) as origin, run_nodes(origin, [NODE | {"node.capacity": str(2 * _MANY)}]) as (node,):
        wait_until_served(node.public_url + LIVE)
        (_, few_us), (counted, many_us) = _watch(node, _FEW), _watch(node, _MANY)
    yield from rows_about(
        "log lines of 500,000 viewers",
        "serve.viewers.count",
        ("error", "error of the count", 100 * abs(counted / _MANY - 1), "%", 3.0),
        ("main", "time of the main process over that with 5,000", many_us / few_us, "times", 2.0),
    )


def _watch(node: Node, viewers: int) -> tuple[float, float]:
    """The node's count after two rounds, and the time of its main process in the second."""
    chunks = [b"".join(map(_line, range(first, viewers, _WRITES))) for first in range(_WRITES)]
    log, main = SharedFolder(node.folder).access_log_of(0), processes_of(node.process.pid)[:1]
    _write(log, chunks)
    before_us = used_us(main)
    _write(log, chunks)
    main_us = used_us(main) - before_us
    return metric(node, "edge_streams"), main_us


def _write(log: Path, chunks: list[bytes]) -> None:
    began = time.monotonic()
    with log.open("ab", buffering=0) as file:
        for written, chunk in enumerate(chunks, 1):
            file.write(chunk)
            time.sleep(max(0.0, began + _ROUND_S * written / len(chunks) - time.monotonic()))


def _line(viewer: int) -> bytes:
    address = f"10.{viewer >> 16}.{viewer >> 8 & 255}.{viewer & 255}"
    return (
        orjson.dumps([200, 500_000, "HIT", "/live/match/video/segment-1.m4s", address, "player", "", ""])
        + b"\n"
    )
