"""Many purges on three nodes: how long they take, and what hits notice of them (`purge.`)."""

import asyncio
import time
from collections.abc import AsyncIterator, Iterator, Sequence
from contextlib import asynccontextmanager
from typing import NamedTuple

import aiohttp
import orjson
from prometheus_client.parser import text_string_to_metric_families

from edge.model import PURGE_BATCH_MAX
from loadtest.checks.bench.rows import Row, rows_about
from loadtest.checks.bench.servers import run_server
from loadtest.load.nodes.client import http_client, wait_until_joined, wait_until_served
from loadtest.load.nodes.cluster import Node, run_nodes, zoned_settings

FEW, MANY = 10_000, 100_000
HITS_PER_S = 300  # of all nodes together
_NODES = 3
_CACHED_EVERY = 100  # one of so many purged URLs is in each cache
_HIT_PATH = "/films/10000.mp4"
_QUIET_S = 10.0  # in which hits are measured without purges
_POLL_S = 0.05
_REQUEST_S = 30.0
_PURGES_MAX_S = 600.0
_SETTINGS = {
    "embedded": {"cache.disk_path": "{folder}/cache"},
    "nginx": {"cache.backend": "nginx"},
}


class Measured(NamedTuple):
    """One run with new nodes."""

    lost: float  # refused purges, and gaps
    seconds: float  # until all nodes had confirmed all purges
    quiet_p99_s: float
    busy_p99_s: float


def embedded() -> Iterator[Row]:
    """`purge.embedded`."""
    return _rows("embedded")


def nginx() -> Iterator[Row]:
    """`purge.nginx`."""
    return _rows("nginx")


def measure(backend: str, count: int, quiet_s: float = _QUIET_S) -> Measured:
    """Start three nodes, and purge `count` URLs in batches, one request at a time at each node."""
    settings = zoned_settings(_NODES, _NODES, {"node.state_path": "{folder}/state", **_SETTINGS[backend]})
    with run_server("plain_aiohttp") as origin, run_nodes(origin, settings) as nodes:
        for node in nodes:
            wait_until_served(node.public_url + _HIT_PATH)
        return asyncio.run(_measure(nodes, count, quiet_s))


def _rows(backend: str) -> Iterator[Row]:
    few, many = measure(backend, FEW), measure(backend, MANY)
    over_few = f"over that of {FEW:,}"
    return rows_about(
        f"{MANY:,} purges of URLs on three nodes, {backend}",
        f"purge.{backend}",
        ("time", "time until all nodes have confirmed them", many.seconds, "s"),
        ("time.ratio", f"that time {over_few}", many.seconds / few.seconds, "times", MANY / FEW),
        ("lost", "refused, or replaced by revalidating everything", few.lost + many.lost, "", 0.0),
        (
            "p99.ratio",
            f"p99 of {HITS_PER_S} hits a second over that without purges",
            many.busy_p99_s / many.quiet_p99_s,
            "times",
            2.0,
        ),
    )


async def _measure(nodes: Sequence[Node], count: int, quiet_s: float) -> Measured:
    await wait_until_joined(nodes)
    paths = [f"/catalogue/{number}/1000.mp4" for number in range(count)]
    batches = [paths[at : at + PURGE_BATCH_MAX] for at in range(0, count, PURGE_BATCH_MAX)]
    async with http_client(_REQUEST_S) as session:
        for path in paths[::_CACHED_EVERY]:
            await asyncio.gather(*(_get(session, node.public_url + path) for node in nodes))
        async with _hits(session, nodes) as quiet:
            await asyncio.sleep(quiet_s)
        async with _hits(session, nodes) as busy, asyncio.timeout(_PURGES_MAX_S):
            start = time.monotonic()
            refused = await asyncio.gather(
                *(_purge(session, node, batches[at :: len(nodes)]) for at, node in enumerate(nodes))
            )
            seconds = time.monotonic() - start
        gaps = sum([await _gaps(session, node) for node in nodes])
    return Measured(sum(refused) + gaps, seconds, _p99(quiet), _p99(busy))


async def _purge(session: aiohttp.ClientSession, node: Node, batches: list[list[str]]) -> int:
    """Order purges at one node, and wait until all nodes have confirmed them. Return how many were refused."""
    refused, ident = 0, ""
    for batch in batches:
        if accepted := await _order(session, node, batch):
            ident = accepted
        else:
            refused += len(batch)
    while True:  # nodes apply the purges of one node in order, so a later one stands for all
        events = orjson.loads(await _get(session, f"{node.admin_url}/v1/events?purge_id={ident}"))["events"]
        if not events:  # those of other nodes have displaced it
            ident = await _order(session, node, ["/last"])
        elif len(events[0]["reached"]) == _NODES:
            return refused
        await asyncio.sleep(_POLL_S)


async def _order(session: aiohttp.ClientSession, node: Node, paths: list[str]) -> str:
    """The id of a batch of purges; empty if it was refused."""
    async with session.post(f"{node.admin_url}/v1/purge", json={"urls": paths}) as response:
        return str((await response.json())["purge_id"]) if response.ok else ""


@asynccontextmanager
async def _hits(session: aiohttp.ClientSession, nodes: Sequence[Node]) -> AsyncIterator[list[float]]:
    """Request a cached object at a fixed rate, however long answers take; gives the list of response times."""
    times_s: list[float] = []
    is_over = False

    async def request(node: Node) -> None:
        start = time.monotonic()
        await _get(session, node.public_url + _HIT_PATH)
        times_s.append(time.monotonic() - start)

    async def send(tasks: asyncio.TaskGroup) -> None:
        start, sent = time.monotonic(), 0
        while not is_over:
            tasks.create_task(request(nodes[sent % len(nodes)]))
            sent += 1
            await asyncio.sleep(start + sent / HITS_PER_S - time.monotonic())

    async with asyncio.TaskGroup() as tasks:
        tasks.create_task(send(tasks))
        yield times_s
        is_over = True


async def _get(session: aiohttp.ClientSession, url: str) -> bytes:
    async with session.get(url, raise_for_status=True) as response:
        return await response.read()


async def _gaps(session: aiohttp.ClientSession, node: Node) -> float:
    families = text_string_to_metric_families((await _get(session, f"{node.admin_url}/metrics")).decode())
    return next(family.samples[0].value for family in families if family.name == "edge_purge_gaps")


def _p99(times_s: list[float]) -> float:
    return sorted(times_s)[int(0.99 * len(times_s))]
