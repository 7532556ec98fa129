"""Checks the demo's origin and nodes over HTTP."""

import asyncio
from collections.abc import Sequence
from typing import Any, NamedTuple

import aiohttp
import orjson

from edge.demo.cities import City
from edge.demo.ports import HOST, CityPorts
from edge.http_client import create_client

ANSWER_MAX_BYTES = 4 * 1024 * 1024
_TIMEOUT = aiohttp.ClientTimeout(total=1)


class DemoNode(NamedTuple):
    """One node of the running demo, and its city."""

    city: City
    ports: CityPorts

    @property
    def name(self) -> str:
        """Name of the city and of its node."""
        return self.city.name

    @property
    def admin(self) -> str:
        """URL of the admin port."""
        return f"http://{HOST}:{self.ports.admin}"

    @property
    def pages(self) -> tuple[str, str]:
        """The web origins of its live page."""
        return self.admin, f"http://localhost:{self.ports.admin}"

    @property
    def public(self) -> str:
        """URL of the public port."""
        return f"http://{HOST}:{self.ports.public}"


class HttpResult(NamedTuple):
    """An HTTP response; status 0 means that none came."""

    status: int
    body: bytes

    def json(self) -> dict[str, Any]:
        """The JSON object of a successful response, else an empty one."""
        try:
            data = orjson.loads(self.body) if self.status == 200 else None
        except orjson.JSONDecodeError:
            data = None
        return data if isinstance(data, dict) else {}


def http_session() -> aiohttp.ClientSession:
    """An HTTP session with a timeout of one second."""
    return create_client(timeout=_TIMEOUT)


async def fetch(session: aiohttp.ClientSession, url: str) -> HttpResult:
    """GET a URL; a failure gives status 0."""
    try:
        async with session.get(url) as response:
            if (response.content_length or 0) > ANSWER_MAX_BYTES:
                return HttpResult(0, b"")
            return HttpResult(response.status, await response.read())
    except aiohttp.ClientError, TimeoutError, OSError:
        return HttpResult(0, b"")


async def origin_problem(session: aiohttp.ClientSession, origin: str) -> str:
    """Why the origin is not ready; empty if it is."""
    url = origin + "/live/main.m3u8"
    status = (await fetch(session, url)).status
    if status == 200:
        return ""
    return f"{url} does not answer" if status == 0 else f"{url} answers {status}"


async def cluster_problem(session: aiohttp.ClientSession, nodes: Sequence[DemoNode]) -> str:
    """Why the cluster is not ready; empty if every node is ready and sees all others alive."""
    problems = await asyncio.gather(*(_node_problem(session, node, nodes) for node in nodes))
    return "; ".join(filter(None, problems))


async def _node_problem(session: aiohttp.ClientSession, node: DemoNode, nodes: Sequence[DemoNode]) -> str:
    ready = await fetch(session, node.admin + "/readyz")
    if ready.status == 0:
        return f"{node.name} does not answer at {node.admin}"
    if ready.status != 200:
        return f"{node.name} is not ready ({ready.body[:100].decode(errors='replace').strip()})"
    members = (await fetch(session, node.admin + "/v1/members")).json().get("members", [])
    alive = {member["name"] for member in members if member["status"] == "alive"}
    unseen = [other.name for other in nodes if other.name not in alive]
    return f"{node.name} does not see {', '.join(unseen)}" if unseen else ""


async def first_view(session: aiohttp.ClientSession, nodes: Sequence[DemoNode]) -> dict[str, Any]:
    """The view of the first node that answers; empty if none does."""
    for node in nodes:
        if view := (await fetch(session, node.admin + "/v1/view")).json():
            return view
    return {}


async def status_line(nodes: Sequence[DemoNode], viewers: dict[str, Any]) -> str:
    """The cluster's status in one line, with the viewers' counters."""
    async with http_session() as session:
        totals = (await first_view(session, nodes)).get("totals")
    if not totals:
        return "no node answers"
    line = (
        f"{totals['alive']} of {totals['members']} alive, {totals['streams']} viewers, "
        f"{totals['mbps']:.1f} Mb/s, {totals['rps']} requests/s"
    )
    if viewers:
        line += f"; viewers re-routed {viewers['rerouted']} times, stalled {viewers['stalls']}"
    return line
