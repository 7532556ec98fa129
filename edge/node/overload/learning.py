"""Gives `edge.decide.overload.learning` a reading each second, and passes on what it has learned.

A learned limit is an order of its node. So other nodes know it, and it outlasts restarts.
"""

import asyncio
import time
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass

from edge.cache.base import NodeCache
from edge.config.checks import is_loopback
from edge.decide.orders.table import BANDWIDTHS
from edge.decide.overload import common_link, learning
from edge.decide.overload.caps import CapReason
from edge.decide.overload.common_link import LearnedLimit
from edge.decide.overload.learning import Bandwidth, Reading
from edge.decide.overload.summary import format_mbps
from edge.gossip import GossipNode
from edge.model import Address, Durable, GossipEvent
from edge.net.machine import interface_kbps
from edge.node.orders.events import DurableEvents
from edge.node.viewers.health import HealthMonitor
from edge.public.overload.protection import Overload
from edge.state.bounded import BoundedDict

_LIMITS_MAX = 4096


@dataclass(eq=False, repr=False, kw_only=True)
class BandwidthLearner:
    """Learns the bandwidth of a node that has no `admission.kbps`."""

    gossip: GossipNode
    overload: Overload  # counts the bytes, and applies the limit
    health: HealthMonitor  # knows which viewers slow down
    cache: NodeCache  # knows the faults of origins
    events: DurableEvents
    orders_max: int  # limits in the event log, which must keep room for operators' orders
    on_event: Callable[[GossipEvent], None]

    def __post_init__(self) -> None:
        config = self.overload.config
        # Viewers on this machine pass no network card. And a count that is set stands for the bandwidth at first.
        is_local = is_loopback(Address.parse(config.public.bind, "public.bind").host)
        self.known = Bandwidth(0 if is_local or config.node.capacity else interface_kbps())
        self._name = self.gossip.member.name
        self._limits = BoundedDict[str, LearnedLimit](_LIMITS_MAX)  # by node
        self._readings = deque[Reading](maxlen=learning.READINGS_KEPT)
        self._read_at = time.monotonic()
        self._bytes_total = 0  # at that time
        self.events.subscribe(BANDWIDTHS, self._on_order)

    async def run(self) -> None:
        """Call `update` each second until cancelled, unless the bandwidth is set."""
        while True:
            if not self.overload.config.admission.kbps:
                self.update(time.monotonic())
            await asyncio.sleep(1)

    def update(self, now: float) -> None:
        """Add the last second."""
        others = common_link.neighbours(self.gossip.view())
        stored_kbps = common_link.stored_kbps(self._limits, self._name, others)
        if stored_kbps != self.known.learned_kbps:
            self.known = self.known.with_learned(stored_kbps)
        self._readings.append(self._read(common_link.spare_kbps(others), now))
        before = self.known
        self.known = learning.learn(before, list(self._readings), now)
        self.overload.judge.bandwidth.set_limit(self.known)
        if self.known.learned_kbps != before.learned_kbps:
            limit = LearnedLimit(self._name, self.known.learned_kbps, common_link.count_serving(others))
            self._limits.put(self._name, limit)  # also if the log has no room for it
            self.events.try_to_create(BANDWIDTHS, limit, self.orders_max)
        if text := _describe(before, self.known):
            self.on_event(GossipEvent("shortage", self._name, text, now))

    def is_in_use(self, limit: LearnedLimit) -> bool:
        """Whether an order is worth renewing."""
        return limit.kbps > 0 and self.gossip.view().node(limit.node) is not None

    def _read(self, spare_kbps: float, now: float) -> Reading:
        traffic = self.overload.traffic
        sent_kbit = (traffic.bytes_total - self._bytes_total) * 8 / 1000
        elapsed_s = max(1.0, now - self._read_at)
        self._bytes_total = traffic.bytes_total
        self._read_at = now
        remedies = self.cache.remedies
        has_slow_origin = any(link.is_congested(now) for link in remedies.links.states.values())
        has_bad_origin = has_slow_origin or bool(remedies.outages.streams)
        # A cap because players stall may be due to the full link. Unlike the others, it does not hold the rate.
        caps = self.overload.caps
        is_capped = any(cap.reason != CapReason.QUALITY for cap in caps.at((caps.zone, "")))
        waiting, slowed = learning.slowed_shares(self.health.survey.slowdowns, self.gossip.member.isp)
        return Reading(
            kbps=sent_kbit / elapsed_s,
            viewers=traffic.viewer_count(now),
            waiting=waiting,
            slowed=slowed,
            is_explained=self.overload.judge.is_strained or has_bad_origin or is_capped,
            is_full=self.overload.judge.bandwidth.is_full,
            spare_kbps=spare_kbps if self.known.learned_kbps else 0.0,
        )

    def _on_order(self, event: Durable) -> None:
        if limit := BANDWIDTHS.read(event):
            self._limits.put(limit.node, limit)


def _describe(before: Bandwidth, after: Bandwidth) -> str:
    """What operators should know of a change; empty if nothing."""
    if after.kbps == before.kbps:
        begins_trial = after.is_trying and not before.is_trying
        return f"tries whether its link carries more than {format_mbps(after.kbps)}" if begins_trial else ""
    if before.kbps and not 0 < after.kbps < before.kbps:
        outcome = f"its limit is now {format_mbps(after.kbps)}" if after.kbps else "it knows no limit now"
        return f"has sent more than {format_mbps(before.kbps)}, so {outcome}"
    return f"has learned that its link carries {format_mbps(after.kbps)}: more viewers brought no more bytes"
