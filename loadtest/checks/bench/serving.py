"""Request rates of cache hits beside the same server without `edge`."""

import statistics
import tempfile
from collections.abc import Iterator
from pathlib import Path

from loadtest.checks.bench.http_load import compare_rates, processor_times_s
from loadtest.checks.bench.rows import Row, rows_about
from loadtest.checks.bench.servers import run_server
from loadtest.checks.bench.servers.nginx import (
    create_certificate,
    minimal_cache,
    same_without_edge,
    static_file,
)
from loadtest.load.nodes.client import fetch, wait_until_served
from loadtest.load.nodes.cluster import FIRST_HOST, run_nodes

_NODE = {"node.name": "bench"}
_NGINX_NODE = _NODE | {"cache.backend": "nginx"}


def embedded() -> Iterator[Row]:
    """`serve.embedded`: hits of one process, beside a plain aiohttp handler that returns the same bytes."""
    with run_server("plain_aiohttp") as origin, run_nodes(origin, [_NODE]) as (node,):
        for size_kb in (100, 10):
            path = f"/films/{size_kb * 1000}.mp4"
            url, baseline_url = wait_until_served(node.public_url + path), wait_until_served(origin + path)
            ratio, rate = compare_rates(url, baseline_url)
            id_ = f"serve.embedded.{size_kb}"
            text = f"embedded cache, one process, hits of {size_kb} KB: rate"
            over_plain = f"{text} over that of a plain aiohttp handler"
            yield Row(f"{id_}.ratio", over_plain, ratio, "times", 0.5, False)
            if size_kb == 100:  # to compare with `serve.nginx.rate`
                yield Row(f"{id_}.rate", text, rate, "/s", None, False)


def nginx() -> Iterator[Row]:
    """`serve.nginx`: hits through nginx with `edge`, beside the same configuration without `edge` and access log."""
    path = "/films/100000.mp4"
    with (
        tempfile.TemporaryDirectory() as folder,
        run_server("plain_aiohttp") as origin,
        run_nodes(origin, [_NGINX_NODE]) as (node,),
        same_without_edge(origin, Path(folder) / "same") as same,
        minimal_cache(origin, Path(folder) / "minimal") as minimal,
    ):
        url, same_url, minimal_url = (
            wait_until_served(one + path) for one in (node.public_url, same.url, minimal.url)
        )
        ratio, rate = compare_rates(url, same_url)
        minimal_ratio, _ = compare_rates(url, minimal_url)
    yield from rows_about(
        "nginx with edge, hits of 100 KB",
        "serve.nginx",
        ("ratio", "rate over that of nginx without edge and access log", ratio, "times", 0.97, False),
        (
            "least",
            "rate over that of nginx with the shortest configuration",
            minimal_ratio,
            "times",
            None,
            False,
        ),
        ("rate", "rate", rate, "/s", None, False),
    )


def tls() -> Iterator[Row]:
    """`serve.tls`: processor time of nginx with `edge` for hits over TLS, beside that of nginx without `edge`."""
    path, size_bytes = "/films/100000.mp4", 100_000
    with tempfile.TemporaryDirectory() as name, run_server("plain_aiohttp") as origin:
        folder = Path(name)
        certificate = create_certificate(folder, "127.0.0.1", f"127.0.0.{FIRST_HOST}")
        with (
            run_nodes(origin, [_NGINX_NODE | certificate.settings]) as (node,),
            same_without_edge(origin, folder / "same", certificate) as same,
            minimal_cache(origin, folder / "minimal", certificate) as minimal,
        ):
            servers = [
                (wait_until_served(url + path, certificate.cert_file), program.pid)
                for url, program in ((node.public_url, node.programs[0]), same, minimal)
            ]
            measured = {"1": processor_times_s(servers, "--h1"), "2": processor_times_s(servers)}
    for version, rounds in measured.items():
        times_s = statistics.median(own for own, _, _ in rounds)
        yield from rows_about(
            f"nginx with edge, hits of 100 KB over TLS and HTTP/{version}",
            f"serve.tls.http{version}",
            (
                "ratio",
                "hits for each core, over those of nginx without edge and access log",
                statistics.median(same / own for own, same, _ in rounds),
                "times",
                0.95,
                False,
            ),
            (
                "least",
                "hits for each core, over those of nginx with the shortest configuration",
                statistics.median(least / own for own, _, least in rounds),
                "times",
                None,
                False,
            ),
            ("core", "sent by each core", 8 * size_bytes / times_s / 1e9, "Gb/s", None, False),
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
