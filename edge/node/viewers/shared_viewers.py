"""Viewers whose requests a proxy spreads over the nodes of a zone address count once, and get one bitrate cap.

The nodes ask each other for samples of their viewers, which are too large for gossip.

A zone address is one URL that leads to all nodes of a zone. A sample has the lowest hashes of a node's viewers. From
their overlap follows the node's share: 0.5 if each of its viewers also uses one other node.
"""

import asyncio
import math
import time
from collections.abc import Container
from dataclasses import dataclass
from typing import Annotated, NamedTuple

import msgspec

from edge.decide.overload.caps import CapReason
from edge.decide.routing.zone_address import own_share, sharing_address
from edge.gossip import GossipNode
from edge.node.member_queries import MemberQueries
from edge.node.viewers.census import CensusTaker
from edge.public.overload.protection import Overload
from edge.state.viewers.active import Viewers
from edge.state.viewers.counts import HASHES, LISTED_MAX, Selection

EVERY_S = 1.0
ASKED_MAX = 8  # nodes in one round; in a larger zone they take turns
_QUESTION = "viewers"
_ANSWER_S = 3.0
# An answer counts until the next one. Without it, the viewers of a busy node would count twice.
_KEPT_S = 60.0
_SPREAD_SHARE = 0.9  # below this share, the viewers of this node use others as well


class _Answer(msgspec.Struct):
    hashes: Annotated[list[int], msgspec.Meta(max_length=LISTED_MAX)]
    cap_kbps: Annotated[int, msgspec.Meta(gt=0)] | None  # that the node has set because of its own shortage


class _Known(NamedTuple):
    at: float
    answer: _Answer
    own_before: Container[int]  # this node's sample of the round before


@dataclass(eq=False, repr=False)
class SharedViewers:
    """Compares this node's viewers with those of the others."""

    gossip: GossipNode  # has the state of the cluster
    queries: MemberQueries  # asks the other members
    census: CensusTaker  # lists the viewers of this node
    viewers: Viewers  # gets the share
    overload: Overload  # has the bitrate caps

    def __post_init__(self) -> None:
        self._sample = dict[int, float]()  # the hashes that this node has listed last, with their weights
        self._known: dict[str, _Known] = {}  # node → its latest answer
        self._asked_at: dict[str, float] = {}  # node → when it was last asked
        self.queries.handlers[_QUESTION] = self._answer

    async def run(self) -> None:
        """Compare every `EVERY_S` until cancelled."""
        while True:
            await asyncio.gather(self._compare(), asyncio.sleep(EVERY_S))

    async def _compare(self) -> None:
        """One round: take a sample, ask others for theirs, and conclude the share and the common bitrate cap."""
        earlier = self._sample
        count = await self.census.count(Selection(self.census.secret, HASHES))
        self._sample = {client.hashed: client.weight for client in count.watching.listed}
        await self._ask_others(earlier, time.monotonic())
        known = self._known.values()
        answers = [other.answer for other in known]
        # Viewers who came after the oldest answer would seem to use only this node, so they get no weight.
        settled = min(known, key=lambda other: other.at).own_before if known else earlier
        own = {viewer: weight if viewer in settled else 0.0 for viewer, weight in self._sample.items()}
        self.viewers.share = own_share(own, [answer.hashes for answer in answers]) or self.viewers.share
        # If this node's viewers also use others, it applies the lowest cap of these, so that they get one cap.
        caps = [answer.cap_kbps for answer in answers if answer.cap_kbps]
        self.overload.caps.set_for_node(
            CapReason.SHARED, min(caps, default=None) if self.viewers.share < _SPREAD_SHARE else None
        )

    async def _ask_others(self, own_before: Container[int], now: float) -> None:
        """Ask the nodes with viewers at this address, those that have waited longest first. Forget outdated answers.

        A node without viewers of its own has nothing to compare, and asks nobody.
        """
        others = [node for node in sharing_address(self.gossip.view()) if node.viewers]
        self._asked_at = {node.name: self._asked_at.get(node.name, -math.inf) for node in others}
        asked = sorted(others, key=lambda node: self._asked_at[node.name])[:ASKED_MAX] if self._sample else []
        self._asked_at |= dict.fromkeys((node.name for node in asked), now)
        answers = await self.queries.ask(asked, _QUESTION, "", _Answer, _ANSWER_S)
        self._known = {
            name: known
            for name, known in self._known.items()
            if name in self._asked_at and known.at > now - _KEPT_S
        }
        self._known |= {name: _Known(now, answer, own_before) for name, answer in answers.items()}

    async def _answer(self, _: str) -> _Answer:
        return _Answer(list(self._sample), self.overload.policy.cap_kbps)
