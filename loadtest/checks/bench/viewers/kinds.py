"""What each kind of viewer costs a node with nginx, beside plain nginx and Varnish."""

import statistics
import tempfile
from collections.abc import Iterator, Mapping
from dataclasses import replace
from pathlib import Path

from loadtest.checks.bench.rows import Row, rows_about
from loadtest.checks.bench.servers.nginx import minimal_cache
from loadtest.checks.bench.servers.varnish import varnish_cache
from loadtest.checks.bench.viewers.costs import Audience, Cost, Server, measure
from loadtest.checks.bench.viewers.nodes import LIVE, node_server, paced_origin, signing
from loadtest.checks.bench.viewers.paid import routed
from loadtest.load.nodes.client import wait_until_served

_LIVE = Audience(lambda server: server + LIVE, 2000)
_LOW_KBPS = 64  # so that one machine can also run the players
_FULL_KBPS = 2000
_TIME = "time of all processes for each"
_MAIN = "time of the main process over that of nginx"
_OVER_VARNISH = "time of all processes over that of Varnish"


def live() -> Iterator[Row]:
    """`serve.viewers.live`: 2,000 viewers of one live stream."""
    with paced_origin(_LOW_KBPS) as origin, signing() as (keys, signed_url):
        varnish, nginx = _of_varnish(origin, _LIVE), _of_nginx(origin, _LIVE)
        yield from rows_about(
            "2,000 live viewers with CMCD",
            "serve.viewers.live",
            ("nginx", "time of plain nginx for each", nginx.all_us, "µs/s"),
            ("varnish", "time of Varnish for each", varnish.all_us, "µs/s"),
        )
        cost = _of_node(origin, _LIVE)
        yield from rows_about(
            "2,000 live viewers with CMCD",
            "serve.viewers.live.cmcd",
            ("ratio", _OVER_VARNISH, cost.all_us / varnish.all_us, "times", 1.0),
            ("time", _TIME, cost.all_us, "µs/s"),
            ("memory", "memory of the node and its nginx", cost.memory_bytes / 1e6, "MB"),
        )
        cost = _of_node(
            origin,
            replace(_LIVE, url=lambda server: routed(signed_url(server))),
            keys | {"steering.enabled": "true"},
        )
        yield from rows_about(
            "2,000 live viewers at /v1/route, signed and steered",
            "serve.viewers.live.all",
            ("python", "share of the requests that reach Python", 100 * cost.forwarded_share, "%", 0.5),
            ("ratio", _OVER_VARNISH, cost.all_us / varnish.all_us, "times", 1.25),
            ("time", _TIME, cost.all_us, "µs/s"),
        )


def parts() -> Iterator[Row]:
    """`serve.viewers.parts`: low-latency HLS, with blocking reloads and parts of 0.5 s."""
    audience = Audience(lambda server: f"{server}/ll/match/main.m3u8", 300)
    with paced_origin(_FULL_KBPS) as origin:
        varnish, cost = _of_varnish(origin, audience), _of_node(origin, audience)
    delay_s, varnish_delay_s = (statistics.median(one.results.part_delays_s) for one in (cost, varnish))
    yield from rows_about(
        "300 viewers of low-latency HLS at 2 Mb/s",
        "serve.viewers.parts",
        ("ratio", _OVER_VARNISH, cost.all_us / varnish.all_us, "times", 1.5),
        ("delay", "median delay of parts over that with Varnish", delay_s / varnish_delay_s, "times", 1.5),
    )


def sessions() -> Iterator[Row]:
    """`serve.viewers.sessions`: viewers who leave after their first segments."""
    audience = replace(_LIVE, viewers=100, joins=True)
    with paced_origin(_LOW_KBPS) as origin, signing() as (keys, signed_url):
        for name, cost, target in (
            ("unsigned", _of_node(origin, audience), 0.07),
            ("signed", _of_node(origin, replace(audience, url=signed_url), keys), 0.14),
        ):
            yield from rows_about(
                f"100 new {name} sessions a second",
                f"serve.viewers.sessions.{name}",
                ("main", _MAIN, cost.main_us / cost.cache_us, "times", target),
                ("time", _TIME, cost.all_us, "µs"),
            )


def _of_node(origin: str, audience: Audience, settings: Mapping[str, str] | None = None) -> Cost:
    with node_server(origin, settings) as server:
        return measure(server, audience)


def _of_varnish(origin: str, audience: Audience) -> Cost:
    with (
        tempfile.TemporaryDirectory() as folder,
        varnish_cache(origin, Path(folder) / "cache") as (url, program),
    ):
        wait_until_served(audience.url(url))
        return measure(Server(url, program.pid), audience)


def _of_nginx(origin: str, audience: Audience) -> Cost:
    with tempfile.TemporaryDirectory() as folder, minimal_cache(origin, Path(folder)) as (url, program):
        wait_until_served(audience.url(url))
        return measure(Server(url, program.pid), audience)
