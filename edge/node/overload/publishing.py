"""Sends this node's load and its most requested segments to the cluster."""

import asyncio
import os
import time
from collections.abc import Callable

from edge.cache.base import NodeCache
from edge.decide.overload.judge import Strain
from edge.gossip import GossipNode
from edge.net.lag import LagMeter
from edge.net.machine import cores_limit
from edge.net.processor import ProcessorMeter, read_processes
from edge.node.overload.monsoon import MonsoonRunner
from edge.public.overload.protection import Audience
from edge.public.port.front import FrontCache
from edge.state.overload.traffic import Traffic, Vitals

PUBLISH_EVERY_S = 0.1  # the gossip core sends the load only if it has changed
MEASURE_EVERY_S = 1.0


class LoadPublisher:
    """Publishes the load of one node.

    Args:
        capacity: viewers that the node can serve.
    """

    def __init__(
        self,
        capacity: int,
        *,
        node: GossipNode,
        traffic: Traffic,
        cache: NodeCache,
        lag: LagMeter,
        front: FrontCache | None,
        monsoon: MonsoonRunner,
        audience: Audience,
        pump: Callable[[], None],
        has_started: Callable[[], bool],  # False: it is too early for viewers
    ) -> None:
        self._node = node
        self._traffic = traffic
        self._cache = cache
        self._lag = lag
        self._front = front
        self._monsoon = monsoon
        self._audience = audience
        self._pump = pump
        self._capacity = capacity
        self._processor = ProcessorMeter()
        self._cores = cores_limit()
        self._has_started = has_started
        self.draining = False  # True: other nodes send no viewers here

    async def run(self) -> None:
        """Publish every `PUBLISH_EVERY_S` until cancelled."""
        while True:
            self.publish()
            await asyncio.sleep(PUBLISH_EVERY_S)

    async def measure(self) -> None:
        """Measure the strain every `MEASURE_EVERY_S` until cancelled."""
        while True:
            strain = self._front.strain() if self._front else self._own_strain()
            viewers = self._traffic.viewer_count(time.monotonic())
            renditions = self._cache.live.watched_folders()
            self._audience.on_strain(strain, viewers, renditions)
            await asyncio.sleep(MEASURE_EVERY_S)

    def _own_strain(self) -> Strain:
        usage = self._processor.update(read_processes([os.getpid()]))
        return Strain(max([usage.cores / self._cores, *usage.busy.values()]))

    def publish(self) -> None:
        """Publish the current load."""
        now = time.monotonic()
        lag_s = self._lag.lag_s
        vitals = Vitals(
            capacity=self._capacity,
            lag_s=lag_s,
            fill_failures=1.0 if self._monsoon.outages.is_failing(now) else 0.0,
            draining=self.draining or not self._has_started() or bool(self._front and self._front.trouble),
            level=self._monsoon.level,
        )
        load = self._audience.with_safe_capacity(self._traffic.load(vitals, now), lag_s)
        self._node.update_load(load, now)
        self._node.set_popularity(self._traffic.top(now), now, self._traffic.demand(now))
        self._pump()
