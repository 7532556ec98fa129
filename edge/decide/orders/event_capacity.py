"""Whether the cluster has enough capacity for scheduled events.

    needed viewers = expected peak + growth per minute · minutes until a new node serves viewers

Only a share of each node's capacity counts, `safe_load`. If an event says how its viewers are spread over zones, each
zone is checked on its own. The zones that it does not name share the remaining viewers in proportion to their capacity.
"""

import math
from collections import defaultdict
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from statistics import median

from edge.decide.orders.schedule import ScheduledEvent
from edge.decide.overload.thresholds import LINK_MEDIA
from edge.state.view import ClusterView, NodeView

# Bounds of `budget_factor`: even a zone without viewers of the event still prewarms what is popular.
BUDGET_FACTOR_MIN = 0.25
BUDGET_FACTOR_MAX = 4.0
_MILLION = 1_000_000
_THOUSAND = 1_000


@dataclass(frozen=True, slots=True)
class ClusterCapacity:
    """Capacity of live nodes, in viewers."""

    total: int = 0
    safe: int = 0  # the part that capacity checks count on
    nodes: int = 0  # number of nodes
    node_capacity: int = 0  # median capacity of a node; 0: no node takes viewers
    zones: Mapping[str, ClusterCapacity] = field(default_factory=dict)  # sorted by name


@dataclass(frozen=True, slots=True)
class CapacityCheck:
    """Result of a capacity check, in viewers."""

    needed: int
    available: int  # safe capacity
    missing: int  # 0: there is enough
    nodes_to_add: int  # nodes of `node_capacity` that would be enough; 0 if that is unknown
    node_capacity: int

    @property
    def text(self) -> str:
        """The result in words."""
        if not self.missing:
            return f"capacity is sufficient: {_abbreviate(self.available - self.needed)} viewers to spare"
        short = f"capacity is {_abbreviate(self.missing)} viewers short"
        if not self.node_capacity:
            return f"{short}: no live node takes viewers"
        nodes = "1 node" if self.nodes_to_add == 1 else f"{self.nodes_to_add} nodes"
        return f"{short}: add {nodes} of {self.node_capacity:,} viewers each"


@dataclass(frozen=True, slots=True)
class BitrateCheck:
    """The bitrate at which a peak fits."""

    kbps: int | None  # None: some node does not know its bandwidth
    text: str


def cluster_capacity(view: ClusterView, safe_load: float) -> ClusterCapacity:
    """Capacity of all live nodes that take viewers, in total and by zone; `safe_load` is the share to count on."""
    zones: dict[str, list[int]] = {}
    for node in view.nodes:
        if capacity := _capacity_of(node):
            zones.setdefault(node.member.zone, []).append(capacity)
    by_zone = {zone: _sum(zones[zone], safe_load) for zone in sorted(zones)}
    total = _sum([capacity for capacities in zones.values() for capacity in capacities], safe_load)
    return ClusterCapacity(total.total, total.safe, total.nodes, total.node_capacity, by_zone)


def needed_viewers(event: ScheduledEvent, scale_up_minutes: float) -> int:
    """Viewers to provide capacity for: the peak, and the growth until a new node serves viewers."""
    return event.peak + math.ceil(event.growth_per_minute * scale_up_minutes)


def zone_shares(event: ScheduledEvent, capacity: ClusterCapacity) -> dict[str, float]:
    """Share of the event's viewers in each zone of the cluster and each zone that the event names, sorted by zone."""
    remaining = max(0.0, 1 - sum(event.zones.values()))
    others = {zone: its.total for zone, its in capacity.zones.items() if zone not in event.zones}
    total = sum(others.values())
    shares = dict(event.zones) | {zone: remaining * viewers / total for zone, viewers in others.items()}
    return {zone: shares[zone] for zone in sorted(shares)}


def expects_viewers(event: ScheduledEvent, capacity: ClusterCapacity, zone: str) -> bool:
    """Whether the nodes of a zone have to prepare for an event or an announcement."""
    if event.is_announcement:
        return event.only_zone in ("", zone)
    return zone_shares(event, capacity).get(zone, 1.0) > 0


def expected_viewers(events: Iterable[ScheduledEvent], view: ClusterView) -> dict[str, float]:
    """By zone, the viewers that some events expect there at their peaks."""
    expected = defaultdict[str, float](float)
    for event in events:
        for zone, share in zone_shares(event, cluster_capacity(view, 1.0)).items():
            expected[zone] += share * event.peak
    return expected


def check_capacity(needed: int, capacity: ClusterCapacity, safe_load: float) -> CapacityCheck:
    """Compare needed viewers with the safe capacity, and count the nodes to add."""
    missing = max(0, needed - capacity.safe)
    node_capacity = capacity.node_capacity
    nodes_to_add = math.ceil(missing / (node_capacity * safe_load)) if missing and node_capacity else 0
    return CapacityCheck(needed, capacity.safe, missing, nodes_to_add, node_capacity)


