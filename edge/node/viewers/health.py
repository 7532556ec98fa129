"""Adds up the health of this node's viewers, and sends it to the cluster. Its work does not grow with their number.

A place is a zone and a provider (ISP). A path is the network between a place and this node.
"""

import asyncio
import math
import time
from collections import Counter
from collections.abc import Callable, Mapping
from dataclasses import KW_ONLY, dataclass

from msgspec.structs import replace

from edge.cache.base import NodeCache
from edge.decide.routing.reroutes import Reroutes
from edge.decide.viewers.health import ClusterHealth, by_place, cluster_health
from edge.decide.viewers.path_quality import path_reports, sum_paths
from edge.decide.viewers.vanished import FAILING_SHARE, VanishedViewers
from edge.gossip import GossipNode
from edge.http.keys import path_of
from edge.http.response import FULL
from edge.model import NO_HEALTH, PATH_MAX_BYTES, STUCK_STREAMS_TOLD, PathQuality, Quality, ViewerHealth
from edge.node.viewers.census import CensusTaker
from edge.public.overload.protection import Overload
from edge.public.port.front import FrontCache
from edge.public.routing.steering_reports import RerouteReports
from edge.public.viewers.health import SURVEY_EVERY_S, HealthMeter, Survey, add_surveys
from edge.state.bounded import BoundedDict
from edge.state.places import ZoneIsp
from edge.state.viewers.place_sums import PlaceSums, quality_of, sum_places
from edge.state.viewers.session_health import TROUBLE, State

_ENDED_SHARE = 0.25  # of the viewers; if their stream has ended, nobody counts as vanished
_ENDED_FOR_S = 30.0
_AFTER_CAP_S = 90.0  # until players are back at their bitrates
_CAPPED_PLACES_MAX = 1024
_AFTER_PARTITION_S = 10.0  # its last nodes answer a moment after it has ended


