"""The quality of a network path: how the viewers of one place do at one zone or at another CDN.

Each address is one sample, however many sessions it has. The fewer samples there are, the larger a difference must be.

A place is a zone and a provider (ISP). A place is rerouted while its viewers are sent away from a zone to which their
path is bad.
"""

import math
from collections import Counter
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass
from typing import NamedTuple

from edge.model import PATHS_TOLD, PathQuality, Status
from edge.state.places import ZoneIsp
from edge.state.reports import round_to_two_digits
from edge.state.view import ClusterView
from edge.state.viewers.place_sums import STALLED_ADDRESSES_MIN

# No node sees the requests at another CDN. There, the throughput that players report in steering requests counts,
# and it is compared with what they report at the bad zone.
CDN_PREFIX = "cdn:"
REPORTED = "players:"

_FRESH_S = 15.0  # nodes send a report at least every 10 s
ADDRESSES_MIN = 3  # fewer say nothing about a goodput
_POOR_MIN = 5  # addresses; fewer may have bad links of their own
_POOR_SHARE = 0.25  # above the share at other places, and at least twice that
_POOR_DEVIATION = 0.5  # standard deviation of one sample, at most
_GAIN = 1.15  # a smaller one is not worth a move
_LOG_DEVIATION = 0.8  # of the goodput of one address, since viewers have all kinds of screens
_KBPS_MIN = 50  # so that a paused player does not outweigh the others


class NetworkPath(NamedTuple):
    """From a place to a source of video."""

    place: ZoneIsp
    source: str  # a zone, `CDN_PREFIX` and a name, or `REPORTED`; in a node's own survey, empty for that node


@dataclass(slots=True)
class PathStats:
    """Sums over the viewers on a path."""

    viewers: float = 0.0
    addresses: int = 0  # that were measured
    poor: int = 0  # those that have just stalled, or get far less than they had
    stalled: int = 0  # addresses that have just stalled; not sent in gossip
    log_kbps: float = 0.0  # sum of the logarithms of their goodputs

    @classmethod
    def of_address(cls, kbps: float, *, has_stalled: bool = False, is_slow: bool = False) -> PathStats:
        """One sample."""
        return cls(0.0, 1, int(has_stalled or is_slow), int(has_stalled), math.log(max(kbps, _KBPS_MIN)))

    @property
    def kbps(self) -> int:
        """The geometric mean of the goodputs; 0 without samples."""
        return round(math.exp(self.log_kbps / self.addresses)) if self.addresses else 0

    @property
    def poor_share(self) -> float:
        """From 0 to 1."""
        return self.poor / max(1, self.addresses)

    def add(self, other: PathStats) -> None:
        """Add further viewers."""
        self.viewers += other.viewers
        self.addresses += other.addresses
        self.poor += other.poor
        self.stalled += other.stalled
        self.log_kbps += other.log_kbps

    def is_bad(self, others: PathStats) -> bool:
        """Whether far more viewers do poorly here than at other places. What hits all is no fault of a path.

        The poor share must be twice that of the others, and exceed it by `_POOR_SHARE` and a standard error.
        With 50 samples on each side, that error is 0.1. So if 10% are poor elsewhere, 45% must be poor here.
        """
        if self.poor < _POOR_MIN or others.addresses < _POOR_MIN:
            return False
        margin = _POOR_DEVIATION * math.sqrt(1 / self.addresses + 1 / others.addresses)
        return self.poor_share >= others.poor_share + max(others.poor_share, _POOR_SHARE + margin)

    def is_better(self, other: PathStats, standard_errors: float = 1.0) -> bool:
        """Whether viewers get clearly more here: `_GAIN` times as much, and a margin for the error of few samples.

        With 32 samples on each side, one standard error is a factor of exp(0.2), so they must get 40% more.
        Stalls do not count: a node assumes a full buffer for each viewer who arrives, so any move would seem to help.
        """
        if min(self.addresses, other.addresses) < ADDRESSES_MIN:
            return False
        margin = standard_errors * _LOG_DEVIATION * math.sqrt(1 / self.addresses + 1 / other.addresses)
        return self.kbps >= _GAIN * math.exp(margin) * other.kbps


