"""How viewers share a cluster that cannot send everybody the bitrate that they want.

A node that knows its bandwidth reports two capacities: at the wanted bitrates, and at the lowest. Between them, it has
room for as many viewers as can each get the fair share: a little less than the cluster's bandwidth over its viewers.
So some node always has room, a crowd spreads until all zones have a similar quality, and few viewers have to move.

In a node's `Load`, the field `streams` is its number of viewers.
"""

import math
from collections import Counter, deque
from collections.abc import Iterable
from dataclasses import replace
from typing import NamedTuple

from msgspec import structs

from edge.decide.overload.policy import is_last_resort
from edge.model import Load
from edge.state.view import ClusterView, NodeView

WANTED_KBPS = math.inf
LOWEST_KBPS = 0.0
_UNEVEN = 1.15  # a zone keeps its viewers until it is so much fuller than the mean
_LACKING = 1.5  # load of a link from which most viewers have to step down
_UNKNOWN = 2  # see `fair_kbps`
_STEP = 1.03  # between two fair shares, since each needs new routing tables
# Viewers of other zones get only these parts of a node's room, and of `capacity_max`. The rest is for its own zone.
_OVERFLOW_ROOM = 0.9
_OVERFLOW_MAX = 0.95
_LADDER_MAX = 32  # `capacity_max` over `capacity`; it bounds what a false report gains
_AHEAD_S = 30.0  # until the slowest players have followed a cap
_GROWTH_MIN = 1.01
_GROWTH_MAX = 1.15  # a steeper rise is a step, which says little about what follows


class Offer(NamedTuple):
    """The bitrate that a new viewer is offered. The lower it is, the more viewers a node has room for."""

    kbps: float = WANTED_KBPS  # of a node's bandwidth, for each of its viewers
    zone: str = ""  # of the viewer; empty if it has no nodes

    def capacity(self, load: Load, zone: str = "", *, has_arrived: bool = False) -> int:
        """For how many viewers a node in `zone` has room: bandwidth / `kbps`, between its two reported capacities.

        Viewers of other zones get less. But one who `has_arrived` there is not moved again for a small gain.
        """
        if load.capacity_max <= load.capacity:  # lower bitrates would make no room at this node
            return load.capacity
        viewers = max(load.capacity, load.bandwidth_kbps / self.kbps) if self.kbps else math.inf
        viewers_max: float = min(load.capacity_max, _LADDER_MAX * load.capacity)
        is_from_other_zone = self.zone and self.zone != zone
        if is_from_other_zone:
            if not has_arrived:
                viewers *= _OVERFLOW_ROOM
            viewers_max *= _OVERFLOW_MAX
        return round(min(viewers, viewers_max))

    def applied_to(self, node: NodeView) -> NodeView:
        """A node as if it had reported that capacity."""
        if (report := node.load) is None:
            return node
        capacity = self.capacity(report.value, node.member.zone)
        if capacity == report.value.capacity:
            return node
        load = structs.replace(report.value, capacity=capacity)
        return replace(node, load=structs.replace(report, value=load))


def serving_loads(view: ClusterView) -> list[Load]:
    """The loads of the nodes that serve normally."""
    return [
        node.load.value
        for node in view.nodes
        if node.load and node.takes_viewers and not is_last_resort(node)
    ]


def lacks_bandwidth(node: NodeView) -> bool:
    """Whether a node's link is so full that it explains why viewers stall or slow down."""
    return node.load is not None and node.load.value.bandwidth_kbps > 0 and node.ratio >= _LACKING


def zones_lacking_bandwidth(view: ClusterView) -> set[str]:
    """The zones in which most nodes do, so that one false report changes nothing."""
    lacking = Counter(node.member.zone for node in view.alive if lacks_bandwidth(node))
    return set(lacking - Counter(node.member.zone for node in view.alive if not lacks_bandwidth(node)))


def fair_kbps(loads: Iterable[Load]) -> float:
    """The fair share: the bandwidth of the nodes over their viewers and one more, divided by `_UNEVEN`.

    A node that is full at any bitrate does not count, however much bandwidth it has left. One that knows no limit
    counts with twice the highest limit of the others, or twice what it sends if that is more. So it gets a crowd step
    by step.
    """
    with_room = [load for load in loads if load.streams < _OVERFLOW_MAX * load.viewers_max]
    if not with_room:
        return LOWEST_KBPS
    if not (highest_kbps := max(load.bandwidth_kbps for load in with_room)):
        return WANTED_KBPS
    viewers = sum(load.streams for load in with_room) + 1
    total_kbps = sum(load.bandwidth_kbps or _UNKNOWN * max(highest_kbps, load.kbps) for load in with_room)
    kbps = total_kbps / viewers / _UNEVEN
    return _STEP ** math.floor(math.log(kbps, _STEP))  # rounded down to a power of `_STEP`


def at_fair_share(view: ClusterView) -> ClusterView:
    """The view with each node's capacity at the fair share."""
    loads = serving_loads(view)
    if not any(load.bandwidth_kbps for load in loads):
        return view
    return replace(view, nodes=tuple(map(Offer(fair_kbps(loads)).applied_to, view.nodes)))


class Growth:
    """Foresees how the audience of a node grows until its players have followed a cap."""

    def __init__(self) -> None:
        self._history = deque[tuple[float, int]]()  # the viewers of the cluster, by time

    def update(self, loads: list[Load], scheduled_per_s: float, now: float) -> float:
        """The factor by which the cluster's viewers will grow in the next `_AHEAD_S`.

        They are expected to gain as many as in the last `_AHEAD_S`, or as scheduled events say. The factor is 1 while
        the cluster has room for them, since a full node then sends new viewers elsewhere. It is also 1 below
        `_GROWTH_MIN`, and is clamped at `_GROWTH_MAX`. Each call records the present number of viewers.
        """
        viewers = sum(load.streams for load in loads)
        self._history.append((now, viewers))
        while self._history[0][0] < now - _AHEAD_S:
            self._history.popleft()
        _, viewers_before = self._history[0]
        more = max(viewers - viewers_before, scheduled_per_s * _AHEAD_S)
        factor = min(_GROWTH_MAX, 1 + more / max(1, viewers))
        is_filling = viewers * factor * _UNEVEN >= sum(load.capacity for load in loads)
        return factor if is_filling and factor >= _GROWTH_MIN else 1.0
