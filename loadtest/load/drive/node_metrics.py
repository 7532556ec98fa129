"""What the nodes themselves say at their admin ports: requests to the origin, and what limits their viewers."""

import asyncio
from collections.abc import Sequence
from typing import Self

import aiohttp
from prometheus_client.parser import text_string_to_metric_families
from prometheus_client.samples import Sample

from edge.model import ConfigError
from edge.player.access import without_secrets
from loadtest.load.nodes.client import http_client

_ORIGIN_REQUESTS, _SAFE_LOAD = "edge_origin_requests_total", "edge_safe_load_viewers"
_EVERY_S = 5.0


class OriginCount:
    """Counts the nodes' requests to origins within its context, also those of nodes that restart."""

    def __init__(self, admin_urls: Sequence[str]) -> None:
        self._urls = admin_urls
        self._last: dict[str, float] = {}
        self._polling: asyncio.Task[None]
        self.requests: float | None = None  # None: no node has answered twice

    async def __aenter__(self) -> Self:
        await self._read()
        self._polling = asyncio.create_task(self._poll())
        return self

    async def __aexit__(self, *_: object) -> None:
        self._polling.cancel()
        await self._read()

    async def _poll(self) -> None:
        while True:
            await asyncio.sleep(_EVERY_S)
            await self._read()

    async def _read(self) -> None:
        for url, samples in zip(self._urls, await _read_all(self._urls, _ORIGIN_REQUESTS), strict=True):
            if samples:
                total = sum(one.value for one in samples)
                if (last := self._last.get(url)) is not None:
                    self.requests = (self.requests or 0.0) + (total - last if total >= last else total)
                self._last[url] = total


async def check_nodes(admin_urls: Sequence[str]) -> None:
    """Raise ConfigError unless each URL has the metrics of a node."""
    for url, samples in zip(admin_urls, await _read_all(admin_urls, _SAFE_LOAD), strict=True):
        if not samples:
            problem = f"{without_secrets(url)}/metrics does not answer with the metrics of a node"
            raise ConfigError("--admin", problem, "give a node's admin port, such as http://10.0.0.1:7701")


async def read_limits(admin_urls: Sequence[str]) -> list[tuple[str, float]]:
    """For each node that answers, the resource that limits its viewers, and their number."""
    every = await _read_all(admin_urls, _SAFE_LOAD)
    return [(one.labels.get("binding", ""), one.value) for samples in every for one in samples]


async def _read_all(admin_urls: Sequence[str], name: str) -> list[list[Sample]]:
    async with http_client() as session:
        return await asyncio.gather(*(_read_samples(session, url, name) for url in admin_urls))


async def _read_samples(session: aiohttp.ClientSession, admin_url: str, name: str) -> list[Sample]:
    """Empty if the node does not answer."""
    try:
        async with session.get(f"{admin_url}/metrics") as response:
            lines = [line for line in (await response.text()).splitlines() if line.startswith(name)]
        return [one for family in text_string_to_metric_families("\n".join(lines)) for one in family.samples]
    except aiohttp.ClientError, TimeoutError, OSError, ValueError:
        return []
