"""The health of viewers: what one node reports, and the sums of the cluster.

A place is a zone and a provider (ISP). Of the viewers whom a node has lost (`edge.decide.viewers.vanished`), those are
in trouble who have given up without a picture (vanished) or whose node does not answer (unreachable). Nobody can tell
how the others are: those who have stopped at once while all was well (silent), and those beyond a partition.

The alert and the dashboards have the same thresholds.
"""

from collections import Counter
from collections.abc import Container, Mapping
from dataclasses import dataclass, field

from edge.decide.overload.caps import Cap
from edge.decide.viewers.quality import FRESH_S
from edge.model import NO_HEALTH, PLACES_TOLD, PlaceHealth
from edge.state.places import ZoneIsp
from edge.state.view import ClusterView
from edge.state.viewers.place_sums import PlaceSums, sum_places
from edge.state.viewers.session_health import TROUBLE, State

WARNING_SHARE = 0.01
CRITICAL_SHARE = 0.05
OK, WARNING, CRITICAL = LEVELS = ("ok", "warning", "critical")
TROUBLED_MIN = 5  # viewers; fewer may have trouble of their own, such as a forgotten tab
UNREACHABLE = "unreachable"  # a reason of trouble, besides those of `PlaceHealth.troubled`


@dataclass(slots=True)
class Tally:
    """Viewers, including those who have vanished, and how many of them are in trouble, by reason."""

    viewers: int = 0
    reasons: Counter[str] = field(default_factory=Counter)

    @property
    def troubled(self) -> int:
        """The sum of all reasons."""
        return self.reasons.total()

    @property
    def share(self) -> float:
        """Of the viewers in trouble, 0 to 1."""
        return self.troubled / max(1, self.viewers, self.troubled)


@dataclass(slots=True)
class OtherSide:
    """The nodes beyond a partition. They may serve their viewers, or have lost power together."""

    nodes: Counter[str] = field(default_factory=Counter)  # by zone
    viewers: int = 0  # in their last reports
    missing: int = 0  # those who have not appeared on this side; see `edge.decide.viewers.vanished`


@dataclass(slots=True)
class ClusterHealth:
    """The sums of all nodes; in a large cluster, those of one region."""

    total: Tally = field(default_factory=Tally)
    places: dict[ZoneIsp, Tally] = field(default_factory=dict)
    refused: Counter[str] = field(default_factory=Counter)  # by reason
    stuck_streams: dict[str, set[str]] = field(default_factory=dict)  # with the zones
    capped: Counter[Cap] = field(default_factory=Counter)
    silent: Counter[str] = field(default_factory=Counter)  # by zone
    other_side: OtherSide = field(default_factory=OtherSide)

    @property
    def watching(self) -> int:
        """The viewers who still send requests."""
        return self.total.viewers - self.total.reasons["vanished"] - self.total.reasons[UNREACHABLE]

    @property
    def refused_share(self) -> float:
        """Of all who watch or want to, 0 to 1."""
        return self.refused.total() / max(1, self.watching + self.refused.total())

    def troubled_places(self) -> list[tuple[ZoneIsp, Tally]]:
        """Where the trouble is; the place with most viewers in trouble comes first.

        A place needs `TROUBLED_MIN` viewers in trouble. Two are enough if they are most of its viewers, and one if the
        whole cluster is at `CRITICAL_SHARE`.
        """
        fewest = 1 if self.total.share >= CRITICAL_SHARE else TROUBLED_MIN
        found = [
            (place, tally)
            for place, tally in self.places.items()
            if (tally.troubled >= fewest and tally.share >= WARNING_SHARE)
            or (tally.troubled > 1 and tally.share > 0.5)
        ]
        return sorted(found, key=lambda item: (-item[1].troubled, item[0]))

    def add(self, place: ZoneIsp, viewers: int, reasons: Mapping[str, int]) -> None:
        """Count viewers at a place."""
        for counted in (self.places.setdefault(place, Tally()), self.total):
            counted.viewers += viewers
            counted.reasons += Counter(reasons)


def level_of(share: float, viewers: int) -> str:
    """One of `LEVELS`, for the share and the number of viewers that are in trouble or refused."""
    if share >= CRITICAL_SHARE and viewers >= TROUBLED_MIN:
        return CRITICAL
    return WARNING if share >= WARNING_SHARE else OK


def by_place(places: Mapping[ZoneIsp, PlaceSums], zone: str, viewers_min: int) -> tuple[PlaceHealth, ...]:
    """The health of one node's viewers by place. The first is the node's zone, which includes all unnamed places.

    A place with fewer than `viewers_min` is not named, because that could reveal a single viewer's data.
    """
    own = (zone, "")
    large = [place for place, sums in places.items() if place != own and sums.count() >= viewers_min]
    large.sort(key=lambda place: (-places[place].count(*TROUBLE), -places[place].count(), place))
    named = sorted(large[: PLACES_TOLD - 1])  # the node's zone takes one of the places
    merged = sum_places((place if place in named else own, sums) for place, sums in places.items())
    return tuple(_health(place, merged.get(place, PlaceSums())) for place in (own, *named))


def cluster_health(
    view: ClusterView, unreachable: Mapping[str, int], watching: int, now: float, cut_off: Container[str] = ()
) -> ClusterHealth:
    """Add up the reports of all live nodes, and the vanished viewers of the others, which are given by node.

    The nodes in `cut_off` are beyond a partition, so it is unknown whether their viewers are in trouble.
    `watching` is from the census. It counts if it is higher, because nodes whose viewers are well report seldom.
    """
    me = view.me
    sums = ClusterHealth()
    for node in view.nodes:
        lost = unreachable.get(node.name, 0)
        if node.name in cut_off and not node.alive:
            sums.other_side.nodes[node.member.zone] += 1
            sums.other_side.viewers += max(lost, node.viewers)
            sums.other_side.missing += lost
        elif lost and not node.alive:
            sums.add((node.member.zone, ""), lost, {UNREACHABLE: lost})
        is_in_other_region = view.regions and me and node.member.region != me.member.region
        if not node.alive or is_in_other_region:
            continue
        health = node.quality.health if node.quality and now - node.quality.at < FRESH_S else NO_HEALTH
        for place in health.places:
            sums.add((place.zone, place.isp), place.viewers, place.troubled)
            sums.silent += Counter({place.zone: place.silent})
        sums.refused += Counter(health.refused)
        for cap in health.capped:
            sums.capped[Cap(cap.kbps, cap.reason, (cap.zone, cap.isp))] += cap.viewers
        for stream in health.stuck_streams:
            sums.stuck_streams.setdefault(stream, set()).add(node.member.zone)
    sums.total.viewers += max(0, watching - sums.watching)
    # Each node rounds its own figures, which must not put more viewers in trouble than there are.
    seen = Counter({state.value: sums.total.reasons[state.value] for state in TROUBLE})
    if 0 < (excess := seen.total() - watching) < len(view.alive):
        sums.total.reasons -= Counter({max(seen, key=seen.__getitem__): excess})
        sums.total.viewers -= excess
    return sums


def _health(place: ZoneIsp, sums: PlaceSums) -> PlaceHealth:
    late, stuck, failed, recovered = (round(sums.count(state)) for state in (*TROUBLE, State.RECOVERED))
    return PlaceHealth(*place, round(sums.count()), late, stuck, failed, recovered=recovered)
