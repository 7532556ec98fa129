"""The list of all bitrate caps of a node. A viewer gets the lowest one that applies to them.

Requests get their cap from this list, and operators see from it who is capped and why.

A place is a zone and a provider; an empty provider stands for the whole zone.
"""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from enum import StrEnum
from typing import NamedTuple

from edge.model import PLACES_TOLD, CappedViewers
from edge.state.places import ZoneIsp


class CapReason(StrEnum):
    """Why bitrates are capped. The values are labels of metrics."""

    BANDWIDTH = "bandwidth"  # this node has too little
    OVERRIDE = "override"  # an operator has set a level
    SHARED = "shared"  # another node that serves the same viewers has this cap
    QUALITY = "quality"  # players at a place stall
    LINK = "link"  # renditions of a stream are withdrawn, because the link to its origin is thin


class Cap(NamedTuple):
    """A bitrate cap. The lowest sorts first."""

    kbps: int
    reason: str  # a `CapReason`, of this or a later version
    place: ZoneIsp  # at which operators see its viewers


@dataclass(slots=True)
class Caps:
    """The caps of one node."""

    zone: str = ""  # of the node
    zone_kbps: int | None = None  # the lowest cap for all viewers in that zone
    has_place_caps: bool = False  # whether the viewers at some place have a cap of their own
    withdrawn: frozenset[str] = frozenset()  # live media playlists that do not fit through the origin's link
    _of_node: dict[CapReason, int | None] = field(default_factory=dict)  # caps for all viewers, kbit/s
    _of_places: Mapping[ZoneIsp, int | None] = field(default_factory=dict)  # caps because players stall

    def set_for_node(self, reason: CapReason, kbps: int | None) -> None:
        """Set a cap for all viewers of the node; None ends it."""
        self._of_node[reason] = kbps
        self.zone_kbps = self.kbps_at((self.zone, ""))

    def set_for_places(self, kbps: Mapping[ZoneIsp, int | None]) -> None:
        """Set the caps for the places whose quality is known. None says that a place does well."""
        self._of_places = kbps
        self.has_place_caps = any(kbps.values())
        self.zone_kbps = self.kbps_at((self.zone, ""))

    def at(self, place: ZoneIsp) -> list[Cap]:
        """The caps for the viewers at a place. A provider whose quality is not known has that of its zone."""
        caps = [Cap(kbps, reason, (self.zone, "")) for reason, kbps in self._of_node.items() if kbps]
        known = place if place in self._of_places else (place[0], "")
        if kbps := self._of_places.get(known):
            caps.append(Cap(kbps, CapReason.QUALITY, known))
        return caps

    def kbps_at(self, place: ZoneIsp) -> int | None:
        """The highest bitrate that the viewers at a place may play; None without a cap."""
        return min((cap.kbps for cap in self.at(place)), default=None)

    def listed_kbps_at(self, place: ZoneIsp) -> int | None:
        """The highest bitrate that a new session at a place learns of; None if it learns of all.

        A session never plays what its playlist lacks. A shortage of bandwidth may soon pass, so it hides nothing.
        """
        if self._of_node.get(CapReason.OVERRIDE):
            return self.kbps_at(place)
        return next((cap.kbps for cap in self.at(place) if cap.reason is CapReason.QUALITY), None)

    def for_shared_responses(self) -> Caps:
        """A copy with only what holds for all viewers of the zone."""
        return Caps(self.zone, self.zone_kbps, withdrawn=self.withdrawn)

    def count_viewers(
        self, viewers: Mapping[ZoneIsp, float], streams: Sequence[tuple[int, float]]
    ) -> tuple[CappedViewers, ...]:
        """How many viewers each cap affects, for the `PLACES_TOLD` caps with most viewers.

        Each viewer counts once, for their lowest cap.

        Args:
            viewers: the number of this node's viewers at each place.
            streams: for each one with withdrawn renditions, the highest bitrate that is left and its share of the
                viewers. That share is taken to be equal at all places.
        """
        share_of_others = 1 - sum(share for _, share in streams)
        counts = defaultdict[Cap, float](float)
        for place, count in viewers.items():
            caps = self.at(place)
            for kbps, share in streams:
                of_stream = Cap(kbps, CapReason.LINK, (self.zone, ""))
                counts[min([*caps, of_stream])] += share * count
            if caps:
                counts[min(caps)] += share_of_others * count
        largest = sorted(counts, key=lambda cap: (-counts[cap], cap))[:PLACES_TOLD]
        rows = (CappedViewers(*cap.place, str(cap.reason), cap.kbps, round(counts[cap])) for cap in largest)
        return tuple(row for row in rows if row.viewers)
