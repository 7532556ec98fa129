"""The count of the cluster's viewers by stream, for people to read. Admission and routing do not depend on it.

In each interval, every node asks the same one for the result. That one asks all for their counts, once. It keeps
nothing between intervals, so any other node can take its place. A node that gets no result counts by itself.

A node's part is its share of the distinct viewers. A viewer who uses two nodes counts a half at each, so the parts of
all nodes add up to the census.
"""

import asyncio
import hmac
import math
import random
import time
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass
from typing import NamedTuple
from urllib.parse import quote, unquote

from msgspec.structs import replace

from edge.decide.viewers.census import (
    EVERY_S,
    MOVE_S,
    Census,
    Part,
    add_up,
    bridge_restart,
    counted_nodes,
    divide,
    interval_s,
    select,
)
from edge.gossip import GossipNode
from edge.node.member_queries import MemberQueries
from edge.public.port.front import FrontCache
from edge.public.viewers.health import HealthMeter
from edge.state.overload.traffic import Traffic
from edge.state.viewers.counts import Count, Sampling, Selection, ViewerCounts
from edge.state.viewers.usage import Usage

_RESULT = "census"
_COUNTS = "counts"
_CLOCK_ERROR_S = 0.2  # between nodes; with more, a node gets the result of the interval before
_TIMEOUT_SHARE = 0.75  # of an interval, for the counts
_MISSED_MAX = 2  # for so many intervals a node keeps its part, while another one takes over


class _Result(NamedTuple):
    census: Census
    own: Part | None  # of the node that has asked; None: its counts were late


