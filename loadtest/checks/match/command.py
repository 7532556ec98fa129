"""`python -m loadtest match`: rehearses a final, and says whether viewers have noticed anything."""

import os
import shutil
import sys
import time
from functools import partial
from pathlib import Path

import click
import msgspec
from rich.box import SIMPLE
from rich.console import Console
from rich.table import Table
from rich.text import Text

from edge.cli.service import run_service
from edge.model import ConfigError
from loadtest.checks.comparison import deployment
from loadtest.checks.match.audience import BUSY_SHARE, CROWD_MAX
from loadtest.checks.match.browser import CHROMIUM, HLS_JS
from loadtest.checks.match.commands import StepError
from loadtest.checks.match.incidents import INCIDENTS
from loadtest.checks.match.record import Period
from loadtest.checks.match.run import Result, Setting, play_match
from loadtest.checks.match.wheels import ROOT
from loadtest.load.report.files import write_report

PROGRAMS = (*deployment.PROGRAMS, CHROMIUM, "git", "prometheus", "ss", "systemd-nspawn", "unbound")


@click.command("match", context_settings={"show_default": True})
@click.argument("minutes", type=click.FloatRange(2, 1440), default=90.0)
@click.option("--seed", type=click.IntRange(0), default=1, help="Chooses the incidents and the viewers.")
@click.option("--viewers", type=click.IntRange(8, 500), default=24, help="With delay, at the peak.")
@click.option(
    "--crowd",
    type=click.IntRange(0, CROWD_MAX),
    help=f"Viewers at 2 Mb/s without delay. Default: as many as keep the cores {BUSY_SHARE:.0%} busy.",
)
@click.option(
    "--only", type=click.Choice(list(INCIDENTS)), multiple=True, help="Run these incidents, and end."
)
@click.option(
    "--out",
    type=click.Path(path_type=Path, file_okay=False),
    default=Path("build/match"),
    help="Gets a folder for each run.",
)
def match_command(
    *, minutes: float, seed: int, viewers: int, crowd: int | None, only: tuple[str, ...], out: Path
) -> None:
    """Rehearse a final of MINUTES, with faults and procedures. The exit code is 1 if anything went wrong."""
    _check_machine()
    folder = out.resolve() / f"{time.strftime('%Y%m%d-%H%M%S')}-seed-{seed}"
    folder.mkdir(parents=True)
    try:
        result = run_service(
            partial(play_match, Setting(60 * minutes, seed, viewers, crowd, only, folder), _say)
        )
    except StepError as error:
        raise ConfigError("match", str(error), f"see the logs in {folder}") from None
    figures = result._asdict() | {"memory": [verdict.to_json() for verdict in result.memory]}
    write_report(
        {"kind": "rehearsal", "seed": seed, "holds": result.holds, **msgspec.to_builtins(figures)}, folder
    )
    _print_result(result)
    click.echo(f"{'Passed' if result.holds else 'FAILED'}. The logs and report.html are in {folder}")
    sys.exit(0 if result.holds else 1)


def _check_machine() -> None:
    if os.geteuid():
        raise ConfigError("match", "needs root for its containers", "run it with sudo")
    missing = [program for program in PROGRAMS if shutil.which(program) is None]
    missing += [str(path) for path in (ROOT / ".git", HLS_JS) if not path.exists()]
    if missing:
        hint = "in a checkout, run `make tools`, `.venv/bin/python .ci/fetch_hls.py` and `make match`"
        raise ConfigError("match", f"needs {', '.join(missing)}", hint)


def _say(line: str) -> None:
    click.echo(f"{time.strftime('%X')} {line}")


def _print_result(result: Result) -> None:
    click.echo(f"\n{result.report}")
    table = Table(
        "minute",
        "what",
        "took",
        "normal after",
        "failed requests",
        "stalled",
        "cores busy",
        "steal time",
        "alerts, notes and problems",
        box=SIMPLE,
    )
    for period in result.periods:
        table.add_row(*_row(period))
    Console(width=None if sys.stdout.isatty() else 160).print(table)
    click.echo(
        f"{result.sessions} simulated sessions watched for {result.watched_s / 60:.0f} minutes in all, "
        f"and hls.js in Chromium for {result.browser_s / 60:.0f}."
    )
    click.echo(
        f"With a crowd of {result.crowd}, {result.mean_viewers:.0f} viewers got {result.gbps:.2f} Gb/s on average."
    )
    parts = ", ".join(f"{part} {cores:.2f}" for part, cores in result.cores.items())
    click.echo(f"They kept {sum(result.cores.values()):.2f} cores busy: {parts}.")
    for verdict in result.memory:
        rise = f"{verdict.rise_bytes_h / 1e6:+.1f} MB and {verdict.rise_files_h:+.0f} open files an hour"
        trend = rise if verdict.judged else "it did not run long enough for a trend"
        click.echo(f"{verdict.node} has {verdict.median_bytes / 1e6:.0f} MB of memory; {trend}")


def _row(period: Period) -> list[str | Text]:
    notes = [Text(alert) for alert in sorted(period.alerts)]
    notes += [Text(f"{count} x {note}" if count > 1 else note) for note, count in period.notes.items()]
    notes += [Text(f"{count} x {problem}", "red") for problem, count in period.problems.items()]
    return [
        f"{period.at_s / 60:.1f}",
        period.name,
        *("" if seconds is None else f"{seconds:.0f} s" for seconds in (period.repaired_s, period.normal_s)),
        str(period.failed_requests.total()),
        f"{period.stalled_s:.1f} s",
        *(f"{share:.0%}" if period.busy_share else "" for share in (period.busy_share, period.stolen_share)),
        Text("\n").join(notes),
    ]
