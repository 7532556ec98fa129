"""A node with one of the two cache backends, as the tests see it."""

import asyncio
from contextlib import closing, suppress
from dataclasses import dataclass

import aiohttp
from yarl import URL

from edge.app import Node
from edge.nginx.backend import NginxBackend
from http_client import Viewer
from nginx.site import not_stored
from wait import PATIENCE_S


@dataclass(frozen=True, slots=True)
class Subject:
    """A running node."""

    backend: str
    url: str
    node: Node
    http: aiohttp.ClientSession

    @property
    def sends_age(self):
        """Whether hits have an Age header. nginx cannot compute it; it sends the time of creation as Date."""
        return self.backend != "nginx"

    @property
    def detects_full_volume_late(self):
        """Whether responses can be truncated at first: nginx truncates a response that it cannot write to disk."""
        return self.backend == "nginx"

    @property
    def disk_full(self):
        """Whether the node reports a full disk."""
        name = "nginx_disk_full" if self.backend == "nginx" else "cache_disk_full"
        return bool(self.node.backend.figures().gauges[name])

    async def has_services(self):
        """Whether all parts have the current services."""
        if self.backend != "nginx":
            return True
        async with self.http.get(f"http://{self.node.config.nginx.status_bind}/status") as answer:
            return answer.headers.get("Edge-Services", "") == self.node.backend.files.services.version

    @property
    def not_stored(self):
        """Responses that were not stored because the disk was full."""
        if isinstance(self.node.backend, NginxBackend):
            return not_stored(self.node).get("full", 0)
        counters = self.node.cache.counters
        return counters.disk_errors.get("full", 0) + counters.disk_skipped.get("paused", 0)

    @property
    def stored(self):
        """Objects on disk, including those that wait to be written."""
        return self.node.backend.figures().tiers[-1].objects

    @property
    def written(self):
        """Objects that were written to disk; valid until the first one is removed."""
        return self.stored if self.backend == "nginx" else self.node.cache.counters.disk_written

    async def get(self, path, method="GET", **fields):
        """Send a request as a viewer."""
        return await Viewer(self.http, self.url).get(path, method, **fields)

    async def raw(self, path):
        """Return all bytes of a response until the connection is closed or reset."""
        url, received = URL(self.url), b""
        reader, writer = await asyncio.open_connection(url.host, url.port)
        writer.write(f"GET {path} HTTP/1.1\r\nHost: {url.host}\r\nConnection: close\r\n\r\n".encode())
        with closing(writer), suppress(ConnectionResetError):
            while piece := await asyncio.wait_for(reader.read(1 << 20), PATIENCE_S):
                received += piece
        return received
