"""The figures of a run, from the reports of the viewers in each zone, and those of several seeds together."""

from collections import Counter
from collections.abc import Mapping, Sequence
from statistics import fmean
from typing import Any

from msgspec import Struct, field

from loadtest.load.drive.histograms import merge_histograms
from loadtest.load.drive.verdicts import LATENESS_MAX_MS

BUSY_MAX = 0.95
ALL_AFFECTED = "affected"
UNAFFECTED = "others"
USUAL_START_S = 2.0  # a longer wait for the first picture counts as stalled
LEARNED = "learned"

Limits = dict[str, dict[str, float]]  # kbit/s by node and source: set, learned or interface
Report = Mapping[str, Any]  # of `loadtest.load.drive`


class Playback(Struct, frozen=True, kw_only=True):
    """What a group of viewers saw."""

    sessions: int
    failed_starts: int
    watched_s: float  # since the first picture, with stalls
    stalled_s: float
    waited_s: float  # for a first picture, also by viewers who never got one
    overdue_s: float  # of these: all of a viewer who got none, and what exceeds the usual time of the others
    media_s: float  # received
    bitrate_kbps: float  # mean
    start_p50_ms: float  # of the sessions that started
    start_p95_ms: float
    start_p99_ms: float
    starts: str  # their times to start, as an encoded histogram

    @property
    def stalled_share(self) -> float:
        """The share of the viewers' time with a stall or an overdue start, so that refusing them gains nothing."""
        total_s = self.watched_s + self.waited_s
        return (self.stalled_s + self.overdue_s) / total_s if total_s else 1.0

    @property
    def interrupted_share(self) -> float:
        """The share of the time since the first picture with a stall."""
        return self.stalled_s / self.watched_s if self.watched_s else 1.0


class Peak(Struct, frozen=True, kw_only=True):
    """What only a run with a peak has."""

    refused: int  # sessions, also those that began at a later attempt
    crowd_kbps: float  # at the peak, in the troubled zone
    elsewhere_kbps: float
    played_share: float  # of the bandwidth of all zones, at the peak
    sent_share: float  # the same for all packets
    back_s: int | None  # from the end of the peak until bitrates are as usual; None: not in this run
    learned_shares: tuple[
        float | None, ...
    ] = ()  # of the troubled zone's link, by seed; None: nothing was learned
    is_second: bool = False  # the same crowd has come before
    has_long_sessions: bool = False  # so that the buffers which viewers discard hardly count


class PathGroup(Struct, frozen=True, kw_only=True):
    """What a group of viewers saw in a run with a bad path."""

    sessions: int
    present_s: float  # this and the next three: during the fault
    stalled_s: float
    media_s: float
    media_bytes: float
    stalled_later_s: float  # after the repair
    well_s: int | None  # from the fault until 90% are well; None: not before the repair
    back_s: int | None  # from the repair until all are in their own zone, and 90% well; None: not in this run
    moved: int  # viewers who got video from another zone than their own
    moves_max: int

    @property
    def stalled_share(self) -> float:
        """The share of the viewers' time during the fault with a stall or an overdue start."""
        return self.stalled_s / self.present_s if self.present_s else 1.0

    @property
    def bitrate_kbps(self) -> float:
        """The mean of the media that came during the fault."""
        return self.media_bytes / 125 / self.media_s if self.media_s else 0.0


class Result(Struct, frozen=True, kw_only=True):
    """One scenario with one system, and one seed or the sum of several."""

    scenario: str
    system: str
    seeds: tuple[int, ...]
    everyone: Playback
    troubled: Playback  # viewers in the zone that faults hit
    elsewhere: Playback
    origin_requests: int
    origin_bytes: int  # sent, with headers and repeated packets
    lateness_p99_ms: float  # of the viewers' timers, in the worst zone
    busy_share: float  # of the machine's processors, in the worst five seconds
    peak: Peak | None = None
    groups: dict[str, PathGroup] = field(default_factory=dict)  # only with a bad path
    limits: Limits = field(default_factory=dict)  # of bandwidth, at the end of a single run

    @property
    def is_too_slow(self) -> bool:
        """Whether the machine, and not the system, may have decided the figures."""
        return self.lateness_p99_ms > LATENESS_MAX_MS or self.busy_share > BUSY_MAX


