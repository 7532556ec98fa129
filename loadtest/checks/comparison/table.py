"""The results as a Markdown table, for the terminal and for docs/comparison.md."""

import re
from collections.abc import Sequence

from edge.model import ConfigError
from loadtest.checks.comparison.figures import ALL_AFFECTED, Result, add_seeds
from loadtest.checks.comparison.scenarios import NO_WORSE, SCENARIOS
from loadtest.checks.comparison.systems import EDGE, NO_MONSOON, OVERFLOW, TOLD
from loadtest.checks.comparison.verdicts import (
    Verdict,
    baseline_pairs,
    judge,
    judge_aim,
    judge_all_monsoon,
    judge_path,
    missed_at_peak,
    missed_on_path,
    pairs,
    path_pairs,
    told_results,
    worse_figures,
)

_COLUMNS = (  # title, and whether it has numbers
    ("scenario", False),
    ("system", False),
    ("stalled", True),
    ("failed starts", True),
    ("start p50 / p95, s", True),
    ("kbit/s", True),
    ("elsewhere", True),
    ("origin requests", True),
    ("origin MB", True),
    ("aim", False),
)
_PEAK_COLUMNS = (
    *_COLUMNS[:5],
    ("refused", True),
    ("interrupted", True),
    ("crowd, kbit/s", True),
    ("elsewhere", True),
    ("sent", True),
    ("played", True),
    ("back, s", True),
    ("learned", True),
    ("aims", False),
)
_PATH_COLUMNS = (
    *_COLUMNS[:2],
    ("viewers", False),
    ("stalled", True),
    ("kbit/s", True),
    ("well, s", True),
    ("back, s", True),
    ("later stalls, s", True),
    ("moved", True),
    ("most moves", True),
    ("aims", False),
)
_BEGIN, _END = "<!-- {}: `make comparison ARGS=--write` -->\n", "<!-- end of {} -->\n"


def format_table(results: Sequence[Result]) -> str:
    """A row for each scenario and system, with aligned columns. All results have a peak, or a bad path, or neither."""
    aims = _aims(results)
    if any(result.groups for result in results):
        return format_rows(
            _PATH_COLUMNS, [row for result in add_seeds(results) for row in _path_rows(result, aims)]
        )
    columns = _PEAK_COLUMNS if any(one.peak for one in results) else _COLUMNS
    rows = [_row(result, aims.get((result.scenario, result.system), "")) for result in add_seeds(results)]
    return format_rows(columns, rows)


def format_rows(columns: Sequence[tuple[str, bool]], body: Sequence[list[str]]) -> str:
    """A table with aligned columns; `columns` has the title of each, and whether it has numbers."""
    rows = [[title for title, _ in columns], *body]
    widths = [max(len(row[index]) for row in rows) for index in range(len(columns))]
    layout = [(width, is_number) for width, (_, is_number) in zip(widths, columns, strict=True)]
    rows.insert(1, [":".rjust(width, "-") if is_number else "-" * width for width, is_number in layout])
    lines = (
        (
            cell.rjust(width) if is_number else cell.ljust(width)
            for cell, (width, is_number) in zip(row, layout, strict=True)
        )
        for row in rows
    )
    return "".join(f"| {' | '.join(cells)} |\n" for cells in lines)


def with_results(page: str, results: str, section: str = "results") -> str:
    """The page with other results between the two marks of a section; raises ConfigError if it has none."""
    begin, end = _BEGIN.format(section), _END.format(section)
    between = re.compile(f"{re.escape(begin)}.*?{re.escape(end)}", re.DOTALL)
    text, count = between.subn(lambda _: f"{begin}\n{results}\n{end}", page)
    if not count:
        raise ConfigError("--write", "the page has no place for results", f"add the lines {begin + end!r}")
    return text


