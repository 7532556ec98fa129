"""Whether `edge` is no worse than the baseline, and meets the aim of a scenario. All seeds are judged together."""

from collections.abc import Sequence
from enum import StrEnum

from loadtest.checks.comparison.figures import ALL_AFFECTED, UNAFFECTED, Result, add_seeds
from loadtest.checks.comparison.paths.plan import BACK_MAX_S
from loadtest.checks.comparison.scenarios import BAD_PEERING, FIFTH, MONSOON_LOSS, NO_WORSE, SCENARIOS
from loadtest.checks.comparison.systems import BASELINE, EDGE, NO_MONSOON, TOLD, TUNED
from loadtest.checks.comparison.topology import VIEWER_RTT_MS

RESOLUTION = 0.001  # of the viewers' time, about 1 s in a run; smaller differences are chance
# Times to start come in steps of a round trip. One more for most viewers must show; the slowest vary by one.
_START_P50_MS, _START_P95_MS = VIEWER_RTT_MS / 2, VIEWER_RTT_MS
_BITRATE_MIN = 0.97  # of the other run's; sessions begin at different points of a segment
_CROWD_GAIN = 1.25  # in bitrate, where other zones have room
_PLAYED_LOSS_MAX = 0.05  # of the bandwidth, beyond the limit and against the baseline
_LEARNED_ERROR_MAX = 0.15  # of the link
_SECOND_PEAK_LOSS_MAX = 0.1  # of each figure of `edge-told`
_TOLD_CROWD_GAIN = 1.3
_TOLD_PLAYED_MIN = 0.85
_PEAK_BACK_MAX_S = 60
_WELL_MAX_S = 45
_MOVES_MAX = 2
_PATH_GAIN = 2  # in bitrate


class Verdict(StrEnum):
    """The outcome of a scenario."""

    MET = "met"
    MISSED = "missed"
    TIE = "not shown, since neither stalls"
    TOO_SLOW = "not judged, since the machine was too slow"
    NO_BASELINE = "not judged, since its baseline has not run"


def worse_figures(edge: Result, other: Result) -> list[str]:
    """The figures of all viewers in which `edge` is worse than another system."""
    ours, theirs = edge.everyone, other.everyone
    is_worse = {
        "stalls": ours.stalled_share > theirs.stalled_share + RESOLUTION,
        "failed starts": ours.failed_starts > theirs.failed_starts,
        "time to start": ours.start_p50_ms > theirs.start_p50_ms + _START_P50_MS
        or ours.start_p95_ms > theirs.start_p95_ms + _START_P95_MS,
    }
    return [name for name, worse in is_worse.items() if worse]


def missed_at_peak(aim: float, edge: Result, baseline: Result, told: Result | None = None) -> list[str]:
    """The aims that `edge`, or the stricter ones that `edge-told` misses at a peak.

    With `NO_WORSE`, the lowest bitrate fits for all. At a second peak, `edge` must also come close to `told`.
    """
    is_told = edge.system == TOLD.name
    ours, theirs = edge.peak, baseline.peak
    assert ours
    assert theirs
    if aim == NO_WORSE:
        is_missed = {name: name != "time to start" for name in worse_figures(edge, baseline)}
        is_missed |= {
            "refusals": ours.refused > 0,
            "bitrate": ours.crowd_kbps < (_TOLD_CROWD_GAIN if is_told else _CROWD_GAIN) * theirs.crowd_kbps,
            "learned limit": not is_told
            and any(abs((share or 0) - 1) > _LEARNED_ERROR_MAX for share in ours.learned_shares),
            "second peak": bool(ours.is_second and told and not is_told and _is_far_behind(edge, told)),
        }
    else:
        played_min = theirs.played_share - _PLAYED_LOSS_MAX if ours.has_long_sessions else 0.0
        stalled_max = (aim if is_told else FIFTH) * baseline.everyone.interrupted_share
        is_missed = {
            "stalls": edge.everyone.interrupted_share > stalled_max,
            "played": ours.played_share < (_TOLD_PLAYED_MIN if is_told else played_min),
        }
    is_missed["recovery"] = ours.back_s is None or ours.back_s > _PEAK_BACK_MAX_S
    return [name for name, missed in is_missed.items() if missed]


def _is_far_behind(edge: Result, told: Result) -> bool:
    """Whether a bitrate, the played share or the stalls are more than a tenth worse than with a limit that is set."""
    assert edge.peak
    assert told.peak
    stalled_max = (1 + _SECOND_PEAK_LOSS_MAX) * told.everyone.stalled_share + RESOLUTION
    return edge.everyone.stalled_share > stalled_max or any(
        getattr(edge.peak, name) < (1 - _SECOND_PEAK_LOSS_MAX) * getattr(told.peak, name)
        for name in ("crowd_kbps", "elsewhere_kbps", "played_share")
    )


