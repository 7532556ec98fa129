"""Asks other nodes for the bitrates of streams whose sessions have begun there.

A multivariant playlist or an MPD lists the bitrates. A viewer who is routed or steered here got that file from another
node. Without the bitrates, this node could neither tell how many viewers fit, nor pace their segments.
"""

import asyncio
import math
import time
from collections import Counter
from dataclasses import dataclass
from typing import Annotated
from urllib.parse import quote, unquote

from msgspec import Meta, Struct

from edge.cache.base import NodeCache
from edge.http.keys import path_of
from edge.node.member_queries import MemberQueries
from edge.node.viewers.census import CensusTaker
from edge.public.overload.ladders import Ladder
from edge.public.overload.protection import Overload
from edge.state.bounded import BoundedDict
from edge.state.overload.traffic import CLIENTS_MIN
from edge.state.viewers.usage import OTHER

_QUESTION = "bitrates"
_EVERY_S = 0.5
_KNOWN_S = 60.0  # after which the encoder may have other bitrates
_RETRY_S = 10.0  # some streams have only one rendition, so nobody ever knows theirs
_STREAMS_MAX = 1024
_LADDERS_MAX = 4  # of one stream, as for phones and television sets


class _Answer(Struct):
    range_kbps: tuple[Annotated[int, Meta(ge=0)], Annotated[int, Meta(ge=0)]]  # 0: unknown
    ladders: Annotated[dict[str, Ladder], Meta(max_length=_LADDERS_MAX)]  # by target


@dataclass(eq=False, repr=False)
class BitrateFinder:
    """Asks for the bitrates of the streams that this node's viewers watch, and answers the questions of others."""

    overload: Overload  # keeps them
    census: CensusTaker  # knows what viewers watch
    cache: NodeCache  # knows the stream of a playlist
    queries: MemberQueries

    def __post_init__(self) -> None:
        self._due_at = BoundedDict[str, float](_STREAMS_MAX)  # stream → when to ask again
        self.queries.handlers[_QUESTION] = self._answer

    async def run(self) -> None:
        """Ask about one stream at a time, that with most viewers first; until cancelled."""
        while True:
            await asyncio.sleep(_EVERY_S)
            now = time.monotonic()
            # One client may have got a playlist with other bitrates than all others, by a query.
            clients = Counter(map(self._stream_of, self.overload.session_bitrates.targets(now - _KNOWN_S)))
            unknown = [
                (viewers, stream)
                for stream, viewers in self.census.requested.items()
                if stream != OTHER
                and clients[stream] < min(CLIENTS_MIN, viewers)
                and now >= self._due_at.get(stream, -math.inf)
            ]
            if unknown:
                await self._ask(*max(unknown))

    async def _ask(self, viewers: int, stream: str) -> None:
        answers = await self.queries.ask_some(_QUESTION, quote(stream), _Answer)
        known = [answer for answer in answers if all(answer.range_kbps)]
        now = time.monotonic()
        self._due_at.put(stream, now + (_KNOWN_S if known else _RETRY_S))
        if not known:
            return
        answer = sorted(known, key=lambda answer: answer.range_kbps)[(len(known) - 1) // 2]  # the median
        self.overload.session_bitrates.add_remote(stream, answer.range_kbps, viewers, now)
        for target, ladder in answer.ladders.items():
            self.overload.ladders.learn(target, ladder)

    async def _answer(self, argument: str) -> _Answer:
        def is_asked_for(target: str) -> bool:
            return bool(target) and self._stream_of(target) == unquote(argument)

        lowest_kbps, highest_kbps = self.overload.session_bitrates.mean_kbps(is_asked_for)
        playlists = self.overload.ladders.playlists
        # The shortest targets have no query of a single viewer.
        targets = sorted(filter(is_asked_for, playlists), key=len)[:_LADDERS_MAX]
        return _Answer(
            (round(lowest_kbps), round(highest_kbps)), {target: playlists[target] for target in targets}
        )

    def _stream_of(self, target: str) -> str:
        return self.cache.streams.name_of(path_of(target))
