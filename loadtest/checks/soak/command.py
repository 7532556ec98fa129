"""`python -m loadtest soak`: moderate load for an hour, and whether memory stays constant."""

import asyncio
import sys
from pathlib import Path
from typing import Any

import click
from rich.box import SIMPLE
from rich.console import Console
from rich.table import Table

from edge.cli.service import run_service
from loadtest.checks.soak.run import Setting, soak
from loadtest.checks.soak.sampler import Sampler
from loadtest.checks.soak.verdict import JUDGED_MIN_S, WARM_UP_SHARE
from loadtest.load.nodes.cluster import NODES_MAX
from loadtest.load.report.files import write_report

_PRINT_EVERY = 6  # samples


@click.command("soak")
@click.argument("minutes", type=click.FloatRange(0.2, 10_000), default=75.0)
@click.option("--nodes", type=click.IntRange(2, NODES_MAX), default=6, show_default=True)
@click.option("--viewers", type=click.IntRange(1, 5000), default=24, show_default=True)
@click.option(
    "--every-s", type=click.FloatRange(0.5, 600), default=10.0, show_default=True, help="Between samples."
)
@click.option("--key/--no-key", default=True, show_default=True, help="Encrypt gossip with a new key.")
@click.option("--seed", type=click.IntRange(0), default=1, show_default=True)
@click.option("--out", type=click.Path(path_type=Path), default=Path("build/soak"), show_default=True)
def soak_command(minutes: float, out: Path, **options: Any) -> None:
    """Observe real nodes for MINUTES under load and faults. The exit code is 1 if memory or open files increase."""
    setting = Setting(length_s=60 * minutes, folder=out, **options)
    console = Console()
    printed = 0

    def on_sample(at_s: float, sampler: Sampler) -> None:
        nonlocal printed
        printed += 1
        if printed % _PRINT_EVERY == 1:
            newest = {one.node: one for one in sampler.samples}.values()
            memory = ", ".join(f"{one.node} {one.own_bytes / 1e6:.1f}" for one in newest)
            console.print(f"{at_s:.0f} s of {setting.length_s:.0f}: memory in MB: {memory}", highlight=False)

    async def run(stop: asyncio.Event) -> dict[str, Any]:
        return await soak(setting, stop, on_sample)

    report = run_service(run)
    write_report(report, out)
    console.print(_table(report))
    console.print(f"The report is in {out}.", highlight=False)
    if not any(one["judged"] for one in report["verdicts"]):
        least = JUDGED_MIN_S / (1 - WARM_UP_SHARE) / 60
        console.print(f"[yellow]too short to judge memory: run it for {least:.0f} minutes or more")
    if not report["holds"]:
        sys.exit(1)


def _table(report: dict[str, Any]) -> Table:
    table = Table(box=SIMPLE, title=f"{report['seconds'] / 60:.1f} minutes, {report['nodes']} nodes")
    for name in ("node", "memory, MB", "increase/h", "allowed/h", "open files/h", "cores", ""):
        table.add_column(name, justify="left" if name in {"node", ""} else "right")
    for one in report["verdicts"]:
        table.add_row(
            one["node"],
            f"{one['median_bytes'] / 1e6:.1f}",
            f"{one['rise_bytes_h'] / 1e6:+.2f}",
            f"{one['allowed_bytes_h'] / 1e6:.2f}",
            f"{one['rise_files_h']:+.1f}",
            f"{one['cores']:.3f}",
            {True: "[green]constant", False: "[red]INCREASES", None: "not judged"}[one["flat"]],
        )
    for name in report["died"]:
        table.add_row(name, "", "", "", "", "", "[red]DIED")
    return table
