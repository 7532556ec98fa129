"""HTTP requests to nodes, and waiting until they are ready."""

import asyncio
import http.client
import ssl
import time
import urllib.request
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path
from typing import Any

import aiohttp

from edge.http_client import create_client
from loadtest.load.nodes.cluster import Node

_JOIN_S = 60.0
_SERVE_S = 20.0


def http_client(
    total_s: float = 5.0, connect_s: float = 1.0, source: tuple[str, int] | None = None
) -> aiohttp.ClientSession:
    """A session without a limit of connections and without cookies, as many separate viewers would be."""
    return create_client(
        connector=aiohttp.TCPConnector(limit=0, local_addr=source),
        timeout=aiohttp.ClientTimeout(total=total_s, sock_connect=connect_s),
    )


@asynccontextmanager
async def http_clients(total_s: float = 5.0) -> AsyncIterator[Sequence[aiohttp.ClientSession]]:
    """32 sessions, each with its own loopback address.

    Viewers who receive little data must share them: a node counts only 16 such viewers at one address.
    """
    async with AsyncExitStack() as stack:
        sources = [(f"127.0.1.{number}", 0) for number in range(1, 33)]
        yield [await stack.enter_async_context(http_client(total_s, total_s, source)) for source in sources]


async def wait_until_joined(nodes: Sequence[Node]) -> None:
    """Wait until each node knows the load of every other one; raises TimeoutError after 60 s."""
    deadline = time.monotonic() + _JOIN_S
    async with http_client() as session:
        for node in nodes:
            while len(await known_loads(session, node)) < len(nodes):
                if time.monotonic() > deadline:
                    raise TimeoutError(
                        f"{node.name} does not know all {len(nodes)} nodes after {_JOIN_S:.0f} s"
                    )
                await asyncio.sleep(0.1)


async def known_loads(session: aiohttp.ClientSession, node: Node) -> dict[str, float]:
    """Viewers over capacity of each live member, as one node knows it; empty if that node does not answer."""
    try:
        async with session.get(f"{node.admin_url}/v1/members") as response:
            members = (await response.json())["members"]
    except aiohttp.ClientError, TimeoutError, OSError:
        return {}
    return {one["name"]: one["load"]["ratio"] for one in members if one["status"] == "alive" and one["load"]}


async def post(session: aiohttp.ClientSession, url: str, body: Mapping[str, Any]) -> bool:
    """Whether the node accepted a JSON request."""
    try:
        async with session.post(url, json=body) as response:
            return response.ok
    except aiohttp.ClientError, TimeoutError, OSError:
        return False


def fetch(url: str, ca_file: Path | None = None) -> bytes:
    """The body at a URL; raises OSError if the server does not answer with a 2xx status.

    With `https`, `ca_file` has the certificate of the authority.
    """
    tls = ssl.create_default_context(cafile=ca_file) if ca_file else None
    with urllib.request.urlopen(url, timeout=_SERVE_S, context=tls) as response:  # noqa: S310  (a server started here)
        body: bytes = response.read()
    return body


def wait_until_served(url: str, ca_file: Path | None = None) -> str:
    """Request a URL until it was answered three times, so that it is cached; raises TimeoutError after 20 s."""
    deadline, answers = time.monotonic() + _SERVE_S, 0
    while answers < 3:
        if time.monotonic() > deadline:
            raise TimeoutError(f"{url} was not served within {_SERVE_S:.0f} s")
        try:
            fetch(url, ca_file)
            answers += 1
        except OSError, http.client.HTTPException:
            time.sleep(0.05)
    return url
