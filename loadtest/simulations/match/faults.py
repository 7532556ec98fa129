"""The faults of a scenario at each moment: what is true, and what the nodes know of it, which is later.

Zones on the same side of all partitions have the same side number.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import NamedTuple

import numpy as np

from loadtest.load.scenario.faults import (
    IspLoss,
    NodeKill,
    OriginOutage,
    Override,
    Partition,
    PurgeStorm,
    RollingUpdate,
)
from loadtest.load.scenario.schema import Scenario
from loadtest.simulations.match.fleet import Bools, Fleet, Floats, Ints
from loadtest.simulations.match.gossip_delays import GossipDelays

_SETTLED_S = 2.0  # after which a reported partition counts as settled (`edge.gossip.detection.partition`)

_Lasting = Partition | IspLoss | OriginOutage | PurgeStorm | Override


class _Outage(NamedTuple):
    """One node drains, is away, and comes back."""

    node: int
    drain_s: float
    dead_s: float
    back_s: float


@dataclass(frozen=True, slots=True)
class FaultState:
    """The state at one moment; arrays are by node, and `sides` and `origin_up` by zone."""

    up: Bools
    draining: Bools
    known_up: Bools  # as the nodes that can reach it know
    known_draining: Bools
    sides: Ints
    known_sides: Ints
    settled: bool  # whether a known partition has settled
    origin_up: Bools  # whether the zone reaches an origin that answers

    @property
    def partition_known(self) -> bool:
        """Whether the nodes know of a partition."""
        return bool(self.known_sides.any())


class Faults:
    """The faults of one run."""

    def __init__(self, scenario: Scenario, fleet: Fleet, delays: GossipDelays) -> None:
        faults = scenario.fault
        self._fleet = fleet
        self._delays = delays
        self.partitions = [one for one in faults if isinstance(one, Partition)]
        self._losses = [one for one in faults if isinstance(one, IspLoss)]
        self._origin_outages = [one for one in faults if isinstance(one, OriginOutage)]
        self._purges = [one for one in faults if isinstance(one, PurgeStorm)]
        self._overrides = [one for one in faults if isinstance(one, Override)]
        outages = [each for one in faults for each in _outages(one, fleet)]
        self._node = np.array([one.node for one in outages], dtype=np.int64)
        self._drain_s = np.array([one.drain_s for one in outages])
        self._dead_s = np.array([one.dead_s for one in outages])
        self._back_s = np.array([one.back_s for one in outages])
        self._node_losses = [self._loss_by_node(one) for one in self._losses]

    def at(self, at_s: float) -> FaultState:
        """The state at a time."""
        delays = self._delays
        dead = (self._dead_s <= at_s) & (at_s < self._back_s)
        draining = (self._drain_s <= at_s) & (at_s < self._dead_s)
        drains = self._drain_s < self._dead_s  # such a node also announces its end
        death_s = np.where(drains, delays.view_age_s, delays.death_s)
        known_dead = (self._dead_s + death_s <= at_s) & (at_s < self._back_s + delays.view_age_s)
        known_draining = (self._drain_s + delays.view_age_s <= at_s) & (at_s < self._dead_s + death_s)
        known = [one for one in self.partitions if self._is_known(one, at_s)]
        return FaultState(
            up=~self._nodes_of(dead),
            draining=self._nodes_of(draining & drains),
            known_up=~self._nodes_of(known_dead),
            known_draining=self._nodes_of(known_draining & drains),
            sides=_sides([one for one in self.partitions if _lasts(one, at_s)], self._fleet.zones),
            known_sides=_sides(known, self._fleet.zones),
            settled=bool(known) and at_s >= max(one.at_s for one in known) + delays.cut_s + _SETTLED_S,
            origin_up=self._origin_up(at_s),
        )

    def answered(self, at_s: float) -> Floats:
        """Share of each node's probes that are answered."""
        delivered = np.ones(self._fleet.size)
        for fault, loss in zip(self._losses, self._node_losses, strict=True):
            if _lasts(fault, at_s):
                delivered *= 1 - loss * min(1.0, (at_s - fault.at_s) / fault.rise_s)
        answered: Floats = delivered * delivered.mean()
        return answered

    def delivered(self, at_s: float, isp_shares: Mapping[str, float]) -> float:
        """Share of the media that reaches the viewers.

        Assumption: players lower their bitrate by the share of datagrams that is lost.
        """
        delivered = 1.0
        for one in self._losses:
            if _lasts(one, at_s):
                lost = sum(share * one.losses.get(isp, 0.0) for isp, share in isp_shares.items())
                delivered *= 1 - lost * min(1.0, (at_s - one.at_s) / one.rise_s)
        return delivered

    def purges(self, at_s: float) -> float:
        """Purges of all live objects in this second."""
        return sum(one.per_s for one in self._purges if _lasts(one, at_s))

    def override(self, at_s: float, zone: int) -> Override | None:
        """The operator's override that has reached a zone; across a partition it arrives after the end of that."""
        for one in self._overrides:
            if _lasts(one, at_s) and self._has_arrived(one, at_s, zone):
                return one
        return None

    @property
    def spans(self) -> list[tuple[float, float]]:
        """Start and end of each fault."""
        groups: tuple[list[_Lasting], ...] = (
            [*self.partitions],
            [*self._losses],
            [*self._origin_outages],
            [*self._purges],
            [*self._overrides],
        )
        spans = [(one.at_s, one.at_s + one.for_s) for faults in groups for one in faults]
        if self._node.size:
            spans.append((float(self._drain_s.min()), float(self._back_s.max())))
        return sorted(spans)

    def _has_arrived(self, override: Override, at_s: float, zone: int) -> bool:
        delays, source = self._delays, override.zone
        between = [
            one
            for one in self.partitions
            if one.at_s <= override.at_s + delays.view_age_s < one.at_s + one.for_s
            and (self._fleet.zones[zone] in one.zones) != (source in one.zones)
        ]
        sent_s = max([override.at_s, *(one.at_s + one.for_s + delays.heal_s for one in between)])
        return at_s >= sent_s + delays.view_age_s

    def _is_known(self, partition: Partition, at_s: float) -> bool:
        end_s = partition.at_s + partition.for_s
        return partition.at_s + self._delays.cut_s <= at_s < end_s + self._delays.heal_s

    def _origin_up(self, at_s: float) -> Bools:
        up = np.ones(len(self._fleet.zones), dtype=np.bool_)
        if any(_lasts(one, at_s) for one in self._origin_outages):
            up[:] = False
        for one in self.partitions:
            if _lasts(one, at_s):
                up &= np.array([(zone in one.zones) == one.origin for zone in self._fleet.zones])
        return up

    def _loss_by_node(self, fault: IspLoss) -> Floats:
        return np.array(
            [fault.zones.get(one.zone, fault.losses.get(one.isp, 0.0)) for one in self._fleet.members]
        )

    def _nodes_of(self, outages: Bools) -> Bools:
        nodes = np.zeros(self._fleet.size, dtype=np.bool_)
        nodes[self._node[outages]] = True
        return nodes


def _sides(partitions: list[Partition], zones: tuple[str, ...]) -> Ints:
    sides = np.zeros(len(zones), dtype=np.int64)
    for one in partitions:
        sides = 2 * sides + np.array([zone in one.zones for zone in zones])
    return sides


def _lasts(fault: _Lasting, at_s: float) -> bool:
    return fault.at_s <= at_s < fault.at_s + fault.for_s


def _outages(fault: object, fleet: Fleet) -> Iterator[_Outage]:
    if isinstance(fault, NodeKill):
        nodes = fleet.nodes_in(fleet.zones.index(fault.zone))
        for node in nodes[: max(1, round(fault.share * len(nodes)))]:
            yield _Outage(int(node), fault.at_s, fault.at_s, fault.at_s + fault.for_s)
    elif isinstance(fault, RollingUpdate):
        for node in range(fleet.size):
            drain_s = fault.at_s + node // fault.at_once * (fault.drain_s + fault.away_s)
            dead_s = drain_s + fault.drain_s
            yield _Outage(node, drain_s, dead_s, dead_s + fault.away_s)
