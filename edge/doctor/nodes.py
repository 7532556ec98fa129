"""Asks nodes how they see this machine's requests, and for their time."""

from typing import NamedTuple

import msgspec

from edge.doctor.transport import Reply
from edge.doctor.urls import origin_of
from edge.doctor.viewer import Viewer
from edge.public.viewers.echo import ECHO_PATH, Echo

_PREFIX_SEGMENTS_MAX = 2


class NodeAnswer(NamedTuple):
    """The answer of a node."""

    echo: Echo
    reply: Reply

    @property
    def ahead_s(self) -> float:
        """How far its clock is ahead of this machine's, give or take `error_s`."""
        return self.echo.time - self.reply.sent_at - self.error_s

    @property
    def error_s(self) -> float:
        """Half the time that the request took."""
        return self.reply.duration_s / 2


class Nodes:
    """The nodes that were asked."""

    def __init__(self, viewer: Viewer) -> None:
        self._viewer = viewer
        self._by_base: dict[str, NodeAnswer | None] = {}
        self._by_origin: dict[str, NodeAnswer | None] = {}
        self._statuses: dict[str, int] = {}

    @property
    def answers(self) -> list[NodeAnswer]:
        """All answers so far."""
        return [node for node in self._by_base.values() if node]

    async def ask(self, base: str, source: str) -> NodeAnswer | None:
        """Ask the node with a public URL, once. None if it does not answer as a node of this version does."""
        if base not in self._by_base:
            reply = await self._viewer.request("GET", base + ECHO_PATH, {}, source)
            self._statuses[base] = reply.status if reply else 0
            try:
                self._by_base[base] = (
                    NodeAnswer(msgspec.json.decode(reply.body, type=Echo), reply) if reply else None
                )
            except msgspec.DecodeError, ValueError, RecursionError:
                self._by_base[base] = None
        return self._by_base[base]

    def status_at(self, base: str) -> int:
        """The status of the response to `ask`; 0 if there was none."""
        return self._statuses.get(base, 0)

    async def behind(self, url: str) -> NodeAnswer | None:
        """Ask the node that has answered for the URL of an object. A proxy may remove a prefix of its path."""
        if (origin := origin_of(url)) not in self._by_origin:
            self._by_origin[origin] = None
            folders = url.partition("?")[0].split("/")[3:-1][:_PREFIX_SEGMENTS_MAX]
            for count in range(len(folders) + 1):
                if found := await self.ask("/".join([origin, *folders[:count]]), "a playlist"):
                    self._by_origin[origin] = found
                    break
        return self._by_origin[origin]
