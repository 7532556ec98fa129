"""Selects the peers that get gossip: in shuffled rounds, and mostly within a zone, to save cross-zone traffic.

In a zone with at least `BRIDGES_FROM` other members only some of them, the bridges, gossip across zones. They are
chosen by a hash of their names, so all members agree on them without messages.

In a large cluster (`edge.gossip.regions`) all this applies to the own region, and every node sends a small share of its
gossip to other regions.

In other zones and regions, nodes of the same provider get twice as much as others, because two providers often meet far
away. So do the regions in `gossip.partner_regions`.
"""

import hashlib
import random
from collections.abc import Callable
from dataclasses import dataclass
from enum import Enum, auto

from edge.gossip.members import MemberTable
from edge.gossip.regions import Regions
from edge.model import PRESENT, Member

BRIDGES_FROM = 50
BRIDGE_SHARE = 0.2  # of the members of a large zone
ZONE_PEERS_MIN = 4  # with fewer other members in its zone a node does not prefer it
OTHER_REGIONS_SHARE = 0.1


def is_bridge(name: str, zone_peers: list[str]) -> bool:
    """Whether `name` gossips across zones, if these are the other members of its zone."""
    ranked = sorted((*zone_peers, name), key=_weight)
    return name in ranked[: max(1, int(BRIDGE_SHARE * len(ranked)))]


class _Scope(Enum):
    """Where the peers of a round are."""

    ZONE = auto()
    OTHER_ZONES = auto()  # or all, if zones are ignored
    OTHER_REGIONS = auto()


@dataclass(eq=False, repr=False)
class PeerSelector:
    """Goes through the peers of the own zone, through all others, and through other regions in separate rounds."""

    members: MemberTable
    me: Callable[[], Member]  # returns this node's own record
    far_share: float  # share of the gossip that goes to other zones, 0 to 1; with 1 zones are ignored
    rng: random.Random  # shuffles the rounds
    regions: Regions  # whether other regions are separate

    def __post_init__(self) -> None:
        self._rounds: dict[_Scope, list[str]] = {scope: [] for scope in _Scope}  # the rest of each
        self._other_region_due = 0.0  # likewise for other regions
        self._far_due = 0.0  # rises by `_share` with each selection; from 1 on another zone is due
        self._share = 1.0  # share of other zones in the present round

    def next(self) -> Member | None:
        """Return the next peer, or None if there is none."""
        if self.regions.are_summed:
            self._other_region_due += OTHER_REGIONS_SHARE
            if self._other_region_due >= 1:
                self._other_region_due -= 1
                if member := self._next_in_round(_Scope.OTHER_REGIONS):
                    return member
        self._far_due += self._share
        scopes = (_Scope.ZONE, _Scope.OTHER_ZONES)
        if self._far_due >= 1:
            self._far_due -= 1
            scopes = (_Scope.OTHER_ZONES, _Scope.ZONE)
        for scope in scopes:
            if member := self._next_in_round(scope):
                return member
        return None

    def add(self, member: Member) -> None:
        """Insert a new member at a random place of the present round (SWIM §4.3), so that it gets gossip soon."""
        names = self._rounds[self._scope_of(member)]
        names.insert(self.rng.randrange(len(names) + 1), member.name)

    def _next_in_round(self, scope: _Scope) -> Member | None:
        for new_round in (False, True):
            if new_round:
                self._start_round(scope)
            names = self._rounds[scope]
            while names:
                peer = self.members.get(names.pop())
                if not peer or peer.member.status not in PRESENT or peer.partitioned:
                    continue
                # The round may have begun before the cluster became large.
                if self.regions.is_other(peer.member.name) == (scope is _Scope.OTHER_REGIONS):
                    return peer.member
        return None

    def _start_round(self, scope: _Scope) -> None:
        me = self.me()
        peers = self.members.peers()
        if scope is _Scope.OTHER_REGIONS:
            peers = [peer for peer in peers if peer.member.region != me.region]
        elif self.regions.are_summed:
            peers = [peer for name in self.regions.own if (peer := self.members.get(name))]
        reachable = [peer.member for peer in peers if not peer.partitioned]
        members = [member for member in reachable if member.status in PRESENT and member.name != me.name]
        near = [member.name for member in members if member.zone == me.zone]
        uses_zones = self.far_share < 1 and len(near) >= ZONE_PEERS_MIN
        names = near if uses_zones else []
        if scope is _Scope.OTHER_REGIONS:
            names = self._with_preferred(members)
        elif scope is _Scope.OTHER_ZONES:
            far = [member for member in members if member.zone != me.zone]
            names = self._with_preferred(far) if uses_zones else [member.name for member in members]
        self.rng.shuffle(names)
        self._rounds[scope] = names
        if scope is not _Scope.OTHER_REGIONS:
            self._share = self._far_share_of(me.name, near) if uses_zones else 1.0

    def _with_preferred(self, members: list[Member]) -> list[str]:
        """Return the names for a round, preferred ones twice."""
        preferred = [member.name for member in members if self.regions.is_preferred(member)]
        return [member.name for member in members] + preferred

    def _far_share_of(self, name: str, near: list[str]) -> float:
        if len(near) < BRIDGES_FROM:
            return self.far_share
        return min(1.0, 2 * self.far_share) if is_bridge(name, near) else 0.0

    def _scope_of(self, member: Member) -> _Scope:
        if self.regions.is_other(member.name):
            return _Scope.OTHER_REGIONS
        return _Scope.ZONE if self._share < 1 and member.zone == self.me().zone else _Scope.OTHER_ZONES


def _weight(name: str) -> bytes:
    return hashlib.blake2b(name.encode(), digest_size=8, person=b"edge-bridge").digest()
