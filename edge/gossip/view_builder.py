"""Builds the `ClusterView` from the tables of the gossip engine."""

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace

from msgspec import structs

from edge.gossip.core import Core
from edge.gossip.detection.partition import PartitionDetector
from edge.gossip.members import Peer
from edge.gossip.region_sums import RegionSums
from edge.model import Load, RegionSum, is_http_url
from edge.state.regions import corrected, sum_loads
from edge.state.reports import Report
from edge.state.view import ClusterView, Link, NodeView, mark_failing, mark_shut_out

_OTHER_REGIONS_EVERY_S = 1.0


@dataclass(eq=False, repr=False)
class ViewBuilder:
    """Builds a view after each change.

    In a large cluster the members of other regions are built only once a second, unless their status changes.
    """

    core: Core
    region_sums: RegionSums  # the sums of each region
    partitions: PartitionDetector  # detects partitions

    def __post_init__(self) -> None:
        self._view: ClusterView | None = None
        self._others: dict[str, NodeView] = {}  # in other regions
        self._others_until = -math.inf
        self._known: dict[str, RegionSum] = {}  # by region: sums of the loads that this node knows
        self._reputation_version = 0

    def view(self, reports_version: int, now: float) -> ClusterView:
        """Return the cluster as this node knows it. `reports_version` rises with every new report."""
        core = self.core
        partitions = self.partitions
        version = core.version + reports_version + partitions.version
        if self._view is None or self._view.version != version:
            regions = self.region_sums.by_region()
            nodes = mark_failing(mark_shut_out(self._build_nodes(regions, now)))
            self._view = ClusterView(version, core.name, nodes, partitions.partition, regions)
        return self._view

    def _build_nodes(self, reported: Mapping[str, RegionSum], now: float) -> list[NodeView]:
        """Return all members, ordered by name. `reported` are the sums that the regions have published."""
        core = self.core
        peers = sorted(core.members.peers(), key=lambda peer: peer.member.name)
        if not core.regions.are_summed:
            return [_build_node(core, peer, _load_of(core, peer), now) for peer in peers]
        if now >= self._others_until or self._reputation_version != core.reputation.version:
            self._others_until = now + _OTHER_REGIONS_EVERY_S
            self._reputation_version = core.reputation.version
            self._others.clear()
            self._known = _sum_known_loads(core, peers)
        region = core.me.region
        return [
            _build_node(core, peer, _load_of(core, peer), now)
            if peer.member.region == region
            else self._build_other(peer, reported, now)
            for peer in peers
        ]

    def _build_other(self, peer: Peer, reported: Mapping[str, RegionSum], now: float) -> NodeView:
        """Return a node of another region, whose load is corrected by that of its region."""
        member = peer.member
        load = _load_of(self.core, peer)
        stops = load is not None and load.value.health == 0  # sent to all regions at once
        node = self._others.get(member.name)
        if node is not None and node.member.rank == (member.incarnation, peer.status) and not stops:
            return node
        known = self._known.get(member.region)
        newer = reported.get(member.region)
        if load is not None and known and newer:  # a region may have joined since `_known` was calculated
            value = corrected(load.value, known, newer)
            load = structs.replace(load, value=value)
        node = self._others[member.name] = _build_node(self.core, peer, load, now)
        return node


def _load_of(core: Core, peer: Peer) -> Report[Load] | None:
    return core.loads.get(peer.member.name)


def _sum_known_loads(core: Core, peers: Sequence[Peer]) -> dict[str, RegionSum]:
    loads: dict[str, list[Load]] = {}
    for peer in peers:
        of_region = loads.setdefault(peer.member.region, [])
        if report := _load_of(core, peer):
            of_region.append(report.value)
    return {region: sum_loads(of_region) for region, of_region in loads.items()}


def _build_node(core: Core, peer: Peer, load: Report[Load] | None, now: float) -> NodeView:
    name = peer.member.name
    rtt = peer.measured_rtt
    link = None
    if rtt and rtt.srtt_s is not None:
        link = Link(rtt.srtt_s, rtt.loss, peer.clock_offset_s or 0.0)
    reputation = core.reputation
    if load is not None and load.value.capacity > core.capacity_max and name != core.name:
        capacity_max = core.capacity_override.get(name) or int(core.capacity_max)
        if load.value.capacity > capacity_max:
            load = structs.replace(load, value=structs.replace(load.value, capacity=capacity_max))
    if load is not None and core.load_floor and (floor := core.load_floor.get(name)) is not None:
        streams_min = floor.viewers(now)
        if load.value.streams < streams_min:
            load = structs.replace(load, value=structs.replace(load.value, streams=streams_min))
    member = peer.member
    public = _valid_url(member.public)
    admin = _valid_url(member.admin)
    if (public, admin, peer.status) != (member.public, member.admin, member.status):
        member = structs.replace(member, public=public, admin=admin, status=peer.status)
    node = NodeView(member, load, core.popularity.get(name), link, core.qualities.get(name))
    if reputation.all_at_max:
        return node
    return replace(node, reputation=int(reputation.score(name)), quarantined=reputation.is_quarantined(name))


def _valid_url(url: str) -> str:
    """`url`, or an empty text if it is invalid, so that nothing else has to check it."""
    return url if is_http_url(url) else ""