@dataclass(eq=False, repr=False)
class CensusTaker:
    """Takes the census at one node, and answers the questions of the others."""

    gossip: GossipNode  # has the state of the cluster, and its clock
    queries: MemberQueries  # asks the other members
    traffic: Traffic  # counts bytes
    meter: HealthMeter  # counts the viewers of this process
    front: FrontCache | None  # counts those of other processes, if there is one
    on_usage: Callable[[Usage], None]  # gets what viewers have watched

    def __post_init__(self) -> None:
        self._name = self.gossip.member.name
        self.cluster = Census()  # the census that is shown
        self.latest = Census()  # it is newer while the viewers of a lost node move
        self.own = Part()  # this node's part of it
        self.requested = Counter[str]()  # this node's clients by stream, also the new ones
        self._complete_at = -math.inf  # when `cluster` was last replaced by a new census
        self._missed = 0  # intervals in a row without a part
        self._reported_at = time.monotonic()  # when `on_usage` was last told
        self._collecting = asyncio.Lock()  # held while this node asks all others for their counts
        self._collected_in = -1  # the number of the interval in which it last did
        self._collected = (Census(), dict[str, Part]())  # the result, with the part of each node
        self.queries.handlers[_RESULT] = lambda name: self._result_for(unquote(name))
        self.queries.handlers[_COUNTS] = lambda numbers: self.count(Selection(*map(int, numbers.split(","))))

    @property
    def replaces_gossip(self) -> bool:
        """Whether `cluster` has the better totals. A very large cluster is counted seldom, so gossip is newer."""
        return bool(self.cluster.counted) and interval_s(self.gossip.view()) == EVERY_S

    @property
    def secret(self) -> int:
        """See `Selection`. All nodes must hash alike, so it is derived from a key of the cluster."""
        key = min(self.gossip.keys.ring.keys)  # it changes at most once in a rotation
        return int.from_bytes(hmac.digest(key, b"samples of viewers", "sha256")[:4])

    @property
    def watching(self) -> int:
        """The viewers of the cluster."""
        if self.replaces_gossip:
            return self.cluster.watching
        return sum(node.viewers for node in self.gossip.view().alive)

    async def run(self) -> None:
        """Take a census in each interval until cancelled."""
        stagger = random.random()  # many nodes must not ask at once
        while True:
            every_s = interval_s(self.gossip.view())
            # Ask just after an interval begins. In a large cluster, whose intervals are longer, spread the questions.
            offset_s = _CLOCK_ERROR_S + stagger * (every_s - EVERY_S)
            await asyncio.sleep(every_s - self._wall_s() % every_s + offset_s)
            await self._update(every_s)

    async def count(self, selection: Selection) -> ViewerCounts:
        """The viewers of all processes of this node."""
        sampling = Sampling(self.traffic.viewers.share, self.secret)
        counts = await self.front.count_viewers(selection, sampling) if self.front else []
        counts.append(self.meter.count(selection, sampling, time.monotonic()))
        total = ViewerCounts(*map(Count.merge, zip(*counts, strict=True)))
        self.requested = total.watching.clients()
        return total

    def report_usage(self) -> None:
        """Give `on_usage` what viewers have watched since the last call."""
        now = time.monotonic()
        start_s = self.gossip.wall_s(self._reported_at)
        self._reported_at = now
        self.on_usage(Usage(start_s, self.gossip.wall_s(now), self.own.watching, self.traffic.sent.take()))

    async def _update(self, every_s: float) -> None:
        """Get the result of this interval. A node that has been left out for too long counts its viewers alone."""
        result = await self._ask(every_s + 1)
        view = self.gossip.view()
        self._set_cluster(result.census if result else add_up(view, {self._name: self.own}, {}))
        self.latest = result.census if result else self.latest
        if result and result.own:
            self._missed = 0
            self._set_own(bridge_restart(result.own, result.census, self.cluster, view))
        else:
            self._missed += 1
        if self._missed > _MISSED_MAX:
            counts = {self._name: await self.count(select(view.alive, self.secret))}
            self._set_own(divide(counts, self.traffic.viewers.share)[self._name])

    async def _ask(self, timeout_s: float) -> _Result | None:
        """Ask the collecting node, which may be this one; None if it does not answer."""
        nodes = counted_nodes(self.gossip.view())
        if not nodes or nodes[0].name == self._name:
            return await self._result_for(self._name)
        answers = await self.queries.ask(nodes[:1], _RESULT, quote(self._name), _Result, timeout_s)
        return answers.get(nodes[0].name)

    def _set_cluster(self, census: Census) -> None:
        """Show a new census. If a busy node has gone, keep the old viewers for `MOVE_S`, while they move to others."""
        now = time.monotonic()
        if not census.lacks_node_of(self.cluster) or now >= self._complete_at + MOVE_S:
            self.cluster = census
            self._complete_at = now
        else:
            self.cluster = replace(self.cluster, refused=census.refused)

    def _set_own(self, own: Part) -> None:
        self.report_usage()  # of the former part
        self.own = own

    async def _result_for(self, node: str) -> _Result:
        """The result for a node. The first question in an interval collects the counts, and later ones share them."""
        interval = int(self._wall_s() // interval_s(self.gossip.view()))
        async with self._collecting:
            if interval != self._collected_in:
                self._collected = await self._collect()
                self._collected_in = interval
        census, parts = self._collected
        return _Result(census, parts.get(node))

    async def _collect(self) -> tuple[Census, dict[str, Part]]:
        """Ask all nodes for their counts. Return the census, and the part of each node that has answered."""
        view = self.gossip.view()
        nodes = counted_nodes(view)
        others = [node for node in nodes if node.name != self._name]
        selection = select(nodes, self.secret)
        numbers = ",".join(map(str, selection))
        own, answers = await asyncio.gather(
            self.count(selection),
            self.queries.ask(others, _COUNTS, numbers, ViewerCounts, _TIMEOUT_SHARE * interval_s(view)),
        )
        counts = {self._name: own} | answers
        parts = divide(counts, self.traffic.viewers.share)
        return add_up(self.gossip.view(), parts, counts), parts

    def _wall_s(self) -> float:
        return self.gossip.wall_s(time.monotonic())
