"""Two runs of one scenario: which figures differ, which run is better, and the plots of both."""

from collections.abc import Mapping
from pathlib import Path
from typing import Any, NamedTuple

from edge.model import ConfigError
from loadtest.load.report import outcome
from loadtest.load.report.figures import direction, figure, figures, meaning, wording
from loadtest.load.report.html import document, table, tag
from loadtest.load.report.page import plots
from loadtest.load.report.reported_run import ReportedRun
from loadtest.load.report.series import DRIVE
from loadtest.load.report.wording import Wording
from loadtest.simulations.report.page import SIM_PLOTS
from loadtest.simulations.report.sim_results import marked
from loadtest.simulations.report.summary import expected

COMPARISON_FILE = "compare.html"
_CLASSES = {"better": "holds", "holds now": "holds", "worse": "missed", "now missed": "missed"}


class Difference(NamedTuple):
    """One figure of two runs; None where a run does not have it."""

    name: str
    a: float | None
    b: float | None
    better: int  # 1 if B is better, -1 if A is, 0 if neither
    expected: str
    holds: tuple[bool | None, bool | None]  # whether A and B meet the expectation
    meaning: str
    wording: Wording

    @property
    def values(self) -> list[str]:
        """Those of A and B as text."""
        return [self.wording.missing if one is None else self.wording.write(one) for one in (self.a, self.b)]

    @property
    def differs(self) -> bool:
        """Whether values or verdicts differ."""
        return len(set(self.values)) > 1 or self.holds[0] != self.holds[1]

    @property
    def newly_missed(self) -> bool:
        """Whether A meets the expectation and B does not."""
        return self.holds == (True, False)

    @property
    def change(self) -> str:
        """B minus A, and as a share of A."""
        if self.a is None or self.b is None:
            return "–"
        change = self.b - self.a
        ratio = change / abs(self.a) if self.a else 0.0
        share = f" ({ratio:+.{int(abs(ratio) < 0.1)}%})" if ratio else ""
        return f"{'+' if change > 0 else '-'}{self.wording.write(abs(change))}{share}" if change else "0"

    @property
    def verdict(self) -> str:
        """Whether B is better or worse."""
        if self.holds[0] != self.holds[1] and None not in self.holds:
            return "now missed" if self.newly_missed else "holds now"
        return {1: "better", -1: "worse", 0: ""}[self.better]


def pair(a: Mapping[str, Any], b: Mapping[str, Any]) -> tuple[ReportedRun, ReportedRun]:
    """Two reports as runs A and B; raises ConfigError if their kinds or scenarios differ."""
    for key in ("kind", "scenario"):
        if a.get(key, "sim") != b.get(key, "sim"):
            problem = f"the runs have different {key}s, {a.get(key, 'sim')} and {b.get(key, 'sim')}"
            raise ConfigError("compare", problem, "give two runs of the same scenario")
    return ReportedRun(dict(a), "A"), ReportedRun(dict(b), "B")


def differences(a: ReportedRun, b: ReportedRun) -> list[Difference]:
    """All figures of both runs, in the order of A's report."""
    a_figures, b_figures = figures(a), figures(b)
    a_verdicts, b_verdicts = ({one["figure"]: one for one in run.report["verdicts"]} for run in (a, b))
    compared = []
    for name in dict.fromkeys([*a_figures, *b_figures]):
        a_value, b_value = a_figures.get(name), b_figures.get(name)
        verdict = b_verdicts.get(name) or a_verdicts.get(name)
        change = 0.0 if a_value is None or b_value is None else b_value - a_value
        better = direction(name, verdict["op"] if verdict else "") * ((change > 0) - (change < 0))
        holds = a_verdicts.get(name, {}).get("holds"), b_verdicts.get(name, {}).get("holds")
        text = meaning(b, name) or meaning(a, name)
        expectation = (expected if b.kind == "sim" else outcome.expected)(verdict) if verdict else ""
        compared.append(
            Difference(name, a_value, b_value, better, expectation, holds, text, wording(b, name))
        )
    return compared


def create_comparison(a: ReportedRun, b: ReportedRun) -> str:
    """The page of two runs; equal reports give equal pages."""
    every = differences(a, b)
    rows = [
        (
            tag("code" if b.kind == "sim" else "span", one.wording.label),
            marked(a.report, one.name, one.values[0]),
            marked(b.report, one.name, one.values[1]),
            one.change,
            tag("span", one.verdict, class_=_CLASSES[one.verdict]) if one.verdict else "",
            one.expected,
            one.meaning,
        )
        for one in every
        if one.differs
    ]
    missed = [one.wording.label for one in every if one.newly_missed]
    summary = tag("p", "✓ B meets all expectations that A meets", class_="sum holds")
    if missed:
        summary = tag("p", f"✗ B misses, but A meets: {', '.join(missed)}", class_="sum missed")
    columns = ("figure", "A", "B", "difference", "", "expected", "meaning" if b.kind == "sim" else "")
    title = str(b.report.get("title") or b.report.get("scenario", "Two runs"))
    body = [
        tag("h1", title),
        *(tag("p", f"{run.label}: {_describe(run)}", class_="soft") for run in (a, b)),
        summary,
        tag("h2", "Differences"),
        table(columns, rows, (1, 2, 3)) if rows else tag("p", "All figures are equal."),
        tag("h2", "Plots"),
        plots([a, b], DRIVE if a.kind == "drive" else SIM_PLOTS),
    ]
    return document(f"{title}: A and B", body)


def write(a: ReportedRun, b: ReportedRun, folder: Path) -> Path:
    """Write `compare.html` into a folder, which is created if necessary; the path of the file."""
    folder.mkdir(parents=True, exist_ok=True)
    path = folder / COMPARISON_FILE
    path.write_text(create_comparison(a, b), "utf-8")
    return path


def _describe(run: ReportedRun) -> str:
    report = run.report
    if run.kind == "drive":
        return ". ".join(filter(None, (outcome.target(report), outcome.extent(report))))
    units = {"nodes": "nodes", "peak": "viewers at the peak"}
    parts = [
        f"{figure(report[key])} {unit}"
        for key, unit in units.items()
        if isinstance(report.get(key), int | float)
    ]
    return ", ".join([*parts, f"seed {report.get('seed', '–')}", str(report.get("made", ""))])