def add_playback(reports: Sequence[Report]) -> Playback:
    """The viewers of several zones together."""
    counts = Counter[str]()
    for one in reports:
        counts.update(one["counts"])
    startup = merge_histograms(one["histograms"]["startup"] for one in reports)
    starts_ms = (startup.percentile_ms(100 * rank / startup.count) for rank in range(1, startup.count + 1))
    usual_s = sum(min(USUAL_START_S, one / 1000) for one in starts_ms)
    return Playback(
        sessions=counts["sessions"],
        failed_starts=counts["failed_starts"],
        watched_s=counts["watched_s"],
        stalled_s=sum(one["stalls"]["seconds"] for one in reports),
        waited_s=counts["waited_s"],
        overdue_s=max(0.0, counts["waited_s"] - usual_s),
        media_s=counts["media_s"],
        bitrate_kbps=8 * counts["media_bytes"] / 1000 / counts["media_s"] if counts["media_s"] else 0.0,
        start_p50_ms=startup.percentile_ms(50),
        start_p95_ms=startup.percentile_ms(95),
        start_p99_ms=startup.percentile_ms(99),
        starts=startup.encode(),
    )


def add_seeds(results: Sequence[Result]) -> list[Result]:
    """One result for each scenario and system: the viewers of all seeds together, and the origin's mean load."""
    groups: dict[tuple[str, str], list[Result]] = {}
    for one in results:
        groups.setdefault((one.scenario, one.system), []).append(one)
    return [
        Result(
            scenario=scenario,
            system=system,
            seeds=tuple(sorted(seed for one in runs for seed in one.seeds)),
            everyone=_add_groups([one.everyone for one in runs]),
            troubled=_add_groups([one.troubled for one in runs]),
            elsewhere=_add_groups([one.elsewhere for one in runs]),
            origin_requests=round(fmean(one.origin_requests for one in runs)),
            origin_bytes=round(fmean(one.origin_bytes for one in runs)),
            lateness_p99_ms=max(one.lateness_p99_ms for one in runs),
            busy_share=max(one.busy_share for one in runs),
            peak=_add_peaks([one.peak for one in runs if one.peak]),
            groups={name: _add_path_groups([run.groups[name] for run in runs]) for name in runs[0].groups},
        )
        for (scenario, system), runs in groups.items()
    ]


def _add_peaks(peaks: Sequence[Peak]) -> Peak | None:
    if not peaks:
        return None
    return Peak(
        refused=sum(peak.refused for peak in peaks),
        crowd_kbps=fmean(peak.crowd_kbps for peak in peaks),
        elsewhere_kbps=fmean(peak.elsewhere_kbps for peak in peaks),
        played_share=fmean(peak.played_share for peak in peaks),
        sent_share=fmean(peak.sent_share for peak in peaks),
        back_s=_slowest([peak.back_s for peak in peaks]),
        learned_shares=tuple(share for peak in peaks for share in peak.learned_shares),
        is_second=peaks[0].is_second,
        has_long_sessions=peaks[0].has_long_sessions,
    )


def _add_path_groups(groups: Sequence[PathGroup]) -> PathGroup:
    return PathGroup(
        sessions=sum(group.sessions for group in groups),
        present_s=sum(group.present_s for group in groups),
        stalled_s=sum(group.stalled_s for group in groups),
        media_s=sum(group.media_s for group in groups),
        media_bytes=sum(group.media_bytes for group in groups),
        stalled_later_s=sum(group.stalled_later_s for group in groups),
        well_s=_slowest([group.well_s for group in groups]),
        back_s=_slowest([group.back_s for group in groups]),
        moved=sum(group.moved for group in groups),
        moves_max=max(group.moves_max for group in groups),
    )


def _slowest(times_s: Sequence[int | None]) -> int | None:
    """None stands for a time beyond the run."""
    return None if None in times_s else max(time_s or 0 for time_s in times_s)


def _add_groups(groups: Sequence[Playback]) -> Playback:
    startup, media_s = merge_histograms(one.starts for one in groups), sum(one.media_s for one in groups)
    return Playback(
        sessions=sum(one.sessions for one in groups),
        failed_starts=sum(one.failed_starts for one in groups),
        watched_s=sum(one.watched_s for one in groups),
        stalled_s=sum(one.stalled_s for one in groups),
        waited_s=sum(one.waited_s for one in groups),
        overdue_s=sum(one.overdue_s for one in groups),
        media_s=media_s,
        bitrate_kbps=sum(one.bitrate_kbps * one.media_s for one in groups) / media_s if media_s else 0.0,
        start_p50_ms=startup.percentile_ms(50),
        start_p95_ms=startup.percentile_ms(95),
        start_p99_ms=startup.percentile_ms(99),
        starts=startup.encode(),
    )