def check_bitrate(peak: int, view: ClusterView) -> BitrateCheck:
    """The mean bitrate at which so many viewers fit into the bandwidth of the nodes that take viewers.

    Only the share `LINK_MEDIA` of the bandwidth counts. The text warns if the nodes would refuse some of the peak even
    at the lowest bitrate.
    """
    loads = [node.load.value for node in view.nodes if node.load and node.takes_viewers]
    if not (loads and all(load.bandwidth_kbps for load in loads)):
        text = "this does not count bandwidth that is still unknown: `edge schedule status` says how nodes learn it"
        return BitrateCheck(None, text)
    kbps = int(LINK_MEDIA * sum(load.bandwidth_kbps for load in loads) / max(1, peak))
    text = f"the peak fits into the bandwidth at a mean of {kbps:,} kbit/s"
    admitted = sum(load.viewers_max for load in loads)
    if admitted < peak:
        text += f", but the nodes admit only {_abbreviate(admitted)} viewers: `edge quality` says why"
    return BitrateCheck(kbps, text)


def describe_balancers(event: ScheduledEvent, view: ClusterView, capacity: ClusterCapacity) -> list[str]:
    """For each zone address, what its balancers carry at an event's peak. Each IP address is an active balancer.

    Nodes cannot measure a balancer before it is full, so these are figures to compare with its machine.
    """
    shares = zone_shares(event, capacity)
    serving = (node for node in view.nodes if node.member.zone_url and node.takes_viewers)
    active = {node.member.zone: node.way_in.addresses for node in serving if node.way_in.addresses}
    lines = []
    for zone, count in sorted(active.items()):
        each = math.ceil(shares.get(zone, 0.0) * event.peak / count)
        if count == 1:
            lines.append(f"{zone}: 1 active balancer carries {_abbreviate(each)} viewers")
        else:  # one successor takes all viewers of an address
            usual = f"{zone}: {count} active balancers carry {_abbreviate(each)} viewers each"
            lines.append(f"{usual}, and one {_abbreviate(2 * each)} if another is lost")
    return lines


def check_zones(
    events: Iterable[ScheduledEvent], capacity: ClusterCapacity, scale_up_minutes: float, safe_load: float
) -> dict[str, CapacityCheck]:
    """Check each zone for simultaneous events. Zones without nodes would get nodes of the cluster's median capacity."""
    needed: dict[str, float] = {}
    for event in events:
        for zone, share in zone_shares(event, capacity).items():
            needed[zone] = needed.get(zone, 0.0) + share * needed_viewers(event, scale_up_minutes)
    without_nodes = ClusterCapacity(node_capacity=capacity.node_capacity)
    checks = {}
    for zone in sorted(needed):
        viewers = math.ceil(round(needed[zone], 3))  # a floating-point error must not add a viewer
        checks[zone] = check_capacity(viewers, capacity.zones.get(zone, without_nodes), safe_load)
    return checks


def budget_factor(events: Iterable[ScheduledEvent], capacity: ClusterCapacity, zone: str) -> float:
    """Factor for the prewarm budget of a node in `zone` before these events; 1 without events.

    The budget limits how much a node fetches before viewers ask for it. The factor is the zone's share of the viewers
    over its share of the nodes, clamped between `BUDGET_FACTOR_MIN` and `BUDGET_FACTOR_MAX`. So, apart from the clamp,
    the budgets of all nodes add up to the same total as usual. An event without a peak counts as one viewer.
    """
    upcoming = list(events)
    total = sum(max(1, event.peak) for event in upcoming)
    in_zone = capacity.zones.get(zone)
    if not upcoming or in_zone is None:
        return 1.0
    expected = sum(max(1, event.peak) * zone_shares(event, capacity).get(zone, 0.0) for event in upcoming)
    share = expected / total
    return min(BUDGET_FACTOR_MAX, max(BUDGET_FACTOR_MIN, share * capacity.nodes / in_zone.nodes))


def _capacity_of(node: NodeView) -> int:
    return node.load.value.capacity if node.load and node.takes_viewers else 0


def _sum(capacities: list[int], safe_load: float) -> ClusterCapacity:
    total = sum(capacities)
    node_capacity = int(median(capacities)) if capacities else 0
    return ClusterCapacity(total, int(total * safe_load), len(capacities), node_capacity)


def _abbreviate(viewers: int) -> str:
    """A number in millions or thousands, e.g. 2.1 M."""
    for size, letter in ((_MILLION, " M"), (_THOUSAND, " K")):
        if viewers >= size:
            return f"{viewers / size:.1f}{letter}"
    return str(viewers)
