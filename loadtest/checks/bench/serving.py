"""Request rates of cache hits beside the same server without `edge`."""

import tempfile
from collections.abc import Iterator
from pathlib import Path

from loadtest.checks.bench.http_load import compare_rates
from loadtest.checks.bench.rows import Row, rows_about
from loadtest.checks.bench.servers import run_server
from loadtest.checks.bench.servers.nginx import (
    same_without_edge,
    static_file,
)
from loadtest.load.nodes.client import fetch, wait_until_served
from loadtest.load.nodes.cluster import run_nodes

_NODE = {"node.name": "bench"}
_NGINX_NODE = _NODE | {"cache.backend": "nginx"}


def embedded() -> Iterator[Row]:
    """`serve.embedded`: hits of one process, beside a plain aiohttp handler that returns the same bytes."""
    with run_server("plain_aiohttp") as origin, run_nodes(origin, [_NODE]) as (node,):
        path = "/films/100000.mp4"
        ratio, rate = compare_rates(
            wait_until_served(node.public_url + path), wait_until_served(origin + path)
        )
    yield from rows_about(
        "embedded cache, one process, hits of 100 KB",
        "serve.embedded.100",
        ("ratio", "rate over that of a plain aiohttp handler", ratio, "times", 0.5, False),
        ("rate", "rate", rate, "/s", None, False),
    )


def nginx() -> Iterator[Row]:
    """`serve.nginx`: hits through nginx with `edge`, beside the same configuration without `edge` and access log."""
    path = "/films/100000.mp4"
    with (
        tempfile.TemporaryDirectory() as folder,
        run_server("plain_aiohttp") as origin,
        run_nodes(origin, [_NGINX_NODE]) as (node,),
        same_without_edge(origin, Path(folder) / "same") as same,
    ):
        ratio, rate = compare_rates(
            wait_until_served(node.public_url + path), wait_until_served(same.url + path)
        )
    yield from rows_about(
        "nginx with edge, hits of 100 KB",
        "serve.nginx",
        ("ratio", "rate over that of nginx without edge and access log", ratio, "times", 0.97, False),
        ("rate", "rate", rate, "/s", None, False),
    )


def steering() -> Iterator[Row]:
    """`serve.steering`: steering manifests from nginx's cache, beside a static file of the same size."""
    path = "/v1/steering/hls/-/3"
    with (
        tempfile.TemporaryDirectory() as folder,
        run_server("plain_aiohttp") as origin,
        run_nodes(origin, [_NGINX_NODE | {"steering.enabled": "true"}]) as (node,),
    ):
        url = wait_until_served(node.public_url + path)
        manifest, player_url = fetch(url), f"{url}?_HLS_pathway=bench&_HLS_throughput=5000000"
        with static_file(path, manifest, Path(folder) / "static") as static:
            ratio, _ = compare_rates(player_url, wait_until_served(static.url + path))
    text = "steering manifest from nginx's cache: rate over that of a static file of the same size"
    yield Row("serve.steering.ratio", text, ratio, "times", 0.8, False)
