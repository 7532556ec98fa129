"""`python -m loadtest report` and `compare`: HTML pages from the report.json of runs."""

import sys
from pathlib import Path

import click
from rich.box import SIMPLE
from rich.console import Console
from rich.table import Table

from loadtest.load.report.files import read_report
from loadtest.simulations.report import compare, page

_COLOURS = {"better": "green", "holds now": "green", "worse": "yellow", "now missed": "red"}


@click.command("report")
@click.argument("path", type=click.Path(path_type=Path))
def report_command(path: Path) -> None:
    """Create report.html from the report.json at PATH, or in that folder."""
    written = page.write(read_report(path), path if path.is_dir() else path.parent)
    Console().print(f"The page is {written}.", highlight=False)


@click.command("compare")
@click.argument("a", type=click.Path(path_type=Path))
@click.argument("b", type=click.Path(path_type=Path))
@click.option(
    "--out",
    type=click.Path(path_type=Path),
    default=Path("build/compare"),
    show_default=True,
    help="Folder of compare.html.",
)
def compare_command(a: Path, b: Path, out: Path) -> None:
    """Compare the runs A and B, each a report.json or its folder. The exit code is 1 if B misses what A meets."""
    first, second = compare.pair(read_report(a), read_report(b))
    every = compare.differences(first, second)
    console, table = Console(), Table(box=SIMPLE)
    for name in ("figure", "A", "B", "difference", "", "expected"):
        table.add_column(name, justify="right" if name in ("A", "B", "difference") else "left")
    for one in every:
        if one.differs:
            verdict = f"[{_COLOURS[one.verdict]}]{one.verdict}" if one.verdict else ""
            table.add_row(one.wording.label, *one.values, one.change, verdict, one.expected)
    console.print(table if table.row_count else "All figures are equal.")
    console.print(f"The page is {compare.write(first, second, out)}.", highlight=False)
    if missed := [one.wording.label for one in every if one.newly_missed]:
        console.print(f"B misses, but A meets: {', '.join(missed)}", highlight=False)
        sys.exit(1)