def _aims(results: Sequence[Result]) -> dict[tuple[str, str], str]:
    """The verdicts in words, by scenario and system."""
    told = told_results(results)
    aims = {
        (name, OVERFLOW.name): _rival_in_words(*pair) for name, pair in pairs(results, OVERFLOW.name).items()
    }
    for system in (EDGE.name, TOLD.name):
        for name, pair in baseline_pairs(results, system).items():
            aims[name, system] = _in_words(*pair, told.get(name))
        aims |= {(name, system): _path_in_words(*pair) for name, pair in path_pairs(results, system).items()}
    harms = judge_all_monsoon(results).items()
    return aims | {(name, NO_MONSOON.name): f"edge is no worse: {verdict}" for name, verdict in harms}


def _rival_in_words(edge: Result, rival: Result) -> str:
    """How `edge` compares with a system that no aim names."""
    if edge.is_too_slow or rival.is_too_slow:
        return Verdict.TOO_SLOW
    worse = worse_figures(edge, rival)
    words = f"edge is worse in {', '.join(worse)}" if worse else "edge is no worse"
    if edge.peak and rival.peak and rival.peak.crowd_kbps:
        words += f"; its crowd has {edge.peak.crowd_kbps / rival.peak.crowd_kbps:.2f} times the bitrate"
    return words


def _in_words(edge: Result, baseline: Result, told: Result | None) -> str:
    verdict, aim = judge(NO_WORSE, edge, baseline), SCENARIOS[edge.scenario].aim
    if edge.peak:
        verdict = judge_aim(edge, baseline, told)
        return (
            f"missed in {', '.join(missed_at_peak(aim, edge, baseline, told))}"
            if verdict is Verdict.MISSED
            else verdict
        )
    if verdict is Verdict.MISSED:
        return f"no worse: missed in {', '.join(worse_figures(edge, baseline))}"
    if verdict is Verdict.MET and aim != NO_WORSE:
        return f"no worse: met; a tenth: {judge(aim, edge, baseline)}"
    return f"no worse: {verdict}"


def _path_in_words(edge: Result, baseline: Result | None) -> str:
    verdict = judge_path(edge, baseline)
    return f"missed in {', '.join(missed_on_path(edge, baseline))}" if verdict is Verdict.MISSED else verdict


def _path_rows(result: Result, aims: dict[tuple[str, str], str]) -> list[list[str]]:
    return [
        [
            result.scenario,
            _system_cell(result),
            name,
            f"{group.stalled_share:.2%}",
            f"{group.bitrate_kbps:,.0f}",
            "never" if group.well_s is None else str(group.well_s),
            "later" if group.back_s is None else str(group.back_s),
            f"{group.stalled_later_s:.0f}",
            f"{group.moved} of {group.sessions}",
            str(group.moves_max),
            aims.get((result.scenario, result.system), "") if name == ALL_AFFECTED else "",
        ]
        for name, group in result.groups.items()
    ]


def _system_cell(result: Result) -> str:
    return result.system + (" (machine too slow)" if result.is_too_slow else "")


def _row(result: Result, aim: str) -> list[str]:
    seen = result.everyone
    return [
        result.scenario,
        _system_cell(result),
        f"{seen.stalled_share:.2%}",
        f"{seen.failed_starts} of {seen.sessions}",
        f"{seen.start_p50_ms / 1000:.2f} / {seen.start_p95_ms / 1000:.2f}",
        *_own_cells(result),
        aim,
    ]


def _own_cells(result: Result) -> list[str]:
    """Those in which the two tables differ."""
    if peak := result.peak:
        return [
            str(peak.refused),
            f"{result.everyone.interrupted_share:.2%}",
            f"{peak.crowd_kbps:,.0f}",
            f"{peak.elsewhere_kbps:,.0f}",
            f"{peak.sent_share:.0%}",
            f"{peak.played_share:.0%}",
            "later" if peak.back_s is None else str(peak.back_s),
            ", ".join("none" if share is None else f"{share:.0%}" for share in peak.learned_shares),
        ]
    return [
        f"{result.everyone.bitrate_kbps:,.0f}",
        f"{result.elsewhere.bitrate_kbps:,.0f}",
        f"{result.origin_requests:,}",
        f"{result.origin_bytes / 1e6:.0f}",
    ]
