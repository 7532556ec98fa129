"""Viewers whose requests a proxy spreads over the nodes of a zone address count once, and get one bitrate cap.

The nodes ask each other for samples of their viewers, which are too large for gossip.

A zone address is one URL that leads to all nodes of a zone. A sample has the lowest hashes of a node's viewers. From
their overlap follows the node's share: 0.5 if each of its viewers also uses one other node.
"""

import asyncio
import hmac
import math
import time
from dataclasses import dataclass
from typing import Annotated, NamedTuple

import msgspec

from edge.decide.overload.caps import CapReason
from edge.decide.routing.zone_address import own_share, sharing_address
from edge.gossip import GossipNode
from edge.node.member_queries import MemberQueries
from edge.public.overload.protection import Overload
from edge.public.port.front import FrontCache
from edge.state.overload.traffic import Traffic
from edge.state.viewers.active import SAMPLE_SIZE, Sampling, ViewerSample

EVERY_S = 1.0
ASKED_MAX = 8  # nodes in one round; in a larger zone they take turns
_QUESTION = "viewers"
_ANSWER_S = 3.0
# An answer counts until the next one. Without it, the viewers of a busy node would count twice.
_KEPT_S = 60.0
_SPREAD_SHARE = 0.9  # below this share, the viewers of this node use others as well


class _Answer(msgspec.Struct):
    hashes: Annotated[list[int], msgspec.Meta(max_length=SAMPLE_SIZE)]
    cap_kbps: Annotated[int, msgspec.Meta(gt=0)] | None  # that the node has set because of its own shortage


class _Known(NamedTuple):
    at: float
    answer: _Answer
    own_before: ViewerSample  # this node's sample of the round before


@dataclass(eq=False, repr=False)
class SharedViewers:
    """Compares this node's viewers with those of the others."""

    gossip: GossipNode  # has the state of the cluster, and its keys
    queries: MemberQueries  # asks the other members
    traffic: Traffic  # counts viewers
    overload: Overload  # has the bitrate caps
    front: FrontCache | None  # counts viewers too, if there is one

    def __post_init__(self) -> None:
        self.share = 1.0  # for how much each viewer counts here
        self._sample = ViewerSample()  # this node's latest sample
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
        self._take_sample()
        await self._ask_others(earlier, time.monotonic())
        known = self._known.values()
        answers = [other.answer for other in known]
        # Viewers who came after the oldest answer would seem to use only this node, so they get no weight.
        settled = min(known, key=lambda other: other.at).own_before if known else earlier
        own = {viewer: weight if viewer in settled else 0.0 for viewer, weight in self._sample.items()}
        self.share = own_share(own, [answer.hashes for answer in answers]) or self.share
        # If this node's viewers also use others, it applies the lowest cap of these, so that they get one cap.
        caps = [answer.cap_kbps for answer in answers if answer.cap_kbps]
        self.overload.caps.set_for_node(
            CapReason.SHARED, min(caps, default=None) if self.share < _SPREAD_SHARE else None
        )

    async def _ask_others(self, own_before: ViewerSample, now: float) -> None:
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

    def _take_sample(self) -> None:
        """Give the share to all processes that count viewers, and merge their samples."""
        # All nodes must hash alike, so the secret of the hash is derived from a key of the cluster.
        key = min(self.gossip.keys.ring.keys)  # it changes at most once in a rotation
        secret = int.from_bytes(hmac.digest(key, b"samples of viewers", "sha256")[:4])
        sampling = Sampling(self.share, secret)
        merged = self.traffic.sample_viewers(sampling, time.monotonic())
        for sample in self.front.sample_viewers(sampling) if self.front else ():
            merged |= sample
        self._sample = dict(sorted(merged.items())[:SAMPLE_SIZE])

    async def _answer(self, _: str) -> _Answer:
        return _Answer(list(self._sample), self.overload.policy.cap_kbps)
