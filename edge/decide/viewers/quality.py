"""Bitrate caps for a place (a zone, or a provider in it), based on what its players report.

Every node with players of a place proposes a cap for it, based on the statistics of all nodes and on its own last
proposal. Proposals fall fast and rise slowly. They are sent with the statistics, and the cap in effect is the one
that more than half of the nodes propose. So equal views give equal caps, and a faulty or new node cannot change one.
"""

from collections import Counter
from collections.abc import Container, Iterable
from dataclasses import dataclass
from typing import NamedTuple

from msgspec.structs import replace

from edge.decide.overload.fair_share import lacks_bandwidth, zones_lacking_bandwidth
from edge.model import PlaceQuality, Quality
from edge.state.places import ZoneIsp
from edge.state.reports import Report
from edge.state.view import ClusterView
from edge.state.viewers.place_sums import weighted_quantile

FRESH_S = 30.0  # older reports do not count; nodes send one at least every 10 s
SETTLE_S = 15.0  # minimum time between two cuts: players follow after some seconds, and old stalls must fade
HEADROOM = 0.8  # the peak bitrate of a rendition may be at most this share of the throughput
AMPLE = 3.0  # throughput over the bitrate, at or above which stalls have another cause, such as a lost node
STALLED_SHARE_MIN = 0.25  # of all viewers of a place; fewer may have bad links of their own
NO_CAP = 0
_STEP_MIN = 1.25  # between two caps; bitrates that are closer count as one
_UNLIMITED = float("inf")  # `NO_CAP` for sorting, where it must come after every cap


@dataclass(frozen=True, slots=True, kw_only=True)
class CapPolicy:
    """When to change a cap, and the bitrates to choose from."""

    ladder_kbps: tuple[int, ...]  # peak bitrates, lowest first; with fewer than two, no cap begins
    stalls_high: float  # lower the cap at or above this share of stalled requests
    stalls_low: float  # raise the cap while the share is below this
    hold_s: float  # and has been for this long


class PlaceStats(NamedTuple):
    """Playback quality at a place, from all nodes. A request counts as stalled if the player's buffer was empty."""

    sessions: int  # each counts once, also if a proxy spreads its requests over several nodes
    kbps: float  # mean bitrate of what players watch; 0: unknown
    reach_kbps: float  # throughput that three quarters of the requests reach, median of the nodes; 0: unknown
    stalls: float  # share of stalled requests, 0 to 1
    stalled_viewers: float  # share of all viewers, also without CMCD, who have just stalled


class CapProposal(NamedTuple):
    """The cap that a node proposes for a place. Times are monotonic seconds."""

    cap_kbps: int = NO_CAP
    changed_at: float = float("-inf")
    good_since: float | None = None  # since when stalls have been below `stalls_low`; None: they are not
    reason: str = "no stalls so far"


class AgreedCap(NamedTuple):
    """The cap in effect for a place."""

    kbps: int | None  # None: no cap
    votes: int  # nodes that propose this cap or a lower one
    nodes: int  # nodes that have players there


def merge_ladders(bitrates_kbps: Iterable[int]) -> tuple[int, ...]:
    """One ladder for the renditions of all streams. Of similar bitrates it has the highest, which allows them all."""
    ladder: list[int] = []
    for kbps in sorted(set(bitrates_kbps) - {0}, reverse=True):
        if not ladder or kbps * _STEP_MIN <= ladder[-1]:
            ladder.append(kbps)
    return tuple(reversed(ladder))


def place_stats(view: ClusterView, now: float) -> dict[ZoneIsp, PlaceStats]:
    """Statistics of all live nodes by place, sorted by place."""
    reports: dict[ZoneIsp, list[PlaceQuality]] = {}
    viewers = Counter[ZoneIsp]()
    stalled = Counter[ZoneIsp]()
    for of_node in _fresh_reports(view, now):
        for report in of_node.value:
            reports.setdefault((report.zone, report.isp), []).append(report)
        for health in of_node.health.places:
            for isp in ("", health.isp) if health.isp else ("",):  # "" stands for the whole zone
                viewers[health.zone, isp] += health.viewers
                stalled[health.zone, isp] += health.late + health.recovered
    return {
        place: _combine(reports[place], stalled[place] / (viewers[place] or 1)) for place in sorted(reports)
    }


