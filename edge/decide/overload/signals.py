"""The inputs of monsoon mode, and the degradation level of each zone."""

from dataclasses import dataclass
from enum import Enum

from edge.decide.overload.override import Override
from edge.state.view import ClusterView


class Side(Enum):
    """On which side of a network partition a node is."""

    WHOLE = "whole"  # there is no partition
    MAJORITY = "majority"
    MINORITY = "minority"


@dataclass(frozen=True, slots=True, kw_only=True)
class Signals:
    """All inputs of one update. Unknown values are those of a healthy node."""

    side: Side = Side.WHOLE
    lost_share: float = 0.0  # share of the members on the other side of the partition, 0 to 1
    quality: float = 1.0  # share of this node's health probes that are answered, 0 to 1
    origin_failures: float = 0.0  # share of recent fills that failed, 0 to 1
    thin_link: bool = False  # whether live segments need more than the link to an origin has
    capped: bool = False  # whether bitrates are capped for lack of bandwidth
    node_load: float = 0.0  # viewers over capacity of this node
    zone_load: float = 0.0  # viewers over capacity of the live nodes in this zone
    lag_s: float = 0.0  # smoothed event-loop lag
    override: Override | None = None  # in effect for this node


@dataclass(frozen=True, slots=True)
class LocalSignals:
    """Signals that a node measures itself and does not share."""

    origin_failures: float = 0.0
    lag_s: float = 0.0
    override: Override | None = None
    probe_success: float = 1.0  # as `Signals.quality`
    thin_link: bool = False
    capped: bool = False
    stretch: float = 1.0  # the viewers who fit at the lowest bitrate, over the capacity


@dataclass(frozen=True, slots=True)
class ZoneLevel:
    """Degradation level of a zone."""

    zone: str
    level: int  # the highest that more than half of its nodes have reached
    nodes: int  # live nodes that report a load


def collect_signals(view: ClusterView, local: LocalSignals) -> Signals:
    """Return the signals of the node whose view this is."""
    side = Side.WHOLE
    lost_share = 0.0
    if partition := view.partition:
        # Members are lost one after another. Until that is over, the larger side could take itself for the minority.
        side = Side.MINORITY if partition.settled and not partition.majority else Side.MAJORITY
        lost_share = len(partition.lost) / max(1, len(partition.lost) + len(partition.island))
    me = view.node(view.self_name)
    return Signals(
        side=side,
        lost_share=lost_share,
        quality=local.probe_success,
        origin_failures=local.origin_failures,
        thin_link=local.thin_link,
        capped=local.capped,
        node_load=_load(view, {view.self_name}) / local.stretch,
        zone_load=_load(
            view, {node.name for node in view.alive if me and node.member.zone == me.member.zone}
        ),
        lag_s=local.lag_s,
        override=local.override,
    )


def zone_levels(view: ClusterView) -> tuple[ZoneLevel, ...]:
    """The degradation level of each zone, sorted by zone.

    It is the highest level that more than half of the zone's live nodes have reached, so that one faulty or overridden
    node does not change it.
    """
    zones: dict[str, list[int]] = {}
    for node in view.alive:
        if node.load:
            zones.setdefault(node.member.zone, []).append(node.level)
    return tuple(
        ZoneLevel(zone, sorted(levels)[(len(levels) - 1) // 2], len(levels))
        for zone, levels in sorted(zones.items())
    )


def _load(view: ClusterView, names: set[str]) -> float:
    """Viewers over capacity of the named nodes together, without those that take no viewers."""
    loads = [node.load.value for node in view.nodes if node.load and node.name in names]
    capacity = sum(load.capacity for load in loads)
    return sum(load.streams for load in loads if load.capacity) / capacity if capacity else 0.0
