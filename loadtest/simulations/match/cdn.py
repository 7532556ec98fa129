"""An overflow CDN beside the simulated fleet: it gets new viewers for whom no node has room."""

import math
from collections import deque

from edge.config.cdns import Cdn
from edge.decide.routing.cdns import HYSTERESIS, Membership, viewers_max
from loadtest.load.scenario.curve import kbps_per_viewer
from loadtest.load.scenario.schema import Audience
from loadtest.simulations.match.fleet import Fleet


class OverflowCdn:
    """Counts viewers as nodes do: each node has a part of the bound, and those of a zone are counted together."""

    def __init__(self, max_gbps: float, fleet: Fleet, audience: Audience) -> None:
        self.cdn = Cdn(
            name="overflow",
            url="https://cdn.example.com",
            max_mbps=round(1000 * max_gbps),
            viewer_kbps=math.ceil(kbps_per_viewer(audience)),
        )
        part = viewers_max(self.cdn, Membership(fleet.size))
        self._room = [part * len(fleet.nodes_in(zone)) for zone in range(len(fleet.zones))]
        self._sent: deque[tuple[int, int, float]] = deque()  # time, zone and number of the viewers who count
        self._overflowing: set[int] = set()  # zones

    def start_second(self, at_s: int) -> None:
        """Stop counting viewers who were sent long ago."""
        while self._sent and at_s - self._sent[0][0] >= self.cdn.session_s:
            _, zone, count = self._sent.popleft()
            self._room[zone] += count

    def take(self, zone: int, count: float, at_s: int) -> float:
        """Take up to `count` new viewers of a zone; how many there was room for."""
        taken = min(count, self._room[zone])
        self._room[zone] -= taken
        self._sent.append((at_s, zone, taken))
        if taken == count:
            self._overflowing.add(zone)
        else:
            self._overflowing.discard(zone)
        return taken

    def on_room(self, zone: int) -> None:
        """Note that a node had room for viewers of a zone."""
        self._overflowing.discard(zone)

    def room_factor(self, zone: int) -> float:
        """The part of its normal limit up to which a node gets new viewers of a zone."""
        return 1 - HYSTERESIS if zone in self._overflowing else 1.0
