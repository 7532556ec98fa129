"""The results as a Markdown table, for the terminal and for docs/reference/comparison.md."""

import re
from collections.abc import Sequence

from edge.model import ConfigError
from loadtest.checks.comparison.figures import Result, add_seeds
from loadtest.checks.comparison.scenarios import NO_WORSE, SCENARIOS
from loadtest.checks.comparison.systems import BASELINE, EDGE, NO_MONSOON
from loadtest.checks.comparison.verdicts import Verdict, judge, judge_all_monsoon, pairs, worse_figures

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
_BEGIN, _END = "<!-- results: `make comparison ARGS=--write` -->\n", "<!-- end of results -->\n"


def format_table(results: Sequence[Result]) -> str:
    """A row for each scenario and system, with aligned columns."""
    aims = _aims(results)
    rows = [
        [title for title, _ in _COLUMNS],
        *(_row(one, aims.get((one.scenario, one.system), "")) for one in add_seeds(results)),
    ]
    widths = [max(len(row[index]) for row in rows) for index in range(len(_COLUMNS))]
    layout = [(width, is_number) for width, (_, is_number) in zip(widths, _COLUMNS, strict=True)]
    rows.insert(1, [":".rjust(width, "-") if is_number else "-" * width for width, is_number in layout])
    lines = (
        (
            cell.rjust(width) if is_number else cell.ljust(width)
            for cell, (width, is_number) in zip(row, layout, strict=True)
        )
        for row in rows
    )
    return "".join(f"| {' | '.join(cells)} |\n" for cells in lines)


def with_results(page: str, results: str) -> str:
    """The page with other results between its two marks; raises ConfigError if it has none."""
    between = re.compile(f"{re.escape(_BEGIN)}.*?{re.escape(_END)}", re.DOTALL)
    text, count = between.subn(lambda _: f"{_BEGIN}\n{results}\n{_END}", page)
    if not count:
        raise ConfigError("--write", "the page has no place for results", f"add the lines {_BEGIN + _END!r}")
    return text


def _aims(results: Sequence[Result]) -> dict[tuple[str, str], str]:
    """The verdicts in words, by scenario and system."""
    aims = {(name, EDGE.name): _in_words(*pair) for name, pair in pairs(results, BASELINE.name).items()}
    harms = judge_all_monsoon(results).items()
    return aims | {(name, NO_MONSOON.name): f"edge is no worse: {verdict}" for name, verdict in harms}


def _in_words(edge: Result, baseline: Result) -> str:
    verdict, aim = judge(NO_WORSE, edge, baseline), SCENARIOS[edge.scenario].aim
    if verdict is Verdict.MISSED:
        return f"no worse: missed in {', '.join(worse_figures(edge, baseline))}"
    if verdict is Verdict.MET and aim != NO_WORSE:
        return f"no worse: met; a tenth: {judge(aim, edge, baseline)}"
    return f"no worse: {verdict}"


def _row(result: Result, aim: str) -> list[str]:
    seen = result.everyone
    return [
        result.scenario,
        result.system + (" (machine too slow)" if result.is_too_slow else ""),
        f"{seen.stalled_share:.2%}",
        f"{seen.failed_starts} of {seen.sessions}",
        f"{seen.start_p50_ms / 1000:.2f} / {seen.start_p95_ms / 1000:.2f}",
        f"{seen.bitrate_kbps:,.0f}",
        f"{result.elsewhere.bitrate_kbps:,.0f}",
        f"{result.origin_requests:,}",
        f"{result.origin_bytes / 1e6:.0f}",
        aim,
    ]
