"""`serve.viewers.paid` and `serve.revocation`: the cost of a paid match, and how soon a viewer is shut out."""

import asyncio
import json
import re
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from urllib.parse import urljoin

import aiohttp
import uvloop

from loadtest.checks.bench.rows import Row, rows_about
from loadtest.checks.bench.viewers.costs import Audience, Cost, Server, measure
from loadtest.checks.bench.viewers.nodes import LIVE, NODE, node_server, paced_origin, reload_nginx, signing
from loadtest.load.nodes.client import http_client, post, wait_until_joined
from loadtest.load.nodes.cluster import Node, run_nodes

_KBPS = 64
_REVOKED = 100_000
_TRIALS = 20
_POLL_S, _REFUSED_MAX_S = 0.01, 30.0
_SERVICE = f'[[services]]\nname = "match"\npaths = ["{LIVE.rpartition("/")[0]}/"]\nsigning = true\n'
_RULES = (
    'allow = ["IN"]\ncors_sites = ["https://tv.example.com"]\nresponse_headers = ["Timing-Allow-Origin: *"]\n'
)
_ALL = f"countries, sites, {_REVOKED:,} revocations and an access log"


def paid() -> Iterator[Row]:
    """Viewers at /v1/route, signed and steered; without and with all that a paid match needs."""
    with paced_origin(_KBPS) as origin, signing() as (keys, signed_url):
        # Long enough for the work that nodes repeat once a minute.
        live = Audience(lambda server: routed(signed_url(server)), 2000, 60)
        for name, who, audience, unit in (
            ("live", "2,000 signed viewers", live, "µs/s"),
            ("sessions", "100 new signed sessions a second", replace(live, viewers=100, joins=True), "µs"),
        ):
            before, after, lines = _without_and_with(origin, keys["signing.keys_file"], audience)
            main = _main_us(after) / _main_us(before)
            yield from rows_about(
                f"{who} with {_ALL}",
                f"serve.viewers.paid.{name}",
                ("main", "time of the main process over that without", main, "times", 1.15),
                ("ratio", "time of all processes over that without", after.all_us / before.all_us, "times"),
                ("time", "time of all processes for each", after.all_us, unit),
                ("lines", "lines in the log less requests", lines - after.requests, "lines"),
            )


def revocation() -> Iterator[Row]:
    """Three nodes with nginx, whose viewers get hits."""
    with (
        paced_origin(_KBPS) as origin,
        signing() as (keys, signed_url),
        tempfile.TemporaryDirectory() as folder,
        run_nodes(origin, [NODE | keys | {"node.name": f"node-{one}"} for one in range(3)]) as nodes,
    ):
        uvloop.run(wait_until_joined(nodes))
        for node in nodes:
            reload_nginx(node)
        _revoke_many(nodes[0].admin_url, Path(folder))
        slowest_s = max(uvloop.run(_refused_after_s(nodes, signed_url)) for _ in range(_TRIALS))
    subject = f"three nodes with nginx and {_REVOKED:,} revocations"
    text = f"{subject}: time from a revocation until all refuse that viewer; slowest of {_TRIALS}"
    yield Row("serve.revocation.refused", text, slowest_s, "s")


def routed(url: str) -> str:
    """The URL of `LIVE` at /v1/route."""
    return url.replace(LIVE, f"/v1/route{LIVE}")


@contextmanager
def paid_server(origin: str, keys_file: str, folder: Path, settings: dict[str, str]) -> Iterator[Server]:
    """Run a node with all that a paid match needs. Its access log is `log` in the folder."""
    files = {"routing.geoip_files": _database(folder), "log.access_path": str(folder / "log")}
    with node_server(origin, _settings(keys_file, folder, _SERVICE + _RULES) | files | settings) as server:
        _revoke_many(server.admin_url, folder)
        yield server


def _settings(keys_file: str, folder: Path, service: str) -> dict[str, str]:
    (file := folder / "services.toml").write_text(service)
    return {"signing.keys_file": keys_file, "steering.enabled": "true", "cache.services_file": str(file)}


async def _refused_after_s(nodes: Sequence[Node], signed_url: Callable[[str], str]) -> float:
    """Seconds from an order until all nodes refuse a viewer who requests a stored segment."""
    url = first = signed_url(nodes[0].public_url)
    async with http_client() as http:
        for pattern in (r"(?m)^[^#\n].*", r'MAP:URI="([^"]+)'):
            async with http.get(url) as response:
                url = urljoin(str(response.url), re.findall(pattern, await response.text())[0])
        urls = [url.replace(nodes[0].public_url, node.public_url) for node in nodes]
        if (statuses := {await _status(http, one) for one in 10 * urls}) != {200}:
            raise RuntimeError(f"the viewer is not served before the revocation: {statuses}")
        began = time.monotonic()
        await post(http, f"{nodes[0].admin_url}/v1/revocations", {"tokens": [first]})
        async with asyncio.timeout(_REFUSED_MAX_S):
            while [await _status(http, one) for one in urls] != [403] * len(nodes):  # noqa: ASYNC110
                await asyncio.sleep(_POLL_S)
        return time.monotonic() - began


async def _status(http: aiohttp.ClientSession, url: str) -> int:
    async with http.get(url) as response:
        await response.read()
        return response.status


def _without_and_with(origin: str, keys_file: str, audience: Audience) -> tuple[Cost, Cost, int]:
    """The two costs, and the players' lines in the log."""
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        with node_server(origin, _settings(keys_file, folder, _SERVICE)) as server:
            before = measure(server, audience)
        with paid_server(origin, keys_file, folder, {}) as server:
            after = measure(server, audience)
            time.sleep(1)  # for the last lines
        with (folder / "log").open() as log:
            return before, after, sum(json.loads(line)["viewer"] != "127.0.0.1" for line in log)


def _main_us(cost: Cost) -> float:
    """All its time in a second, because the part for viewers is too small to measure."""
    return cost.idle_main_us + cost.units * cost.main_us


def _database(folder: Path) -> str:
    """A MaxMind DB file in which the players are in India."""
    from mmdb_writer import MMDBWriter  # noqa: PLC0415  (only `make bench` installs these two)
    from netaddr import IPSet  # type: ignore[import-untyped]  # noqa: PLC0415

    writer = MMDBWriter(database_type="Country")
    writer.insert_network(IPSet(["127.0.0.0/8"]), {"country": {"iso_code": "IN"}})
    writer.to_db_file(path := str(folder / "countries.mmdb"))
    return path


def _revoke_many(admin_url: str, folder: Path) -> None:
    (file := folder / "revoked").write_text("".join(f"{number}\n" for number in range(_REVOKED)))
    command = ["revoke", "subscriber", "--from", str(file), "--wait", "60", "--admin", admin_url]
    subprocess.run([sys.executable, "-m", "edge", *command], check=True, stdout=subprocess.DEVNULL)
