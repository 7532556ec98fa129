"""`ClusterView`: an immutable snapshot of the cluster as one node knows it, for routing, HTTP, metrics and the page.

It is built when it is needed, at most once for each change. Equal views lead to equal decisions.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace

from edge.model import USUAL_WAY_IN, Load, Member, Quality, RegionSum, Status, TopSegments, WayIn
from edge.state.reports import Report

# Thousands of load reports arrive each second, and a new view for each would cost more than all answers.
VIEW_AGE_S = 0.05
_NODES_FAST = 500  # up to so many, building a view and what is derived from it takes a few milliseconds
_FAILING_HEALTH = 50  # of a node whose fills fail (`edge.decide.overload.judge`)
_OTHERS_LOAD_MAX = 0.9  # viewers over capacity


@dataclass(frozen=True, slots=True)
class Link:
    """The network between this node and another one, as measured by probes."""

    rtt_s: float  # smoothed round-trip time (RFC 6298)
    loss: float  # smoothed share of pings without an answer, 0 to 1
    clock_ahead_s: float = 0.0  # the other node's wall clock minus this node's


@dataclass(frozen=True, slots=True)
class NodeView:
    """One node: its member record, its reports, and what this node measured."""

    member: Member
    load: Report[Load] | None = None
    top: Report[TopSegments] | None = None
    link: Link | None = None  # None for this node itself and before the first answer
    quality: Report[Quality] | None = None  # playback quality of its viewers
    reputation: int = 100  # this node's score for it, 0 to 100
    quarantined: bool = False  # gets no viewers because of its reputation
    failing: bool = False  # gets no viewers while others can take them, see `mark_failing`
    is_shut_out: bool = False  # gets no viewers because its zone address is dead, see `mark_shut_out`

    @property
    def name(self) -> str:
        """The member's name."""
        return self.member.name

    @property
    def alive(self) -> bool:
        """Whether it is alive: neither suspect nor unreachable nor left."""
        return self.member.status is Status.ALIVE

    @property
    def viewers(self) -> int:
        """How many it serves; 0 if the load is unknown."""
        return self.load.value.streams if self.load else 0

    @property
    def ratio(self) -> float:
        """Viewers over capacity; 0 if the load is unknown."""
        return self.load.value.ratio if self.load else 0.0

    @property
    def level(self) -> int:
        """Level of degradation; 0 if the load is unknown."""
        return self.load.value.level if self.load else 0

    @property
    def way_in(self) -> WayIn:
        """What it reports of its zone address."""
        return (self.load and self.load.value.way_in) or USUAL_WAY_IN

    @property
    def serves(self) -> bool:
        """Whether it answers requests for objects: it is alive, healthy, not quarantined, and has a public URL."""
        healthy = self.load is None or self.load.value.health > 0
        return self.alive and healthy and not self.quarantined and bool(self.member.public)

    @property
    def takes_viewers(self) -> bool:
        """Whether it may get new viewers: it `serves`, has capacity, and is not shut out."""
        healthy = self.load is None or (self.load.value.health > 0 and self.load.value.capacity > 0)
        is_excluded = self.quarantined or self.is_shut_out
        return self.alive and healthy and not is_excluded and bool(self.member.public)


def mark_shut_out(nodes: Sequence[NodeView]) -> Sequence[NodeView]:
    """Mark the nodes whose zone address is dead, unless no other node takes viewers."""
    dead = {node.name for node in nodes if node.load and node.load.value.way_in and not node.way_in.addresses}
    if dead and any(node.takes_viewers and node.name not in dead for node in nodes):
        return [replace(node, is_shut_out=True) if node.name in dead else node for node in nodes]
    return nodes


def mark_failing(nodes: Sequence[NodeView]) -> tuple[NodeView, ...]:
    """Mark the nodes that report half of the normal health or less, if the others can take all viewers.

    If the origin is down, all nodes fail and none is marked. Otherwise all viewers would go to the few nodes that have
    not noticed it yet.
    """
    serving = [node for node in nodes if node.load and node.takes_viewers]
    loads = {node.name: node.load.value for node in serving if node.load}
    failing = {name for name, load in loads.items() if load.health <= _FAILING_HEALTH}
    if failing:
        viewers = sum(load.streams for load in loads.values())
        capacity = sum(load.capacity for name, load in loads.items() if name not in failing)
        if capacity and viewers <= _OTHERS_LOAD_MAX * capacity:
            return tuple(replace(node, failing=True) if node.name in failing else node for node in nodes)
    return tuple(nodes)


@dataclass(frozen=True, slots=True)
class Partition:
    """A network partition as seen from one node."""

    ident: str  # identifies the partition in events and logs of this node
    since: float  # when it was detected, monotonic time
    island: tuple[str, ...]  # names of the reachable members, including this node, sorted
    lost: tuple[str, ...]  # names of the members on the other side, sorted
    lost_zones: tuple[tuple[str, int], ...]  # number of lost members by zone, sorted by zone
    settled: bool  # whether no further member was lost for a while; until then `island` may be too large
    majority: bool  # whether it is settled and more than half of all members are reachable


@dataclass(frozen=True, slots=True)
class ClusterView:
    """The cluster as the node `self_name` knows it. Nodes are sorted by name."""

    version: int
    self_name: str
    nodes: tuple[NodeView, ...]
    partition: Partition | None = None  # the current partition, if there is one
    # In large clusters: the sums of each region.
    regions: Mapping[str, RegionSum] = field(default_factory=dict)

    @property
    def max_age_s(self) -> float:
        """How long the view may be used before a newer one is built: longer in large clusters, to bound the cost."""
        return VIEW_AGE_S * max(1.0, len(self.nodes) / _NODES_FAST)

    @property
    def alive(self) -> tuple[NodeView, ...]:
        """All nodes that are alive."""
        return tuple(node for node in self.nodes if node.alive)

    @property
    def me(self) -> NodeView | None:
        """The node whose view this is."""
        return self.node(self.self_name)

    @property
    def own_zone(self) -> str:
        """The zone of that node; empty if it has none."""
        return me.member.zone if (me := self.me) else ""

    def node(self, name: str) -> NodeView | None:
        """Return the node with that name."""
        return next((node for node in self.nodes if node.name == name), None)

    def hot(self, count: int = 10) -> tuple[tuple[str, float, int], ...]:
        """Return the most requested paths: path, requests per second, and number of nodes and other regions with it."""
        rates: dict[str, list[float]] = {}
        known = [node.top.value for node in self.alive if node.top]
        own_region = me.member.region if (me := self.me) else ""
        others = [sums.top for region, sums in self.regions.items() if region != own_region]
        for segments in (*known, *others):
            for segment in segments:
                rates.setdefault(segment.path, []).append(segment.rate)
        sums = [(path, sum(values), len(values)) for path, values in rates.items()]
        return tuple(sorted(sums, key=lambda entry: (-entry[1], entry[0]))[:count])