def propose(previous: CapProposal, stats: PlaceStats | None, policy: CapPolicy, now: float) -> CapProposal:
    """Return this node's next proposal for a place; `stats` is None if no node reports the place any more."""
    # Quality counts as good if few requests stall, or if the stalls are those of a small share of the viewers.
    if stats is None or stats.stalls <= policy.stalls_low or stats.stalled_viewers < STALLED_SHARE_MIN:
        return _raise_cap(previous, policy, now)
    unchanged = previous._replace(good_since=None)
    has_ample_throughput = 0 < AMPLE * stats.kbps <= stats.reach_kbps  # then a cap would not help
    is_settling = previous.cap_kbps != NO_CAP and now - previous.changed_at < SETTLE_S
    has_choice = len(policy.ladder_kbps) > 1
    if stats.stalls < policy.stalls_high or has_ample_throughput or is_settling or not has_choice:
        return unchanged
    cap_kbps = _lower_cap(previous.cap_kbps, stats, policy.ladder_kbps)
    if cap_kbps == previous.cap_kbps:
        return unchanged
    reason = (
        f"{stats.stalls:.1%} of requests come from players with an empty buffer ({stats.sessions} sessions)"
    )
    return CapProposal(cap_kbps, now, None, reason)


def agreed_caps(view: ClusterView, now: float) -> dict[ZoneIsp, AgreedCap]:
    """The cap in effect for each place: the lowest one such that more than half of the nodes propose it or less.

    That is the median of the proposals. Of 800, 1,500 and no cap, it is 1,500. Of 800 and no cap, it is no cap.
    """
    proposals: dict[ZoneIsp, list[float]] = {}
    for of_node in _fresh_reports(view, now):
        for report in of_node.value:
            proposed_kbps = _UNLIMITED if report.cap_kbps == NO_CAP else report.cap_kbps
            proposals.setdefault((report.zone, report.isp), []).append(proposed_kbps)
    agreed = {}
    for place in sorted(proposals):
        caps = sorted(proposals[place])
        median = caps[len(caps) // 2]
        kbps = None if median == _UNLIMITED else int(median)
        agreed[place] = AgreedCap(kbps, sum(cap <= median for cap in caps), len(caps))
    return agreed


class CapAgreement:
    """The proposals of one node, and the caps in effect."""

    def __init__(self, policy: CapPolicy) -> None:
        self.policy = policy  # its ladder changes with the streams
        self.stats: dict[ZoneIsp, PlaceStats] = {}  # of the whole cluster, as of the last `propose`
        self.proposals: dict[ZoneIsp, CapProposal] = {}  # of this node
        self.agreed: dict[ZoneIsp, AgreedCap] = {}  # the caps in effect, as of the last `apply_agreed`

    def propose(self, own: Quality, view: ClusterView, now: float, moved: Container[ZoneIsp] = ()) -> Quality:
        """Update the proposals, and return this node's statistics `own` with them, to be sent to the cluster.

        The places in `moved` get no cap, which would hide whether their reroute helps. Nor does a place whose zone
        or this node lacks bandwidth: the nodes' own caps answer those stalls, and spare the viewers who have moved.
        """
        self.stats = place_stats(view, now)
        previous, self.proposals = self.proposals, {}
        overloaded = zones_lacking_bandwidth(view)
        for report in own:
            place = (report.zone, report.isp)
            if place in moved:
                proposal = CapProposal(reason="viewers are rerouted instead")
            elif report.zone in overloaded or (view.me and lacks_bandwidth(view.me)):
                proposal = CapProposal(reason="a lack of bandwidth explains the stalls")
            else:
                before = previous.get(place, CapProposal())
                proposal = propose(before, self.stats.get(place), self.policy, now)
            self.proposals[place] = proposal
        return tuple(
            replace(report, cap_kbps=self.proposals[report.zone, report.isp].cap_kbps) for report in own
        )

    def apply_agreed(self, view: ClusterView, now: float) -> list[tuple[ZoneIsp, int | None, str]]:
        """Update `agreed`. For each cap that has changed, return its place, kbit/s (None: removed) and reason."""
        before, self.agreed = self.agreed, agreed_caps(view, now)
        changed = []
        for place in sorted({**before, **self.agreed}):
            old = before.get(place)
            new = self.agreed.get(place)
            kbps = new.kbps if new else None
            if kbps != (old.kbps if old else None):
                changed.append((place, kbps, self._reason(place, new)))
        return changed

    def _reason(self, place: ZoneIsp, cap: AgreedCap | None) -> str:
        """Why a cap has changed. The reason of this node's proposal counts only if the others have followed it."""
        if cap is None:
            return "too few players report from there"
        proposal = self.proposals.get(place)
        if proposal and proposal.cap_kbps == (cap.kbps or NO_CAP):
            return proposal.reason
        return "agreed by other nodes"


def _fresh_reports(view: ClusterView, now: float) -> Iterable[Report[Quality]]:
    return (node.quality for node in view.alive if node.quality and now - node.quality.at < FRESH_S)


def _combine(reports: list[PlaceQuality], stalled_viewers: float) -> PlaceStats:
    """Combine the reports of several nodes, weighted by their sessions.

    In a report, `stalls` and `elsewhere` (the sessions that other nodes count) are per mille.
    """
    sessions = sum(report.sessions for report in reports)
    with_bitrate = [report for report in reports if report.kbps]
    bitrate_sessions = sum(report.sessions for report in with_bitrate)
    bitrate_sum = sum(report.kbps * report.sessions for report in with_bitrate)
    return PlaceStats(
        sessions=round(sum(report.sessions * (1 - report.elsewhere / 1000) for report in reports)),
        kbps=bitrate_sum / bitrate_sessions if bitrate_sessions else 0.0,
        reach_kbps=weighted_quantile(
            [(report.reach_kbps, report.sessions) for report in reports if report.reach_kbps], 0.5
        ),
        stalls=sum(report.stalls * report.sessions for report in reports) / (sessions or 1) / 1000,
        stalled_viewers=stalled_viewers,
    )


def _lower_cap(cap_kbps: int, stats: PlaceStats, ladder_kbps: tuple[int, ...]) -> int:
    """The highest bitrate that the throughput allows, below the current cap and below what players watch.

    If no bitrate is that low, it is the lowest of the ladder.
    """
    bounds = [kbps for kbps in (cap_kbps, stats.kbps) if kbps]
    # If neither is known, players are taken to watch the highest bitrate.
    lower = [kbps for kbps in ladder_kbps if kbps < min(bounds)] if bounds else list(ladder_kbps[:-1])
    if stats.reach_kbps:
        lower = [kbps for kbps in lower if kbps <= HEADROOM * stats.reach_kbps]
    return lower[-1] if lower else ladder_kbps[0]


def _raise_cap(previous: CapProposal, policy: CapPolicy, now: float) -> CapProposal:
    """Raise the cap by one bitrate if quality has been good for long enough."""
    good_since = now if previous.good_since is None else previous.good_since
    if not previous.cap_kbps or now - good_since < policy.hold_s:
        return previous._replace(good_since=good_since)
    higher = [kbps for kbps in policy.ladder_kbps if kbps > previous.cap_kbps]
    cap_kbps = higher[0] if len(higher) > 1 else NO_CAP  # a cap at the highest bitrate would limit nothing
    return CapProposal(cap_kbps, now, now, f"good quality for {policy.hold_s:.0f} s")