def sum_paths(parts: Iterable[tuple[NetworkPath, PathStats]]) -> dict[NetworkPath, PathStats]:
    """The sums for each path."""
    sums = dict[NetworkPath, PathStats]()
    for path, stats in parts:
        sums.setdefault(path, PathStats()).add(stats)
    return sums


def bad_paths(paths: Mapping[NetworkPath, PathStats]) -> set[NetworkPath]:
    """The paths on which far more viewers do poorly than at all other places together (`PathStats.is_bad`)."""
    total = PathStats()
    by_place = dict[ZoneIsp, PathStats]()
    for path, stats in paths.items():
        if stats.viewers:  # samples from steering requests have none, and are left out
            total.add(stats)
            by_place.setdefault(path.place, PathStats()).add(stats)
    elsewhere = {
        place: PathStats(addresses=total.addresses - own.addresses, poor=total.poor - own.poor)
        for place, own in by_place.items()
    }
    return {
        path
        for path, stats in paths.items()
        if path.place in elsewhere and stats.is_bad(elsewhere[path.place])
    }


def path_reports(
    paths: Mapping[NetworkPath, PathStats], rerouted: Collection[ZoneIsp], viewers_min: int
) -> tuple[PathQuality, ...]:
    """The paths that a node gossips: at most `PATHS_TOLD`, rerouted places first, then those with most poor samples.

    A path with fewer than `viewers_min` viewers is left out, unless its place is `rerouted`.
    """
    reports = [
        PathQuality(
            *path.place,
            source=path.source,
            viewers=round_to_two_digits(stats.viewers),
            addresses=stats.addresses,
            # One client can be a sample at each node, so a few poor ones must not add up over the cluster.
            poor=stats.poor if stats.poor >= STALLED_ADDRESSES_MIN else 0,
            kbps=round_to_two_digits(stats.kbps),
            is_rerouted=path.place in rerouted,
        )
        for path, stats in sorted(paths.items())
        if stats.viewers >= viewers_min or path.place in rerouted
    ]
    reports.sort(key=lambda report: (not report.is_rerouted, -report.poor, -report.viewers))
    return tuple(reports[:PATHS_TOLD])


def cluster_paths(view: ClusterView, now: float) -> dict[NetworkPath, PathStats]:
    """The sums of all nodes; in a large cluster, those of one region.

    Reports of paths spread more slowly than loads, so some nodes have no fresh one. The viewers of each path are
    therefore scaled up: by 2, if the nodes that have reported serve half of the viewers of their zone.
    """
    viewers = Counter[str]()  # by zone
    reported = Counter[str]()  # by zone: the viewers of the nodes with a fresh report
    parts = list[tuple[NetworkPath, PathStats]]()
    for node in view.nodes:
        if node.member.status > Status.SUSPECT or node.quarantined:
            continue
        zone = node.member.zone
        viewers[zone] += node.viewers
        if node.quality and now - node.quality.at < _FRESH_S:
            reported[zone] += node.viewers
            parts += (_read(report, zone) for report in node.quality.health.paths)
    sums = sum_paths(parts)
    for (_, source), stats in sums.items():
        if reported[source]:
            stats.viewers *= viewers[source] / reported[source]
    return sums


def _read(report: PathQuality, zone: str) -> tuple[NetworkPath, PathStats]:
    log_kbps = report.addresses * math.log(max(report.kbps, _KBPS_MIN))
    stats = PathStats(report.viewers, report.addresses, min(report.poor, report.addresses), 0, log_kbps)
    return NetworkPath((report.zone, report.isp), report.source or zone), stats
