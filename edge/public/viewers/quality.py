"""Bitrate caps on one node: shares what its players report with the cluster, and applies the caps that nodes agree on.

A place is a zone and a provider (ISP). Each node proposes a cap for each place, and the median of the proposals counts.
"""

import asyncio
import dataclasses
import math
import time
from collections.abc import Callable
from dataclasses import KW_ONLY, dataclass
from typing import Any

from edge.config import QualityConfig
from edge.decide.routing.reroutes import Reroutes, moved_places
from edge.decide.viewers.quality import CapAgreement, CapPolicy, PlaceStats, merge_ladders
from edge.gossip import GossipNode
from edge.http.request import Request
from edge.model import GossipEvent, Quality
from edge.public.overload.protection import Overload
from edge.public.viewers.geo import Locator
from edge.state.places import ZoneIsp

UPDATE_EVERY_S = 1.0


@dataclass(eq=False, repr=False)
class QualityMonitor:
    """Caps the bitrate of places where players rebuffer.

    Raises:
        ConfigError: the settings contradict each other.
    """

    config: QualityConfig  # thresholds and bitrates
    _: KW_ONLY
    node: GossipNode
    locator: Locator
    own_place: ZoneIsp
    overload: Overload  # knows the bitrates of streams, and gets the caps that the nodes agree on
    on_event: Callable[[GossipEvent], None]  # called for each change of a cap
    reroutes: Reroutes
    measure: Callable[[], Quality]  # returns what the players of this node report

    def __post_init__(self) -> None:
        policy = CapPolicy(
            ladder_kbps=self.config.ladder_kbps or (),
            stalls_high=self.config.stalls_high,
            stalls_low=self.config.stalls_low,
            hold_s=self.config.hold_s,
        )
        self.agreement = CapAgreement(policy)  # this node's proposals, and the caps in effect
        self.changes = 0  # of caps

    def place(self, request: Request) -> ZoneIsp:
        """Zone and ISP of a viewer; those of this node if they are unknown."""
        place = self.locator.place(request)
        return place.zone or self.own_place[0], place.isp or self.own_place[1]

    async def run(self) -> None:
        """Update caps every `UPDATE_EVERY_S` until cancelled."""
        while True:
            self.update(time.monotonic())
            await asyncio.sleep(UPDATE_EVERY_S)

    def update(self, now: float) -> None:
        """Send this node's measurements and proposed caps to the cluster, and apply the caps that nodes agree on."""
        if not self.config.enabled:
            return
        agreement = self.agreement
        measured = self.measure()
        if measured and not self.config.ladder_kbps:
            agreement.policy = dataclasses.replace(agreement.policy, ladder_kbps=self._streams_kbps())
        with_proposals = agreement.propose(measured, self.node.view(), now, moved_places(self.reroutes))
        self.node.set_quality(with_proposals, now)
        for (zone, isp), kbps, reason in agreement.apply_agreed(self.node.view(), now):
            self.changes += 1
            where = f"zone {zone or '-'}" + (f", isp {isp}" if isp else "")
            change = "bitrate cap removed" if kbps is None else f"bitrate capped at {kbps} kbit/s"
            text = f"{where}: {change}: {reason}"
            self.on_event(GossipEvent("quality", self.node.member.name, text, now))
        self.overload.caps.set_for_places({place: cap.kbps for place, cap in agreement.agreed.items()})

    def status(self) -> dict[str, Any]:
        """Quality and caps of all places."""
        places = [self._place_status(place, seen) for place, seen in self.agreement.stats.items()]
        return {"self": self.node.member.name, "places": places}

    def _place_status(self, place: ZoneIsp, seen: PlaceStats) -> dict[str, Any]:
        """One entry of `status`: the cluster's statistics of a place, its cap, and this node's proposal."""
        agreed = self.agreement.agreed.get(place)
        proposal = self.agreement.proposals.get(place)
        return {
            "zone": place[0],
            "isp": place[1],
            "sessions": seen.sessions,
            "kbps": round(seen.kbps),
            "reach_kbps": round(seen.reach_kbps),
            "stalls": round(seen.stalls, 4),
            "cap_kbps": agreed.kbps if agreed else None,
            "votes": agreed.votes if agreed else 0,
            "nodes": agreed.nodes if agreed else 0,
            "proposed_kbps": proposal.cap_kbps if proposal and proposal.cap_kbps else None,
            "reason": proposal.reason if proposal else "",
        }

    def _streams_kbps(self) -> tuple[int, ...]:
        """The ladder of the streams that this node serves.

        Of an MPD only the lowest and the highest bitrate are known, so the steps between them are halves.
        """
        ladders = self.overload.ladders.playlists.values()
        rates = {variant.kbps for ladder in ladders for variant in ladder.variants if variant.family.video}
        lowest, highest = self.overload.session_bitrates.mean_kbps()
        if len(rates) < 2 and lowest:
            halves = range(math.ceil(math.log2(highest / lowest)))
            rates = {round(lowest), *(round(highest / 2**step) for step in halves)}
        return merge_ladders(rates)
