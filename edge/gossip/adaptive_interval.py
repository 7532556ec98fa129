"""The intervals of gossip rounds and probes, adapted to link quality and to the rate of updates.

On poor links the interval grows, because more datagrams would only add to the loss. With few updates it grows too, so
that each datagram carries many of them. Events and quick changes of this node's load bring it back to the minimum.
"""

import math
from dataclasses import dataclass
from typing import NamedTuple

from edge.gossip.detection.rtt import RttEstimator

_RATE_WINDOW_S = 1.0  # time constant of the update rate
_BUSY_RATE = 2.0  # updates per second and member from which the interval is not stretched
_QUICK_CHANGE_S = 0.5
_SPEED_UP_S = 1.0
_PARTITION_TICK_S = 0.05  # during a partition, when the reachable members must notice further losses soon
_HYSTERESIS = 0.03
_QUALITY_STEPS = (0.9, 0.7, 0.5)  # below each of them the interval is multiplied by the next factor
_FACTORS = (1, 2, 4, 10)


class Intervals(NamedTuple):
    """The intervals in use."""

    tick_s: float
    probe_period_s: float


def link_quality(link: RttEstimator) -> float:
    """Rate the link to one peer from 0 to 1 by its loss and its jitter. It is 1 before the first probe."""
    if link.srtt_s is None:
        return 1.0 - link.loss
    jitter = link.rttvar_s / max(link.srtt_s, 0.02)  # below 20 ms the jitter is that of the machine
    return (1.0 - link.loss) ** 2 / (1.0 + max(0.0, jitter - 0.5))


def stretch_factor(updates_per_member_s: float) -> float:
    """Return how many times the minimum an interval is at this rate of updates."""
    return max(1.0, math.sqrt(_BUSY_RATE / max(updates_per_member_s, 1e-6)))


@dataclass(eq=False, repr=False)
class AdaptiveInterval:
    """Chooses the intervals of one node."""

    tick_s: tuple[float, float]  # minimum and maximum interval of gossip rounds
    probe_period_s: tuple[float, float]  # minimum and maximum interval of probes

    def __post_init__(self) -> None:
        self._step = 0  # index into `_FACTORS`
        self._updates = 0.0  # decaying count
        self._updates_at = 0.0
        self._load_changed_at = float("-inf")
        self._fast_until = float("-inf")
        self.partitioned = False
        self.quality = 1.0  # moving mean over the links to all peers

    def record_updates(self, count: int, now: float) -> None:
        """Count updates: new reports of other nodes, and changes of this node's own."""
        self._updates = self._decayed(now) + count
        self._updates_at = max(self._updates_at, now)

    def on_own_change(self, now: float) -> None:
        """Count a change of this node's load. Two within half a second mean that more will follow: speed up."""
        if now - self._load_changed_at <= _QUICK_CHANGE_S:
            self._fast_until = now + _SPEED_UP_S
        self._load_changed_at = now
        self.record_updates(1, now)

    def speed_up(self, now: float) -> None:
        """Use the minimum intervals for one second, unless links are poor."""
        self._fast_until = max(self._fast_until, now + _SPEED_UP_S)

    def record_link_quality(self, value: float) -> None:
        """Add the quality of the link that was probed last. A single bad probe changes little."""
        self.quality += (value - self.quality) / 16
        step = sum(self.quality <= bound for bound in _QUALITY_STEPS)
        if step > self._step and self.quality <= _QUALITY_STEPS[self._step] - _HYSTERESIS:
            self._step += 1
        elif step < self._step and self.quality > _QUALITY_STEPS[self._step - 1] + _HYSTERESIS:
            self._step -= 1

    def intervals(self, members: int, now: float) -> Intervals:
        """Return the intervals for a cluster of this size."""
        rate = self.updates_per_member_s(members, now)
        stretch = 1.0 if now < self._fast_until else stretch_factor(rate)
        tick_min_s = min(self.tick_s[0], _PARTITION_TICK_S) if self.partitioned else self.tick_s[0]
        tick_s = min(self.tick_s[1], tick_min_s * _FACTORS[self._step] * stretch)
        period_s = min(self.probe_period_s[1], self.probe_period_s[0] * stretch)
        return Intervals(tick_s, period_s)

    def updates_per_member_s(self, members: int, now: float) -> float:
        """Return how often the loads of a cluster of this size changed lately."""
        return self._decayed(now) / _RATE_WINDOW_S / max(1, members)

    def _decayed(self, now: float) -> float:
        return self._updates * math.exp(min(0.0, self._updates_at - now) / _RATE_WINDOW_S)
