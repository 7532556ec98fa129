"""The medians of all runs as a Markdown table, and whether `edge` meets its aims."""

from collections.abc import Sequence
from statistics import fmean, median

from loadtest.checks.comparison.first_viewer.figures import Outcome
from loadtest.checks.comparison.first_viewer.plan import CASES, Case
from loadtest.checks.comparison.systems import BASELINE, EDGE, NO_PREWARM, TUNED
from loadtest.checks.comparison.table import format_rows
from loadtest.checks.comparison.verdicts import Verdict

_USED_MIN = 0.5
_COLUMNS = (
    ("scenario", False),
    ("system", False),
    ("first / warm start, s", True),
    ("wait, ms", True),
    ("range", True),
    ("ratio", True),
    ("prefetched, kB", True),
    ("requested", True),
    ("empty zone, kB", True),
    ("of lowest", True),
    ("aims", False),
)

Runs = Sequence[Outcome]


def format_outcomes(outcomes: Runs) -> str:
    """A row for each case and system."""
    rows = []
    for case in sorted(CASES):
        by_system: dict[str, list[Outcome]] = {}
        for outcome in outcomes:
            if outcome.case == case.name:
                by_system.setdefault(outcome.system, []).append(outcome)
        baseline = by_system.get(TUNED.name) or by_system.get(BASELINE.name, [])
        rows += [_row(case, runs, baseline) for runs in by_system.values()]
    return format_rows(_COLUMNS, rows)


def _row(case: Case, runs: Runs, baseline: Runs) -> list[str]:
    waits_ms = [run.wait_ms for run in runs]
    return [
        f"{case.scenario}, {case.name}",
        runs[0].system + (" (machine too slow)" if _is_too_slow(runs) else ""),
        f"{median(run.first_ms for run in runs) / 1000:.2f} / {median(run.warm_ms for run in runs) / 1000:.2f}",
        f"{_wait_ms(runs):,.0f}",
        f"{min(waits_ms):,.0f} to {max(waits_ms):,.0f}",
        f"{_wait_ms(runs) / _wait_ms(baseline):.2f}" if baseline and _wait_ms(baseline) else "",
        f"{fmean(run.prefetched_bytes for run in runs) / 1000:,.0f}",
        "" if (used := _used_share(runs)) is None else f"{used:.0%}",
        f"{fmean(run.empty_zone_bytes for run in runs) / 1000:,.0f}",
        f"{cost:.0%}" if (cost := _empty_zone_share(runs)) else "",
        _in_words(case, runs, baseline),
    ]


def _in_words(case: Case, runs: Runs, baseline: Runs) -> str:
    if not baseline or runs[0].system not in (EDGE.name, NO_PREWARM.name):
        return ""
    if _is_too_slow(runs) or _is_too_slow(baseline):
        return Verdict.TOO_SLOW
    has_gain = _wait_ms(runs) <= case.aim * _wait_ms(baseline)
    if runs[0].system == NO_PREWARM.name:
        return "the gain stays" if has_gain else "the gain is gone"
    is_missed = {
        "wait": not has_gain,
        "failed starts": any(run.failed_starts for run in runs),
        "requested": (_used_share(runs) or 0) < _USED_MIN,
        "empty zone": _empty_zone_share(runs) > 1,
    }
    missed = [name for name, applies in is_missed.items() if applies]
    return f"missed in {', '.join(missed)}" if missed else Verdict.MET


def _wait_ms(runs: Runs) -> float:
    return median(run.wait_ms for run in runs)


def _used_share(runs: Runs) -> float | None:
    prefetched = sum(run.prefetched_bytes for run in runs)
    return sum(run.used_bytes for run in runs) / prefetched if prefetched else None


def _empty_zone_share(runs: Runs) -> float:
    return sum(run.empty_zone_bytes for run in runs) / max(1, sum(run.lowest_bytes for run in runs))


def _is_too_slow(runs: Runs) -> bool:
    """Whether the machine may have decided the median."""
    return 2 * sum(run.is_too_slow for run in runs) >= len(runs)
