"""`python -m loadtest sim`: a match on a simulated fleet, with a verdict for each expectation of its scenario."""

import dataclasses
import sys
from datetime import UTC, datetime
from pathlib import Path

import click
from msgspec.structs import replace
from rich.console import Console
from rich.progress import BarColumn, Progress, TaskProgressColumn, TextColumn, TimeRemainingColumn

from loadtest.load.report.files import holds, write_report
from loadtest.load.report.time_axis import format_time
from loadtest.load.scenario.load import load
from loadtest.load.scenario.schema import Expect, Scenario
from loadtest.simulations.match.capacity import node_count
from loadtest.simulations.match.gossip_delays import measured_delays
from loadtest.simulations.match.packet_windows import choose_windows, simulate_in_background
from loadtest.simulations.match.report import create_report
from loadtest.simulations.match.round_robin import RoundRobin
from loadtest.simulations.match.run import SHORT_NODES, Run, Setting
from loadtest.simulations.match.terminal import print_results
from loadtest.simulations.report import page

_UPDATE_EVERY_S = 20  # of the match


def create_setting(
    scenario: Scenario, nodes: int | None = None, seed: int = 1, *, short: bool = False, packets: bool = True
) -> Setting:
    """The setting of a run with measured gossip delays; `packets` simulates single datagrams around events."""
    nodes = nodes or (SHORT_NODES if short else node_count(scenario))
    windows = choose_windows(scenario, nodes, seed) if packets else ()
    return Setting(scenario, nodes, seed, measured_delays(), short, windows)


def with_cdn(setting: Setting, cdn_gbps: float) -> Setting:
    """The setting with an overflow CDN, which is expected to stay within its bound."""
    expect = (*setting.scenario.expect, Expect("cdn-gbps", "<=", cdn_gbps))
    return dataclasses.replace(setting, scenario=replace(setting.scenario, expect=expect), cdn_gbps=cdn_gbps)


def simulate(setting: Setting, console: Console) -> Run:
    """Simulate a match with a progress bar."""
    with simulate_in_background(setting.windows) as figures_of:
        return _play(Run(setting, figures_of=figures_of), setting.scenario.name, console)


def simulate_round_robin(run: Run, console: Console) -> Run:
    """Simulate the match of a finished run again, with round robin and the same gossip delays."""
    return _play(Run(run.setting, RoundRobin(), run.window_figures.__getitem__), "round robin", console)


def _play(run: Run, label: str, console: Console) -> Run:
    columns = (
        TextColumn("{task.description}", markup=False),
        BarColumn(),
        TaskProgressColumn(),
        TimeRemainingColumn(),
        TextColumn("{task.fields[time]}"),
    )
    with Progress(*columns, console=console, transient=True) as progress:
        task = progress.add_task(label, total=run.seconds, time="0:00")
        for done, at_s in enumerate(run.play(), 1):
            if done % _UPDATE_EVERY_S == 0:
                progress.update(task, completed=done, time=format_time(at_s))
    return run


@click.command("sim")
@click.argument("name")
@click.option(
    "--nodes",
    type=click.IntRange(1, 5000),
    help="Default: as many as the scenario has, or as its peak needs.",
)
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
@click.option(
    "--bandwidth",
    type=click.FloatRange(0.01, 100),
    help="Of all nodes, over what the viewers want at the peak, e.g. 0.6. Default: unlimited.",
)
@click.option(
    "--capacity",
    type=click.IntRange(1, 10_000_000),
    help="Viewers of a node. Default: that of the scenario, or else from measured costs.",
)
@click.option(
    "--cores", type=click.IntRange(1, 1024), help="Of a node, for its measured capacity. Default: 16."
)
@click.option(
    "--round-robin/--no-round-robin",
    default=True,
    show_default=True,
    help="Simulate the match again with round robin within each zone, and show both.",
)
def sim_command(  # noqa: PLR0917  (click passes each option)
    name: str,
    nodes: int | None,
    seed: int,
    out: Path | None,
    short: bool,
    windows: bool | None,
    cdn_gbps: float | None,
    bandwidth: float | None,
    capacity: int | None,
    cores: int | None,
    round_robin: bool,
) -> None:
    """Simulate the match NAME: a scenario's name or file, or a CSV file of viewers over time.

    The exit code is 1 if an expectation is missed.
    """
    scenario, console = load(name), Console()
    fleet = scenario.fleet
    fleet = replace(fleet, capacity=capacity or fleet.capacity, cores=cores or fleet.cores)
    packets = not short if windows is None else windows
    setting = create_setting(replace(scenario, fleet=fleet), nodes, seed, short=short, packets=packets)
    setting = dataclasses.replace(setting, bandwidth=bandwidth or 0.0)
    run = simulate(with_cdn(setting, cdn_gbps) if cdn_gbps else setting, console)
    baseline = simulate_round_robin(run, console) if round_robin else None
    report = create_report(run, datetime.now(UTC).date(), baseline)
    folder = out or Path("build") / "sim" / scenario.name
    write_report(report, folder)
    print_results(report, console)
    console.print(f"The report is in {page.write(report, folder)}.", highlight=False, markup=False)
    if not holds(report):
        sys.exit(1)
