"""The results of a simulated match in the terminal."""

from typing import Any

from rich.box import SIMPLE
from rich.console import Console
from rich.table import Table
from rich.text import Text

from loadtest.load.report.figures import figure
from loadtest.simulations.report.sim_results import MARKS, ROUTING_FIGURES, mark_of, results_of


def print_results(report: dict[str, Any], console: Console) -> None:
    """Print the figures that have an expectation or depend on routing, what their marks mean, and the notes."""
    results = results_of(report)
    match = f"{report['peak']:,.0f} viewers on {report['nodes']} nodes, seed {report['seed']}"
    table = Table(
        box=SIMPLE, title=Text(f"{report['scenario']}: {match}"), pad_edge=False, collapse_padding=True
    )
    table.add_column("figure", no_wrap=True)
    table.add_column("expected", no_wrap=True)
    for label in results:
        table.add_column(label, no_wrap=True)
    table.add_column("meaning")
    expected = [one["figure"] for one in report["verdicts"]]
    others = [
        name for name in (*ROUTING_FIGURES, "peak-kbps", "congested-share") if name in report["figures"]
    ]
    shown = [*enumerate(expected), *((None, name) for name in others if name not in expected)]
    for index, name in shown:
        verdict = None if index is None else report["verdicts"][index]
        table.add_row(
            name,
            f"{verdict['op']} {figure(verdict['value'])}" if verdict else "",
            *(_cell(one, name, index) for one in results.values()),
            report["figures"][name]["means"],
        )
    console.print(table)
    used = [mark_of(one, name) for one in results.values() for _, name in shown]
    for line in [*(f"({mark}): {text}" for mark, text in MARKS.items() if mark in used), *report["notes"]]:
        console.print(line, highlight=False, markup=False)


def _cell(results: dict[str, Any], name: str, verdict: int | None) -> str:
    text = figure(results["figures"][name]["value"])
    if verdict is not None:
        text += " [green]holds[/]" if results["verdicts"][verdict]["holds"] else " [red]MISSED[/]"
    return f"{text}\n({mark})" if (mark := mark_of(results, name)) else text
