"""Nodes with limited bandwidth: their bitrate caps and capacities, by the production's decisions."""

import math

import numpy as np

from edge.config import MonsoonConfig
from edge.decide.overload.bandwidth_cap import BandwidthCap, LinkUse
from edge.decide.overload.fair_share import Growth, Offer, fair_kbps
from edge.decide.overload.judge import REFUSING_DIGITS, Capacity, Limit
from edge.model import Load
from loadtest.load.scenario.curve import kbps_per_viewer
from loadtest.load.scenario.schema import Audience
from loadtest.simulations.match.fleet import Bools, Fleet, Floats

FOLLOW_S = 20.0  # time constant with which players follow a bitrate cap: 90% in 45 s; assumption
_LINK_MEDIA = 0.95  # of a full link is media; assumption


def mean_kbps(audience: Audience, cap_kbps: int | None) -> float:
    """Mean bitrate if all viewers above a cap use the highest bitrate below it."""
    if cap_kbps is None:
        return kbps_per_viewer(audience)
    rates = [rung.kbps for rung in audience.rung]
    allowed = max([kbps for kbps in rates if kbps <= cap_kbps], default=min(rates))
    return sum(min(rung.kbps, allowed) * rung.share for rung in audience.rung)


class Bandwidth:
    """Sets the capacities of a fleet to those at the fair share. The ones that it has at first stay limits.

    Args:
        share: the bandwidth of all nodes over what the viewers want at the peak.
    """

    def __init__(self, fleet: Fleet, audience: Audience, share: float) -> None:
        self._fleet = fleet
        self._audience = audience
        self._limits = [Capacity(int(viewers), Limit.SETTING) for viewers in fleet.capacity]
        wanted_kbps = kbps_per_viewer(audience)
        self._kbps = np.ceil(share * audience.peak * wanted_kbps * fleet.capacity / fleet.capacity.sum())
        self._caps = [BandwidthCap(MonsoonConfig(), int(kbps)) for kbps in self._kbps]
        rates = [math.ceil(rung.kbps) for rung in audience.rung]
        for cap in self._caps:
            cap.set_renditions(min(rates), max(rates))
        self._viewer_kbps = np.full(fleet.size, wanted_kbps)
        self._growth = Growth()
        self._loads: list[Load] = []
        self._now = 0  # without the seconds that a short run skips
        self.sent_kbps = 0.0
        self.congested = 0.0  # viewers of nodes that cannot send what they request

    def update(self, streams: Floats, up: Bools) -> None:
        """Let a second pass."""
        self._now += 1
        by_cap = {kbps: mean_kbps(self._audience, kbps) for kbps in {cap.kbps for cap in self._caps}}
        self._viewer_kbps += (
            np.array([by_cap[cap.kbps] for cap in self._caps]) - self._viewer_kbps
        ) / FOLLOW_S
        requested = streams * self._viewer_kbps
        sent = np.minimum(requested, _LINK_MEDIA * self._kbps)
        self.sent_kbps = float(sent.sum())
        self.congested = float(streams[sent < requested].sum())
        growth = self._growth.update(self._loads, 0.0, self._now)
        loads = [
            self._update_node(node, int(streams[node]), int(sent[node]), growth) for node in range(len(sent))
        ]
        self._loads = [load for load, is_up in zip(loads, up, strict=True) if is_up]
        offer = Offer(fair_kbps(self._loads))
        self._fleet.capacity[:] = [offer.capacity(load) for load in loads]

    def _update_node(self, node: int, viewers: int, kbps: int, growth: float) -> Load:
        cap = self._caps[node]
        limit = self._limits[node]
        cap.update(LinkUse(viewers, kbps, limit.viewers, growth), self._now)
        capacity = limit.within_bandwidth(cap.viewers).viewers
        capacity_max = limit.within_bandwidth(cap.viewers_max, REFUSING_DIGITS).viewers
        return Load(
            viewers,
            kbps,
            0,
            capacity,
            100,
            0,
            bandwidth_kbps=int(self._kbps[node]),
            capacity_max=capacity_max,
        )
