"""Visits other nodes as viewers do, to find out whether they report their viewers (see `edge.gossip.trust`).

A node that reports too few viewers would attract more and more of them. When gossip doubts a node's reports, this node
requests a segment there as several new viewers, who must then show up in those reports.
"""

import asyncio
import logging
import secrets
import time
from collections.abc import Mapping
from dataclasses import dataclass

import aiohttp
from yarl import URL

from edge.gossip import GossipNode
from edge.gossip.trust.peer_monitor import VISITS
from edge.http_client import ClientTls, create_client

log = logging.getLogger(__name__)

CHECK_EVERY_S = 0.5
_TIMEOUT = aiohttp.ClientTimeout(total=3.0)
# A segment that does not exist: full nodes refuse new sessions, which begin with a playlist, but serve segments.
_SEGMENT = "edge-visit.m4s"
_SERVED = frozenset({200, 404})  # responses for which a node counts a viewer


@dataclass(eq=False, repr=False)
class LoadVisitor:
    """Makes the visits that the gossip engine asks for."""

    gossip: GossipNode  # the engine
    last_paths: Mapping[str, str]  # the path for which a viewer was last redirected to a node, by node
    tls: ClientTls  # how other nodes are verified

    async def run(self) -> None:
        """Work until cancelled."""
        while True:
            await asyncio.sleep(CHECK_EVERY_S)
            for name in self.gossip.trust.visits_due(time.monotonic()):
                await self._visit(name)

    async def _visit(self, name: str) -> None:
        """Request a segment from a node as `VISITS` new viewers, in a folder for which real ones were sent there."""
        node = self.gossip.view().node(name)
        path = self.last_paths.get(name)
        if node is None or not node.member.public or path is None:
            return
        try:
            url = URL(f"{node.member.public}{path.rpartition('/')[0]}/{_SEGMENT}", encoded=True)
            async with create_client(timeout=_TIMEOUT) as http:
                await asyncio.gather(*(self._request(http, name, url) for _ in range(VISITS)))
        except (aiohttp.ClientError, TimeoutError, ValueError) as error:
            log.info("%s reports fewer viewers than were sent there, and cannot be checked: %s", name, error)

    async def _request(self, http: aiohttp.ClientSession, name: str, url: URL) -> None:
        """Be one new viewer. If the node has served them, gossip expects them in its reports."""
        viewer = secrets.token_hex(8)
        headers = {"CMCD-Session": f'sid="{viewer}"'}
        ssl = self.tls.context
        host = self.tls.name if url.scheme == "https" else None
        async with http.get(
            url, headers=headers, allow_redirects=False, ssl=ssl, server_hostname=host
        ) as response:
            if response.status in _SERVED:
                self.gossip.trust.on_visit(name, viewer, time.monotonic())
