"""Measures this node for its judge, and sends its load and its most requested segments to the cluster.

The judge (`edge.decide.overload.judge`) turns measurements into a capacity and a health. Strain is how near the
processes that serve viewers are to their limits, mainly of processor time.
"""

import asyncio
import math
import os
import time
from collections.abc import Callable
from dataclasses import dataclass, field

from msgspec.structs import replace

from edge.cache.base import NodeCache
from edge.decide.overload.judge import Strain
from edge.gossip import GossipNode
from edge.model import Load, WayIn
from edge.net.lag import LagMeter
from edge.net.machine import cores_limit
from edge.net.processor import ProcessorMeter, read_processes
from edge.node.overload.monsoon import MonsoonRunner
from edge.public.overload.protection import Overload
from edge.public.port.front import FrontCache

PUBLISH_EVERY_S = 0.1  # the gossip core sends the load only if it has changed
MEASURE_EVERY_S = 1.0
# Each segment changes the rates of a small audience. If that counted as news, gossip would never slow down.
_RATES_EVERY_S = 1.0


@dataclass(kw_only=True)
class LoadPublisher:
    """Publishes the load of one node."""

    node: GossipNode
    overload: Overload
    cache: NodeCache
    lag: LagMeter
    front: FrontCache | None
    lacks_connections: Callable[[int], bool]  # with so many viewers, if no cache is in front
    monsoon: MonsoonRunner
    pump: Callable[[], None]  # sends pending datagrams
    has_started: Callable[[], bool]  # False: it is too early for viewers
    way_in: Callable[[], WayIn | None]
    draining: bool = False  # True: other nodes send no viewers here
    _processor: ProcessorMeter = field(default_factory=ProcessorMeter)
    _cores: float = field(default_factory=cores_limit)
    _published: Load = field(default_factory=lambda: Load(0, 0, 0, 0, 0, 0))
    _published_at: float = -math.inf

    async def run(self) -> None:
        """Publish every `PUBLISH_EVERY_S` until cancelled."""
        while True:
            self.publish()
            await asyncio.sleep(PUBLISH_EVERY_S)

    async def measure(self) -> None:
        """Measure the strain every `MEASURE_EVERY_S` until cancelled."""
        while True:
            viewers = self.overload.traffic.viewer_count(time.monotonic())
            strain = self.front.strain() if self.front else self._own_strain(viewers)
            self.overload.on_strain(strain, viewers, self.cache.live.watched_folders())
            await asyncio.sleep(MEASURE_EVERY_S)

    def _own_strain(self, viewers: int) -> Strain:
        usage = self._processor.update(read_processes([os.getpid()]))
        processor = max([usage.cores / self._cores, *usage.busy.values()])
        return Strain(processor, lacks_connections=self.lacks_connections(viewers))

    def publish(self) -> None:
        """Update the capacity, and send the load and the most requested segments to the cluster.

        A node that is still starting, or whose nginx has trouble, reports itself as draining, and so gets no viewers.
        """
        now = time.monotonic()
        traffic = self.overload.traffic
        load = self.overload.judge.report(
            traffic.served(now),
            self.lag.lag_s,
            level=self.monsoon.level,
            is_failing=self.monsoon.outages.is_failing(now),
            is_draining=self.draining or not self.has_started() or bool(self.front and self.front.trouble),
        )
        load = replace(load, way_in=self.way_in())
        self.overload.warn_if_full()
        with_last_rates = replace(load, kbps=self._published.kbps, rps=self._published.rps)
        if with_last_rates != self._published or now >= self._published_at + _RATES_EVERY_S:
            self._published = load
            self._published_at = now
        self.node.update_load(self._published, now)
        self.node.set_popularity(traffic.top(now), now, traffic.demand(now))
        self.pump()
