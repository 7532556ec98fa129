"""Whether `edge` meets the aim of a scenario."""

from collections.abc import Sequence
from enum import StrEnum

from loadtest.comparison.figures import Result
from loadtest.comparison.scenarios import NO_WORSE, SCENARIOS
from loadtest.comparison.systems import BASELINE, EDGE

RESOLUTION = 0.001  # of the viewers' time, about 3 s in a run; smaller differences are chance


class Verdict(StrEnum):
    """The outcome of a scenario."""

    MET = "met"
    MISSED = "missed"
    TIE = "not shown, since neither stalls"
    TOO_SLOW = "not judged, since the machine was too slow"


def judge(aim: float, edge: Result, baseline: Result) -> Verdict:
    """Compare the stalled time of all viewers; `aim` is the most for `edge`, as a multiple of the baseline's."""
    if edge.is_too_slow or baseline.is_too_slow:
        return Verdict.TOO_SLOW
    ours, theirs = edge.everyone.stalled_share, baseline.everyone.stalled_share
    if aim == NO_WORSE:
        return Verdict.MET if ours <= theirs + RESOLUTION else Verdict.MISSED
    if max(ours, theirs) <= RESOLUTION:
        return Verdict.TIE
    return Verdict.MET if ours <= aim * theirs else Verdict.MISSED


def judge_all(results: Sequence[Result]) -> dict[str, Verdict]:
    """The verdict of each scenario that has run with both `edge` and the baseline."""
    by_run = {(one.scenario, one.system): one for one in results}
    return {
        name: judge(scenario.aim, by_run[name, EDGE.name], by_run[name, BASELINE.name])
        for name, scenario in SCENARIOS.items()
        if (name, EDGE.name) in by_run and (name, BASELINE.name) in by_run
    }
