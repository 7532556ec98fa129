"""Playback quality on one node: evaluates the players' CMCD data, shares it with the cluster, applies agreed caps.

At most `SAMPLES_PER_S` requests per second are evaluated, so the cost does not grow with traffic.

CMCD is the data about playback that players add to their requests (CTA-5004). A place is a zone and a provider (ISP).
Each node proposes a bitrate cap for each place, and the median of the proposals is applied.
"""

import asyncio
import dataclasses
import math
import time
from collections.abc import Callable
from dataclasses import KW_ONLY, dataclass
from typing import Any

from msgspec.structs import replace

from edge.config import QualityConfig
from edge.decide.routing.reroutes import Reroutes, moved_places
from edge.decide.viewers.quality import CapAgreement, CapPolicy, PlaceStats, merge_ladders
from edge.gossip import GossipNode
from edge.http.cmcd import FIELDS, Cmcd, parse
from edge.http.request import Request
from edge.model import GossipEvent
from edge.public.overload.protection import Overload
from edge.public.viewers.geo import Locator
from edge.state.networks import client_network
from edge.state.places import Place, ZoneIsp
from edge.state.viewers.quality import QualityMeter, ReportLimiter, Sample

UPDATE_EVERY_S = 1.0
SAMPLES_PER_S = 200
# CMCD object types that say something about video; "": not given.
_MEDIA = frozenset(("v", "av", "m", "i", ""))


class Sampler:
    """Selects every n-th item, so that about `per_s` are selected per second; n follows the rate of the last second.

    A token bucket would select the first items after each pause, and so miss the bursts of players that rebuffer.
    """

    def __init__(self, per_s: int) -> None:
        self.per_s = per_s
        self._second = 0
        self._count = 0  # in this second
        self.stride = 1

    def selects_next(self, now: float) -> bool:
        """Whether the next item is selected."""
        if (second := int(now)) != self._second:
            self.stride = max(1, math.ceil(self._count / self.per_s))
            self._second = second
            self._count = 0
        self._count += 1
        return self._count % self.stride == 0


@dataclass(eq=False, repr=False)
class QualityMonitor:
    """Measures playback quality, and caps the bitrate of places where players rebuffer.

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
    share: Callable[[], float] = lambda: 1.0  # see `Viewers.share`

    def __post_init__(self) -> None:
        policy = CapPolicy(
            ladder_kbps=self.config.ladder_kbps or (),
            stalls_high=self.config.stalls_high,
            stalls_low=self.config.stalls_low,
            hold_s=self.config.hold_s,
        )
        self.agreement = CapAgreement(policy)  # this node's proposals, and the caps in effect
        self.meter = QualityMeter(self.config.sessions_min)  # averages of the samples, by place
        self.limiter = ReportLimiter()  # keeps one player or address from outweighing the others
        self._sampler = Sampler(SAMPLES_PER_S)
        self.changes = 0  # of caps

    def place(self, request: Request) -> ZoneIsp:
        """Zone and ISP of a viewer; those of this node if they are unknown."""
        return self._with_defaults(self.locator.place(request))

    def on_request(self, request: Request) -> None:
        """Evaluate the CMCD data of a request that this process has answered, if it has any."""
        headers = request.headers
        if (request.cmcd or "CMCD-Session" in headers) and self._is_sampled():
            data = parse(request.cmcd, [headers.get(name, "") for name in FIELDS])
            if sample := sample_of(data, request.address):
                self.add(self.locator.place(request), sample)

    def add(self, place: Place, sample: Sample) -> None:
        """Evaluate a sample of a viewer at a place."""
        now = time.monotonic()
        player = sample.session or sample.address
        if self.limiter.accepts(player, sample.address, now, stalled=sample.stalled):
            self.meter.add(*self._with_defaults(place), sample, now)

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
        elsewhere = round(1000 * (1 - self.share()))  # per mille of the sessions, which count at other nodes
        measured = tuple(replace(place, elsewhere=elsewhere) for place in self.meter.summary(now))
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
        return {"self": self.node.member.name, "places": places, "samples": self.meter.samples}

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

    def _is_sampled(self) -> bool:
        return self.config.enabled and self._sampler.selects_next(time.monotonic())

    def _with_defaults(self, place: Place) -> ZoneIsp:
        return place.zone or self.own_place[0], place.isp or self.own_place[1]


def sample_of(cmcd: Cmcd, address: str) -> Sample | None:
    """What the CMCD data of a request say about video; None if they say nothing."""
    if cmcd.ot not in _MEDIA or not (cmcd.br or cmcd.mtp or cmcd.bs or cmcd.sid):
        return None
    return Sample(cmcd.sid, cmcd.br, cmcd.mtp, cmcd.bs, client_network(address))
