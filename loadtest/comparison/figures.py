"""The figures of one run, from the reports of the viewers in each zone."""

from collections import Counter
from collections.abc import Mapping, Sequence
from typing import Any

from msgspec import Struct

from loadtest.drive.verdicts import LATENESS_MAX_MS
from loadtest.player.histograms import merge_histograms

BUSY_MAX = 0.95
_USUAL_START_S = 1.0  # a longer wait for the first picture counts as stalled

Report = Mapping[str, Any]  # of `loadtest.drive`


class Playback(Struct, frozen=True, kw_only=True):
    """What a group of viewers saw."""

    sessions: int
    failed_starts: int
    watched_s: float  # since the first picture, with stalls
    stalled_s: float
    waited_s: float  # for a first picture, also by viewers who never got one
    overdue_s: float  # of these: all of a viewer who got none, and what exceeds the usual time of the others
    bitrate_kbps: float  # mean
    start_p50_ms: float  # of the sessions that started
    start_p99_ms: float

    @property
    def stalled_share(self) -> float:
        """The share of the viewers' time with a stall or an overdue start, so that refusing them gains nothing."""
        total_s = self.watched_s + self.waited_s
        return (self.stalled_s + self.overdue_s) / total_s if total_s else 1.0


class Result(Struct, frozen=True, kw_only=True):
    """One scenario with one system."""

    scenario: str
    system: str
    everyone: Playback
    troubled: Playback  # viewers in the zone that faults hit
    elsewhere: Playback
    origin_requests: int
    origin_bytes: int  # sent, with headers and repeated packets
    lateness_p99_ms: float  # of the viewers' timers, in the worst zone
    busy_share: float  # of the machine's processors, in the worst five seconds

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
    usual_s = sum(min(_USUAL_START_S, one / 1000) for one in starts_ms)
    return Playback(
        sessions=counts["sessions"],
        failed_starts=counts["failed_starts"],
        watched_s=counts["watched_s"],
        stalled_s=sum(one["stalls"]["seconds"] for one in reports),
        waited_s=counts["waited_s"],
        overdue_s=max(0.0, counts["waited_s"] - usual_s),
        bitrate_kbps=8 * counts["media_bytes"] / 1000 / counts["media_s"] if counts["media_s"] else 0.0,
        start_p50_ms=startup.percentile_ms(50),
        start_p99_ms=startup.percentile_ms(99),
    )