def missed_on_path(edge: Result, baseline: Result | None) -> list[str]:
    """The aims that `edge` misses with a bad path; without a baseline, only of those that need none."""
    ours = edge.groups[ALL_AFFECTED]
    is_missed = {}
    if edge.scenario == MONSOON_LOSS.name:
        is_missed["moves"] = ours.moved > 0
    else:
        others = edge.groups[UNAFFECTED]
        is_missed["well"] = ours.well_s is None or ours.well_s > _WELL_MAX_S
        is_missed["back"] = ours.back_s is None or ours.back_s > BACK_MAX_S
        is_missed["moves"] = ours.moves_max > _MOVES_MAX
        is_missed["others"] = others.moved > 0
        if baseline:
            theirs = baseline.groups
            is_missed["others"] |= others.stalled_share > theirs[UNAFFECTED].stalled_share + RESOLUTION
            is_missed["stalls"] = ours.stalled_share > BAD_PEERING.aim * theirs[ALL_AFFECTED].stalled_share
    if baseline:
        is_missed["bitrate"] = ours.bitrate_kbps < _PATH_GAIN * baseline.groups[ALL_AFFECTED].bitrate_kbps
    return [name for name, missed in is_missed.items() if missed]


def judge_path(edge: Result, baseline: Result | None) -> Verdict:
    """Whether `edge` meets the aims of a scenario with a bad path."""
    if edge.is_too_slow or (baseline and baseline.is_too_slow):
        return Verdict.TOO_SLOW
    if missed_on_path(edge, baseline):
        return Verdict.MISSED
    return Verdict.MET if baseline else Verdict.NO_BASELINE


def path_pairs(results: Sequence[Result], system: str = EDGE.name) -> dict[str, tuple[Result, Result | None]]:
    """By scenario with a bad path: the result of `edge`, and that of the baseline which its aims name."""
    found: dict[str, tuple[Result, Result | None]] = {}
    for edge in add_seeds(results):
        if edge.groups and edge.system == system:
            baseline = BASELINE if edge.scenario == MONSOON_LOSS.name else TUNED
            found[edge.scenario] = pairs(results, baseline.name, system).get(edge.scenario, (edge, None))
    return found


def judge(aim: float, edge: Result, baseline: Result) -> Verdict:
    """`edge` must be no worse in any figure; `aim` is its most stalled time, as a multiple of the baseline's."""
    if edge.is_too_slow or baseline.is_too_slow:
        return Verdict.TOO_SLOW
    if worse_figures(edge, baseline):
        return Verdict.MISSED
    if aim == NO_WORSE:
        return Verdict.MET
    ours, theirs = edge.everyone.stalled_share, baseline.everyone.stalled_share
    if max(ours, theirs) <= RESOLUTION:
        return Verdict.TIE
    return Verdict.MET if ours <= aim * theirs else Verdict.MISSED


def judge_aim(edge: Result, baseline: Result, told: Result | None = None) -> Verdict:
    """Whether `edge` meets the aims of its scenario."""
    aim = SCENARIOS[edge.scenario].aim
    verdict = judge(aim, edge, baseline)
    if edge.peak is None or verdict is Verdict.TOO_SLOW:
        return verdict
    return Verdict.MISSED if missed_at_peak(aim, edge, baseline, told) else Verdict.MET


def judge_monsoon(edge: Result, without: Result) -> Verdict:
    """Whether monsoon mode makes no figure worse, and costs viewers outside the troubled zone no bitrate."""
    verdict = judge(NO_WORSE, edge, without)
    is_harmless = edge.elsewhere.bitrate_kbps >= _BITRATE_MIN * without.elsewhere.bitrate_kbps
    return Verdict.MISSED if verdict is Verdict.MET and not is_harmless else verdict


def judge_all(results: Sequence[Result], system: str = EDGE.name) -> dict[str, Verdict]:
    """For each scenario that has run with both a system and the baseline: whether the system meets its aim."""
    told = told_results(results)
    verdicts = {
        name: judge_aim(*pair, told.get(name)) for name, pair in baseline_pairs(results, system).items()
    }
    return verdicts | {name: judge_path(*pair) for name, pair in path_pairs(results, system).items()}


def told_results(results: Sequence[Result]) -> dict[str, Result]:
    """By scenario: the result of `edge-told`, if it has run with the seeds of `edge`."""
    return {name: told for name, (_, told) in pairs(results, TOLD.name).items()}


def judge_all_no_worse(results: Sequence[Result]) -> dict[str, Verdict]:
    """For the same scenarios: whether `edge` is no worse."""
    return {name: judge(NO_WORSE, *pair) for name, pair in baseline_pairs(results).items()}


def judge_all_monsoon(results: Sequence[Result]) -> dict[str, Verdict]:
    """The verdict of each scenario that has run with and without monsoon mode."""
    return {name: judge_monsoon(*pair) for name, pair in pairs(results, NO_MONSOON.name).items()}


def baseline_pairs(results: Sequence[Result], system: str = EDGE.name) -> dict[str, tuple[Result, Result]]:
    """By scenario: the results of `edge` and of the tuned baseline, or of the plain one if only that has run."""
    has_tuned = {result.scenario for result in results if result.system == TUNED.name}
    others = [result for result in results if result.scenario not in has_tuned]
    return pairs(others, BASELINE.name, system) | pairs(results, TUNED.name, system)


def pairs(results: Sequence[Result], other: str, system: str = EDGE.name) -> dict[str, tuple[Result, Result]]:
    """By scenario: the results of `edge` and of another system, if both have run with the same seeds."""
    by_run = {(one.scenario, one.system): one for one in add_seeds(results)}
    found = {name: (by_run.get((name, system)), by_run.get((name, other))) for name in SCENARIOS}
    return {
        name: (ours, theirs)
        for name, (ours, theirs) in found.items()
        if ours and theirs and ours.seeds == theirs.seeds
    }
