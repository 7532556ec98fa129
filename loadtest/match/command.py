"""`python -m loadtest sim`: a match on a simulated fleet, with a verdict for each expectation of its scenario."""

import dataclasses
import sys
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import click
from msgspec.structs import replace
from rich.box import SIMPLE
from rich.console import Console
from rich.progress import BarColumn, Progress, TaskProgressColumn, TextColumn, TimeRemainingColumn
from rich.table import Table

from loadtest.bench.rows import format_number
from loadtest.match.gossip_delays import measured_delays
from loadtest.match.packet_windows import choose_windows, simulate_in_background
from loadtest.match.report import create_report
from loadtest.match.run import SHORT_NODES, Run, Setting
from loadtest.report import page
from loadtest.report.figures import figure
from loadtest.report.files import holds, write_report
from loadtest.report.time_axis import format_time
from loadtest.scenario.load import load
from loadtest.scenario.schema import Expect, Scenario

_UPDATE_EVERY_S = 20  # of the match


def create_setting(
    scenario: Scenario, nodes: int | None = None, seed: int = 1, *, short: bool = False, packets: bool = True
) -> Setting:
    """The setting of a run with measured gossip delays; `packets` simulates single datagrams around events."""
    nodes = nodes or (SHORT_NODES if short else scenario.fleet.nodes)
    windows = choose_windows(scenario, nodes, seed) if packets else ()
    return Setting(scenario, nodes, seed, measured_delays(), short, windows)


def with_cdn(setting: Setting, cdn_gbps: float) -> Setting:
    """The setting with an overflow CDN, which is expected to stay within its bound."""
    expect = (*setting.scenario.expect, Expect("cdn-gbps", "<=", cdn_gbps))
    return dataclasses.replace(setting, scenario=replace(setting.scenario, expect=expect), cdn_gbps=cdn_gbps)


def simulate(setting: Setting, console: Console) -> Run:
    """Simulate a match with a progress bar."""
    columns = (
        TextColumn("{task.description}"),
        BarColumn(),
        TaskProgressColumn(),
        TimeRemainingColumn(),
        TextColumn("{task.fields[time]}"),
    )
    with (
        simulate_in_background(setting.windows) as figures_of,
        Progress(*columns, console=console, transient=True) as progress,
    ):
        run = Run(setting, figures_of=figures_of)
        task = progress.add_task(setting.scenario.name, total=run.seconds, time="0:00")
        for done, at_s in enumerate(run.play(), 1):
            if done % _UPDATE_EVERY_S == 0:
                progress.update(task, completed=done, time=format_time(at_s))
    return run


def _table(report: dict[str, Any]) -> Table:
    """The verdicts."""
    match = f"{format_number(report['peak'])} viewers on {report['nodes']} nodes, seed {report['seed']}"
    table = Table(box=SIMPLE, title=f"{report['scenario']}: {match}")
    for name in ("figure", "found", "expected", "", "meaning"):
        table.add_column(name, justify="right" if name == "found" else "left")
    for one in report["verdicts"]:
        verdict = "[green]holds" if one["holds"] else "[red]MISSED"
        expected = f"{one['op']} {figure(one['value'])}"
        meaning = report["figures"][one["figure"]]["means"]
        table.add_row(one["figure"], figure(one["found"]), expected, verdict, meaning)
    return table


@click.command("sim")
@click.argument("name")
@click.option("--nodes", type=click.IntRange(1, 5000), help="Default: as many as the scenario has.")
@click.option("--seed", type=click.IntRange(0), default=1, show_default=True)
@click.option("--out", type=click.Path(path_type=Path), help="Folder of the report. Default: build/sim/NAME.")
@click.option(
    "--short",
    is_flag=True,
    help="Only the seconds around events, on few nodes with fewer viewers: takes seconds.",
)
@click.option(
    "--windows/--no-windows",
    default=None,
    help="Simulate single datagrams around events. Default: only without --short.",
)
@click.option(
    "--cdn-gbps",
    type=click.FloatRange(0, min_open=True),
    help="Send viewers without a node to an overflow CDN with this bound, Gbit/s.",
)
def sim_command(  # noqa: PLR0917  (click passes each option)
    name: str,
    nodes: int | None,
    seed: int,
    out: Path | None,
    short: bool,
    windows: bool | None,
    cdn_gbps: float | None,
) -> None:
    """Simulate the match NAME, a scenario's name or file. The exit code is 1 if an expectation is missed."""
    scenario, console = load(name), Console()
    packets = not short if windows is None else windows
    setting = create_setting(scenario, nodes, seed, short=short, packets=packets)
    run = simulate(with_cdn(setting, cdn_gbps) if cdn_gbps else setting, console)
    report = create_report(run, datetime.now(UTC).date())
    folder = out or Path("build") / "sim" / scenario.name
    write_report(report, folder)
    console.print(_table(report))
    console.print(f"The report is in {page.write(report, folder)}.", highlight=False)
    if not holds(report):
        sys.exit(1)
