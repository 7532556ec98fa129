"""The top of the page of a simulated match: what was simulated, verdicts and key figures."""

from collections.abc import Mapping
from typing import Any

from markupsafe import Markup

from loadtest.load.report.figures import figure, figures, meaning
from loadtest.load.report.html import join_lines, table, tag
from loadtest.load.report.reported_run import ReportedRun
from loadtest.simulations.report import sim_results

_OPERATORS = {"<=": "≤", ">=": "≥", "==": "="}


def heading(run: ReportedRun) -> Markup:
    """The title, and what was simulated."""
    report = run.report
    parts = [f"{report.get('scenario', '')}, simulated"]
    if "peak" in report:
        parts.append(f"peak of {report['peak']:,.0f} viewers on {report['nodes']:,} nodes")
    parts += [f"seed {report['seed']}"] if "seed" in report else []
    parts += [str(report["made"])] if "made" in report else []
    title = str(report.get("title") or report.get("scenario", "A run"))
    notes = [tag("p", one) for one in report.get("notes", ())]
    return join_lines([tag("h1", title), tag("p", "; ".join(parts), class_="soft"), *notes])


def verdicts(run: ReportedRun) -> Markup:
    """Whether each expectation of a simulation is met."""
    every = run.report["verdicts"]
    missed = sum(not (one["holds"] or one.get("told")) for one in every)
    if not every:
        summary = tag("p", "The scenario has no expectations.", class_="sum")
    elif missed:
        summary = tag("p", f"✗ {missed} of {len(every)} expectations missed", class_="sum missed")
    elif reported := sum(not one["holds"] for one in every):
        text = f"✓ {len(every) - reported} expectations hold; {reported} more are only reported"
        summary = tag("p", text, class_="sum holds")
    else:
        summary = tag("p", f"✓ all {len(every)} expectations hold", class_="sum holds")
    rows = [
        (
            _verdict(one),
            tag("code", one["figure"]),
            sim_results.marked(run.report, one["figure"], figure(one.get("found"))),
            expected(one),
            meaning(run, one["figure"]),
        )
        for one in every
    ]
    parts = [tag("h2", "Verdicts"), summary]
    if rows:
        parts.append(table(("", "figure", "found", "expected", "meaning"), rows, (2, 3)))
    return join_lines([*parts, *sim_results.round_robin(run.report)])


def _verdict(one: Mapping[str, Any]) -> Markup:
    if one["holds"]:
        return tag("span", "✓ holds", class_="holds")
    if one.get("told"):
        return tag("span", "reported only", class_="soft")
    return tag("span", "✗ missed", class_="missed")


def expected(verdict: Mapping[str, Any]) -> str:
    """What a scenario expects: an operator and a value."""
    return f"{_OPERATORS.get(verdict['op'], verdict['op'])} {figure(verdict['value'])}"


def key_figures(run: ReportedRun) -> Markup:
    """All figures of a simulation that have no expectation."""
    known = [one["figure"] for one in run.report["verdicts"]]
    parts = [tag("h2", "Key figures")]
    others = [
        (tag("code", name), sim_results.marked(run.report, name, figure(value)), meaning(run, name))
        for name, value in figures(run).items()
        if name not in known
    ]
    if others:
        parts.append(table(("figure", "value", "meaning"), others, (1,)))
    return join_lines([*parts, *sim_results.methods(run.report)])
