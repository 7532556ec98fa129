"""What nodes know of each other: the loads of a moment ago, as views of the production code."""

import math
from collections import deque
from collections.abc import Callable
from dataclasses import replace as with_values
from typing import NamedTuple

import numpy as np
from msgspec.structs import replace

from edge.model import Load, Status, TopSegments
from edge.state.reports import Report
from edge.state.view import ClusterView, NodeView, Partition
from loadtest.simulations.match.faults import FaultState
from loadtest.simulations.match.fleet import Fleet, Floats, Ints

_AGE_SHARE = 0.95  # the measured age is that of the 95th percentile
_HISTORY_S = 64


class KnownLoads(NamedTuple):
    """What nodes know of all others at one moment; arrays are by node."""

    streams: Floats
    levels: Ints  # of degradation
    tops: tuple[TopSegments, ...] = ()  # most requested segments
    tops_at_s: float = 0.0  # when these were reported


class RouterView:
    """The view of a router, with all nodes or those of one zone. Each part is created when it is first needed."""

    def __init__(self, create: Callable[[str | None], ClusterView]) -> None:
        self._create = create
        self._parts: dict[str | None, ClusterView] = {}

    @classmethod
    def of(cls, view: ClusterView) -> RouterView:
        """The parts of a complete view."""

        def create(zone: str | None) -> ClusterView:
            if zone is None:
                return view
            return with_values(view, nodes=tuple(one for one in view.nodes if one.member.zone == zone))

        return cls(create)

    @property
    def whole(self) -> ClusterView:
        """The view with all nodes."""
        return self._part(None)

    def in_zone(self, zone: str) -> ClusterView:
        """The view with the nodes of one zone."""
        return self._part(zone)

    def _part(self, zone: str | None) -> ClusterView:
        if zone not in self._parts:
            self._parts[zone] = self._create(zone)
        return self._parts[zone]


class LoadHistory:
    """The loads of the last seconds, and views with loads of random ages."""

    def __init__(self, fleet: Fleet, rng: np.random.Generator) -> None:
        self._fleet = fleet
        self._rng = rng
        self._streams: deque[Floats] = deque(maxlen=_HISTORY_S)
        self._levels: deque[Ints] = deque(maxlen=_HISTORY_S)
        self._unreachable = tuple(replace(one, status=Status.UNREACHABLE) for one in fleet.members)
        self._version = 0

    def add(self, streams: Floats, levels: Ints) -> None:
        """Add the loads of this second."""
        self._streams.append(streams)
        self._levels.append(levels)

    def clear(self) -> None:
        """Forget all loads, before the simulation continues at a later time."""
        self._streams.clear()
        self._levels.clear()

    def known_loads(self, age_s: float) -> KnownLoads:
        """Streams and levels as nodes know them, if 95% of all known loads are younger than `age_s`."""
        ages = self._rng.random(self._fleet.size) * age_s / _AGE_SHARE
        streams = np.stack(list(self._streams)[-(math.ceil(age_s / _AGE_SHARE) + 2) :])
        newest, nodes = len(streams) - 1, np.arange(self._fleet.size)
        back = np.minimum(ages, newest)
        seconds = np.floor(back).astype(np.int64)
        later, earlier = streams[newest - seconds, nodes], streams[np.maximum(0, newest - seconds - 1), nodes]
        levels = np.stack(list(self._levels)[-len(streams) :])[newest - seconds, nodes]
        return KnownLoads(later + (earlier - later) * (back - seconds), levels)

    def nodes(
        self, state: FaultState, side: int, loads: KnownLoads, zone: int | None = None
    ) -> tuple[NodeView, ...]:
        """The nodes of a zone, or all, as those on one side know them."""
        fleet, self._version = self._fleet, self._version + 1
        version, segments = self._version, loads.tops
        numbers = np.arange(fleet.size) if zone is None else fleet.nodes_in(zone)
        reached = state.known_up[numbers] & (state.known_sides[fleet.zone[numbers]] == side)
        columns = (
            numbers,
            reached,
            loads.streams[numbers].astype(np.int64),
            fleet.capacity[numbers],
            np.where(state.known_draining[numbers], 0, 100),
            loads.levels[numbers],
        )
        return tuple(
            NodeView(
                fleet.members[number] if is_reached else self._unreachable[number],
                Report(version, Load(streams, 0, 0, capacity, health, 0, level), 0.0),
                Report(version, segments[number], loads.tops_at_s) if segments else None,
            )
            for number, is_reached, streams, capacity, health, level in zip(
                *(column.tolist() for column in columns), strict=True
            )
        )

    def view(self, state: FaultState, nodes: tuple[NodeView, ...], node: int) -> ClusterView:
        """The view of one node, if `nodes` are all that it knows."""
        partition = self._partition(state, nodes, node) if state.partition_known else None
        return ClusterView(self._version, self._fleet.members[node].name, nodes, partition)

    def _partition(self, state: FaultState, nodes: tuple[NodeView, ...], node: int) -> Partition:
        side = state.known_sides[self._fleet.zone[node]]
        same_side = state.known_sides[self._fleet.zone] == side
        reached = tuple(one.name for one, same in zip(nodes, same_side, strict=True) if same)
        lost = tuple(one.name for one, same in zip(nodes, same_side, strict=True) if not same)
        lost_zones = tuple(
            (self._fleet.zones[index], int((self._fleet.zone == index).sum()))
            for index in range(len(self._fleet.zones))
            if state.known_sides[index] != side
        )
        majority = state.settled and len(reached) > len(lost)
        return Partition("cut", 0.0, reached, lost, lost_zones, state.settled, majority)
