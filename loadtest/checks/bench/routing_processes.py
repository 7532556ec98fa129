"""Viewers who are routed by eight real nodes: how even the loads are, and who is sent to a node that ends."""

import asyncio
import random
import signal
import time
from collections.abc import Sequence
from typing import NamedTuple

import aiohttp

from loadtest.checks.bench.servers import run_server
from loadtest.load.nodes.client import http_client, http_clients, known_loads, wait_until_joined
from loadtest.load.nodes.cluster import Node, run_nodes, zoned_settings
from loadtest.simulations.gossip.viewers import BACKGROUND, EVENT, SESSION_S, Imbalance

_NODES, _ZONES = 8, 2
_CAPACITY = 100
_RAMP_S, _STEADY_S = 10, 15
_REQUEST_EVERY_S = 3.0  # of a viewer
_EVENT_PATH = "/event/1000.m4s"
_CLIENTS = 8
_MEASURED_S = 4.0  # for each node that ends
_BEFORE_S = 0.5
_VICTIMS = 2


def measure_balance() -> Imbalance:
    """Fill 36% of the nodes, then let an event take 40% of the traffic within 10 s."""
    settings = zoned_settings(_NODES, _ZONES, {"node.capacity": str(_CAPACITY)})
    with run_server("plain_aiohttp") as origin, run_nodes(origin, settings) as nodes:
        return asyncio.run(_measure_balance(nodes))


async def _measure_balance(nodes: Sequence[Node]) -> Imbalance:
    await wait_until_joined(nodes)
    async with http_clients() as sessions:
        viewers, total = _Viewers(sessions, nodes), _NODES * _CAPACITY
        await viewers.arrive(total * BACKGROUND / _RAMP_S, 0.0, _RAMP_S)
        background_per_s, event_per_s = total * BACKGROUND / SESSION_S, total * EVENT / _RAMP_S
        arrivals_per_s = background_per_s + event_per_s
        ramp = await viewers.arrive(arrivals_per_s, event_per_s / arrivals_per_s, _RAMP_S)
        arrivals_per_s = total * (BACKGROUND + EVENT) / SESSION_S
        steady = await viewers.arrive(arrivals_per_s, EVENT / (BACKGROUND + EVENT), _STEADY_S)
        await viewers.leave()
    return Imbalance(tuple(ramp), tuple(steady))


class _Viewers:
    """Viewers who stay at the node to which they are redirected."""

    def __init__(self, sessions: Sequence[aiohttp.ClientSession], nodes: Sequence[Node]) -> None:
        self._sessions = sessions
        self._nodes = nodes
        self._rng = random.Random(1)
        self._tasks = set[asyncio.Task[None]]()

    async def arrive(self, per_s: float, event_share: float, seconds: float) -> list[float]:
        """Let viewers arrive; the largest load over the mean at the end of each second."""
        imbalances, start, count = list[float](), time.monotonic(), 0
        while (passed_s := time.monotonic() - start) < seconds:
            while count < passed_s * per_s:
                count += 1
                path = _EVENT_PATH if self._rng.random() < event_share else _channel_path(self._rng)
                task = asyncio.create_task(self._watch(path))
                self._tasks.add(task)
                task.add_done_callback(self._tasks.discard)
            if passed_s >= len(imbalances) + 1:
                loads = (await known_loads(self._sessions[0], self._nodes[0])).values()
                imbalances.append(max(loads) * len(loads) / max(1e-9, sum(loads)))
            await asyncio.sleep(0.01)
        return imbalances

    async def leave(self) -> None:
        """End all sessions."""
        tasks = list(self._tasks)
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)

    async def _watch(self, path: str) -> None:
        """One session: request a route, then the same segment again and again."""
        rng = self._rng
        session = rng.choice(self._sessions)
        session_id, zone = f"{rng.getrandbits(64):x}", f"zone-{rng.randrange(_ZONES)}"
        end = time.monotonic() + rng.expovariate(1 / SESSION_S)
        url = await _request_route(session, rng.choice(self._nodes), path, zone, session_id)
        while url and time.monotonic() < end:
            try:
                async with session.get(url) as response:
                    await response.read()
            except aiohttp.ClientError, TimeoutError, OSError:
                return
            await asyncio.sleep(_REQUEST_EVERY_S * rng.uniform(0.9, 1.1))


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
