"""This machine's clock, which NTP or an operator may set while the node runs."""

import asyncio
import time
from collections.abc import Callable

from edge.gossip import GossipNode

CHECK_EVERY_S = 1.0
_STEP_MIN_S = 0.5  # smaller differences come from pauses between the readings of the two clocks


class SystemClock:
    """Seconds since 1970 that run with the monotonic clock, and follow steps of the machine's clock `wall`."""

    def __init__(self, wall: Callable[[], float]) -> None:
        self._wall = wall
        self.offset_s = wall() - time.monotonic()

    def wall_s(self) -> float:
        """Seconds since 1970."""
        return time.monotonic() + self.offset_s

    async def run(self, node: GossipNode, pump: Callable[[], None]) -> None:
        """Report steps to the gossip core, until cancelled."""
        while True:
            await asyncio.sleep(CHECK_EVERY_S)
            if abs((offset_s := self._wall() - time.monotonic()) - self.offset_s) > _STEP_MIN_S:
                self.offset_s = offset_s
                node.set_wall_offset(offset_s, time.monotonic())
                pump()
