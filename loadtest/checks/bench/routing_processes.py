"""Viewers who are routed by eight real nodes: who is sent to a node that ends."""

import asyncio
import random
import signal
import time
from typing import NamedTuple

import aiohttp

from loadtest.checks.bench.servers import run_server
from loadtest.load.nodes.client import http_client, wait_until_joined
from loadtest.load.nodes.cluster import Node, run_nodes, zoned_settings

_NODES, _ZONES = 8, 2
_CLIENTS = 8
_MEASURED_S = 4.0  # for each node that ends
_BEFORE_S = 0.5
_VICTIMS = 2


class RouteRequest(NamedTuple):
    """One viewer who requested a route near the end of a node."""

    after_s: float  # the end of the node; negative before
    to_dead_node: bool


def measure_dead_nodes(how: signal.Signals) -> list[RouteRequest]:
    """End two nodes, one after the other, by a signal while viewers request routes from the others."""
    more = {"node.capacity": "1000000", "node.drain_s": f"{_MEASURED_S:g}"}
    settings = zoned_settings(_NODES, _ZONES, more)
    with run_server("plain_aiohttp") as origin, run_nodes(origin, settings) as nodes:
        return asyncio.run(_measure_dead_nodes(list(nodes), how))


async def _measure_dead_nodes(nodes: list[Node], how: signal.Signals) -> list[RouteRequest]:
    await wait_until_joined(nodes)
    requests = list[RouteRequest]()
    async with http_client() as session:
        for _ in range(_VICTIMS):
            await asyncio.sleep(2)
            victim = nodes.pop()
            end = time.monotonic() + _BEFORE_S
            clients = [_request_routes(session, nodes, victim, end) for _ in range(_CLIENTS)]
            asking = asyncio.gather(*clients)
            await asyncio.sleep(_BEFORE_S)
            victim.process.signal(how)
            requests += [one for each in await asking for one in each]
    return requests


async def _request_routes(
    session: aiohttp.ClientSession, nodes: list[Node], victim: Node, end: float
) -> list[RouteRequest]:
    """Request routes for one viewer after another until the measurement ends."""
    requests, rng = list[RouteRequest](), random.Random()
    while (now := time.monotonic()) < end - _BEFORE_S + _MEASURED_S:
        session_id = f"{rng.getrandbits(64):x}"
        url = await _request_route(session, rng.choice(nodes), _channel_path(rng), victim.zone, session_id)
        requests.append(RouteRequest(now - end, url.startswith(f"{victim.public_url}/")))
        await asyncio.sleep(0.005)
    return requests


async def _request_route(
    session: aiohttp.ClientSession, node: Node, path: str, zone: str, session_id: str
) -> str:
    """The URL to which a node redirects a viewer; empty if it does not."""
    url = f"{node.public_url}/v1/route?path={path}&zone={zone}&CMCD=sid%3D%22{session_id}%22"
    try:
        async with session.get(url, allow_redirects=False) as response:
            return response.headers.get("Location", "")
    except aiohttp.ClientError, TimeoutError, OSError:
        return ""


def _channel_path(rng: random.Random) -> str:
    return f"/channel/{rng.randrange(1000)}/500.m4s"
