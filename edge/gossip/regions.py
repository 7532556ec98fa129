"""Regions of a large cluster: every load of the own region, sums and slower reports of the others.

In a cluster of thousands of nodes, not every node can know every load at any time. Nearly all decisions concern the
region of the viewer. So if other regions have at least `OTHERS_FROM` members together:

- Load reports of the own region are forwarded as usual; of a node in another region, one in `DETAIL_EVERY_S` seconds.
- Popularity and playback quality stay in their region.
- The reporter, one member of each region that all choose by a hash of the names, publishes the sums of its loads and
  the most requested segment. Every node gets them, and corrects with them what it knows of single nodes.

Each node decides for itself, so nodes may disagree, or belong to a version that forwards everything.
"""

import zlib
from collections.abc import Callable
from dataclasses import dataclass

from edge.gossip.members import MemberTable
from edge.model import PRESENT, REPORT_STEPS_PER_S, Member, Status

OTHERS_FROM = 400
REGION_MIN = 5  # members of the own region, including this node, without which it is no unit
DETAIL_EVERY_S = 30
_DETAIL_STEPS = DETAIL_EVERY_S * REPORT_STEPS_PER_S


@dataclass(eq=False, repr=False)
class Regions:
    """Groups the members by region."""

    members: MemberTable
    me: Callable[[], Member]  # returns this node's own record
    partners: tuple[str, ...] = ()  # regions that get more gossip

    def __post_init__(self) -> None:
        self._grouped_version = -1
        self._region = ""
        self.near = 0  # members of the own region that are alive, if `are_summed`, else 0
        self.are_summed = False  # whether other regions are known by their sums
        self.reporters: dict[str, str] = {}  # by region, if `are_summed`
        self.own: list[str] = []  # members of the own region that are alive or suspect, if `are_summed`
        self.heard_at = 0.0  # time of the latest datagram from another region, if `are_summed`

    def update(self) -> None:
        """Group the members anew if any has changed."""
        if self._grouped_version == self.members.version:
            return
        self._grouped_version = self.members.version
        self._region = self.me().region
        near = self.members.counts.by_region[self._region]
        # Also suspects: a region that is cut off remains one of a large cluster.
        others = self.members.count(Status.ALIVE) + self.members.count(Status.SUSPECT) - near
        self.are_summed = bool(self._region) and near >= REGION_MIN and others >= OTHERS_FROM
        self.near = near if self.are_summed else 0
        self.reporters = {}
        self.own = []
        if self.are_summed:
            present = self.members.select(PRESENT, exclude="")
            self.own = [member.name for member in present if member.region == self._region]
            self.reporters = _choose_reporters(present)

    def is_other(self, name: str) -> bool:
        """Whether a member is in another region that is known by its sums. Unknown members count as near."""
        if not self.are_summed:
            return False
        peer = self.members.get(name)
        return peer is not None and peer.member.region != self._region

    def is_preferred(self, member: Member) -> bool:
        """Whether a member outside the own zone gets more gossip than others."""
        return member.region in self.partners or (bool(member.isp) and member.isp == self.me().isp)

    def is_reporter(self, name: str) -> bool:
        """Whether a member publishes the sums of its region."""
        peer = self.members.get(name)
        return peer is not None and self.reporters.get(peer.member.region) == name


def is_next_detail(node: str, known_version: int, version: int) -> bool:
    """Whether a report is the first of its node in a new period of `DETAIL_EVERY_S`.

    The periods of different nodes begin at different times, so that traffic is even.
    """
    offset = zlib.crc32(node.encode()) % _DETAIL_STEPS
    return (version + offset) // _DETAIL_STEPS > (known_version + offset) // _DETAIL_STEPS


def _choose_reporters(members: list[Member]) -> dict[str, str]:
    chosen: dict[str, tuple[int, str]] = {}
    for member in members:
        if member.region and member.status is Status.ALIVE:
            ranked = (zlib.crc32(member.name.encode()), member.name)
            if member.region not in chosen or ranked < chosen[member.region]:
                chosen[member.region] = ranked
    return {region: name for region, (_, name) in chosen.items()}
