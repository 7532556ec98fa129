"""Latency of small cached objects while a stream with a long DVR window changes (`serve.dvr`)."""

from collections.abc import Iterator

from loadtest.checks.bench.http_load import p95_latency_s
from loadtest.checks.bench.rows import Row
from loadtest.checks.bench.servers import run_server
from loadtest.load.nodes.client import wait_until_served
from loadtest.load.nodes.cluster import run_nodes

_RATE = 300.0
_SECONDS = 20


def dvr() -> Iterator[Row]:
    """`serve.dvr`: with eight playlists of 7,200 segments that change every 2 s, and without them."""
    with run_server("dvr_stream") as origin, run_nodes(origin, [{"node.name": "bench"}]) as (node,):
        url = wait_until_served(f"{node.public_url}/films/10000.mp4")
        quiet_s = p95_latency_s(url, _RATE, _SECONDS)
        with run_server("dvr_players", node.public_url):
            busy_s = p95_latency_s(url, _RATE, _SECONDS)
    text = "p95 latency of hits of 10 KB while a DVR window of 4 hours changes"
    yield Row("serve.dvr.ratio", f"{text}: over that without the stream", busy_s / quiet_s, "times", 3.0)
