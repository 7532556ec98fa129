"""Asks other nodes for the streams of objects whose playlists this node has not seen.

That happens after a start, and if viewers get their playlists from another node.

A track is a rendition of a stream. A `TrackLink` says to which stream an object belongs.
"""

import asyncio
import time
from collections.abc import Sequence

from edge.cache.base import NodeCache
from edge.cache.tracks import UNKNOWN_MAX, TrackLink
from edge.node.member_queries import MemberQueries, is_serving
from edge.state.token_bucket import TokenBucket
from edge.state.view import NodeView

_QUESTION = "tracks"
_CHECK_EVERY_S = 0.25
# Some objects belong to no stream, so the questions may never end.
_ROUNDS_PER_S = 0.1
_ROUNDS_AT_ONCE = 16
_SEPARATOR = "?"  # no path has it
_LATEST_TRACKS = ()  # in place of paths: each node names the tracks that it has used last


class UnknownTracks:
    """Asks other nodes which streams objects belong to, and answers their questions."""

    def __init__(self, cache: NodeCache, queries: MemberQueries) -> None:
        self._cache = cache
        self._queries = queries
        queries.handlers[_QUESTION] = self._answer

    async def run(self) -> None:
        """Ask other nodes about the objects whose stream is unknown, at a limited rate, until cancelled.

        At the start, if others have viewers, it first learns the tracks that they have used last.
        """
        rounds = TokenBucket(_ROUNDS_PER_S, _ROUNDS_AT_ONCE, time.monotonic())
        while not self._others():  # noqa: ASYNC110
            await asyncio.sleep(_CHECK_EVERY_S)
        if any(node.viewers for node in self._others()):
            await self._ask(_LATEST_TRACKS)
        while True:
            await asyncio.sleep(_CHECK_EVERY_S)
            if (paths := self._cache.streams.tracks.take_unknown()) and rounds.take(time.monotonic()):
                await self._ask(paths)

    def _others(self) -> list[NodeView]:
        return [node for node in self._queries.others() if is_serving(node)]

    async def _ask(self, paths: Sequence[str]) -> None:
        """Learn the streams of some paths, or of `_LATEST_TRACKS`, from a few random nodes."""
        for links in await self._queries.ask_some(_QUESTION, _SEPARATOR.join(paths), dict[str, TrackLink]):
            self._cache.add_links(links)

    async def _answer(self, paths: str) -> dict[str, TrackLink]:
        tracks = self._cache.streams.tracks
        return tracks.links_to(paths.split(_SEPARATOR)[:UNKNOWN_MAX]) if paths else tracks.latest_links()
