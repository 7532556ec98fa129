"""Checks once a second whether nginx answers, and reads its number of connections (`stub_status`) and its services."""

import asyncio
import re

import aiohttp

from edge.http_client import create_client

PATH = "/status"
SERVICES_HEADER = "Edge-Services"
POLL_INTERVAL_S = 1.0
_TIMEOUT_S = 1.0
_CONNECTIONS = re.compile(r"Active connections:\s*(\d+)")


class StubStatus:
    """The latest status of nginx.

    Args:
        address: host:port of nginx's status server.
    """

    def __init__(self, address: str) -> None:
        self._url = f"http://{address}{PATH}"
        self.is_up = False
        self.connections = 0  # open ones, including the one of this request
        self.services = ""  # version of the services that nginx knows

    async def run(self) -> None:
        """Update the status until cancelled."""
        timeout = aiohttp.ClientTimeout(total=_TIMEOUT_S)
        async with create_client(timeout=timeout) as http:
            while True:
                await self._update(http)
                await asyncio.sleep(POLL_INTERVAL_S)

    async def _update(self, http: aiohttp.ClientSession) -> None:
        try:
            async with http.get(self._url) as response:
                connections = _CONNECTIONS.search(await response.text(errors="replace"))
                self.services = response.headers.get(SERVICES_HEADER, "")
        except (aiohttp.ClientError, TimeoutError):
            connections = None
        self.is_up = connections is not None
        self.connections = int(connections[1]) if connections else 0