@dataclass(eq=False, repr=False)
class HealthMonitor:
    """The health of viewers, as one node knows it."""

    gossip: GossipNode  # has the reports of all nodes
    meter: HealthMeter  # of this process
    cache: NodeCache  # knows the live streams
    front: FrontCache | None  # has the meters of other processes, if there is one
    viewers_min: int  # see `by_place`
    _: KW_ONLY
    overload: Overload  # has the bitrate caps
    reroutes: Reroutes  # the current ones
    reports: RerouteReports  # of the players that these have sent to other CDNs
    census: CensusTaker  # counts distinct viewers

    def __post_init__(self) -> None:
        self._ladders = self.overload.ladders  # the bitrates of each stream's renditions
        self._cut_off_until: dict[str, float] = {}  # node → until when it counts as beyond a partition
        self._caps = self.overload.caps
        self._capped_at = BoundedDict[ZoneIsp, float](_CAPPED_PLACES_MAX)  # place → when it last had a cap
        self._vanished = VanishedViewers()
        self._ended_at = -math.inf  # when the streams of `_ENDED_SHARE` of the viewers had last ended
        self._member = self.gossip.member
        # This node's latest report
        self.own = ViewerHealth(by_place({}, self._member.zone, self.viewers_min))
        self.unreachable: dict[str, int] = {}  # viewers who have vanished with other nodes, by node
        self.streams: dict[str, bool] = {}  # live stream → whether it advances
        self.survey = Survey()  # the latest, of all processes
        self.quality: Quality = ()  # what the players of this node report

    async def run(self, is_leaving: Callable[[], bool]) -> None:
        """Update every `SURVEY_EVERY_S` until cancelled."""
        while True:
            self.update(time.monotonic(), is_leaving=is_leaving())
            await asyncio.sleep(SURVEY_EVERY_S)

    def update(self, now: float, *, is_leaving: bool) -> None:
        """Survey the viewers, and publish the result."""
        stuck = self.cache.stuck_streams()
        name_of = self.cache.streams.name_of
        self.streams = {name: name not in stuck for name in sorted({*self.cache.live_streams(), *stuck})}
        own = self.meter.survey(lambda playlist: name_of(playlist) in stuck, now)
        survey = self.survey = add_surveys([own, *(self.front.surveys() if self.front else ())])
        places = self._distinct(survey)
        self.quality = quality_of(places, self.viewers_min, self.meter.viewers.share)
        own_zone, *others = by_place(places, self._member.zone, self.viewers_min)
        if missing := self._find_missing(survey, now, is_leaving=is_leaving):
            # In a partition, they may as well play on the other side.
            if self._vanished.have_given_up and not self.gossip.view().partition:
                own_zone = replace(own_zone, viewers=own_zone.viewers + missing, vanished=missing)
            else:
                own_zone = replace(own_zone, silent=missing)
        self._note_partition(now)
        stuck_names = [name for name in sorted(stuck) if len(name.encode()) <= PATH_MAX_BYTES]
        self.own = ViewerHealth(
            (own_zone, *others),
            dict(survey.refused),
            tuple(stuck_names[:STUCK_STREAMS_TOLD]),
            self._paths(survey, now),
            self._caps.count_viewers(
                {place: sums.count() for place, sums in places.items()}, self._caps_of_streams()
            ),
        )
        has_content = survey.places or survey.refused or missing or stuck_names or self.own.paths
        self.gossip.set_health(self.own if has_content else NO_HEALTH, now)

    def cluster(self) -> ClusterHealth:
        """The sums of all nodes. Refused viewers come from the census if possible, which counts each only once."""
        watching = self.census.latest.watching
        sums = cluster_health(
            self.gossip.view(), self.unreachable, watching, time.monotonic(), self._cut_off_until
        )
        if self.census.replaces_gossip:
            refused = self.census.cluster.refused
            rounded = Counter({reason: round(viewers) for reason, viewers in refused.items()})
            sums.refused = +rounded  # without the zeros
        return sums

    @property
    def refused(self) -> Mapping[str, float]:
        """This node's part of the refused viewers, by reason. The parts of all nodes add up."""
        return self.census.own.refused if len(self.gossip.view().alive) > 1 else self.own.refused

    def _distinct(self, survey: Survey) -> dict[ZoneIsp, PlaceSums]:
        """The sums, less those who have left or count at other nodes. Unknown places count as that of this node."""
        own = self._member
        places = sum_places(
            ((zone or own.zone, isp or own.isp), sums) for (zone, isp), sums in survey.places.items()
        )
        part = self.census.own
        for sums in places.values():
            share = part.share and max(part.share, 1 / max(1, sums.count()))  # a single viewer stays one
            for state in sums.states:
                sums.states[state] *= part.troubled_share if state in TROUBLE else share
        return places

    def _find_missing(self, survey: Survey, now: float, *, is_leaving: bool) -> int:
        """Update `unreachable`, and return the viewers whom this node itself has lost."""
        everywhere = PlaceSums()
        for sums in survey.places.values():
            everywhere.add(sums)
        viewers = everywhere.count() or 1
        if everywhere.count(State.ENDED) >= _ENDED_SHARE * viewers:
            self._ended_at = now
        self.unreachable = self._vanished.update(
            self.gossip.view(),
            self.census.latest,
            now,
            is_failing=everywhere.count(State.STUCK, State.FAILED) >= FAILING_SHARE * viewers,
            may_lose=is_leaving or now < self._ended_at + _ENDED_FOR_S,
            refused=sum(survey.refused.values()) - survey.refused.get(FULL, 0),
        )
        return self.unreachable.pop(self.gossip.member.name, 0)

    def _note_partition(self, now: float) -> None:
        self._cut_off_until = {name: until for name, until in self._cut_off_until.items() if now < until}
        if partition := self.gossip.view().partition:
            self._cut_off_until |= dict.fromkeys(partition.lost, now + _AFTER_PARTITION_S)

    def _caps_of_streams(self) -> list[tuple[int, float]]:
        """For each stream with withdrawn renditions: the highest bitrate that is left, and its share of the viewers."""
        withdrawn = self._caps.withdrawn
        name_of = self.cache.streams.name_of
        limits = {
            name_of(path_of(target)): self._ladders.limit_kbps(target, withdrawn) for target in withdrawn
        }
        viewers = self.census.own.watching
        total = sum(viewers.values())
        return [
            (kbps, viewers[stream] / total) for stream, kbps in limits.items() if kbps and viewers.get(stream)
        ]

    def _paths(self, survey: Survey, now: float) -> tuple[PathQuality, ...]:
        """The quality of the paths to this node. What the node itself causes does not count against them."""
        caps = self._caps
        paths = sum_paths((*survey.paths.items(), *self.reports.samples(now)))
        for (place, _), stats in paths.items():
            if caps.withdrawn or caps.zone_kbps or caps.kbps_at(place):
                self._capped_at.put(place, now)
            if now < self._capped_at.get(place, -math.inf) + _AFTER_CAP_S:
                # A cap explains low bitrates, so only stalls count as poor. Withdrawn renditions show that the link
                # to the origin is thin, which explains the stalls as well.
                stats.poor = 0 if caps.withdrawn else stats.stalled
        return path_reports(paths, self.reroutes, self.viewers_min)
