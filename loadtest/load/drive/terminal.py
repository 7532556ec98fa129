"""What a drive prints: its progress, and its report."""

import asyncio
import signal
import sys
from collections import deque
from pathlib import Path
from statistics import fmean
from typing import Any

from rich.box import SIMPLE
from rich.console import Console
from rich.progress import BarColumn, Progress, TaskProgressColumn, TextColumn
from rich.table import Column, Table

from loadtest.load.drive.coordination import Coordinated
from loadtest.load.drive.run import OnSecond, Setting, drive
from loadtest.load.drive.series import Second
from loadtest.load.report import outcome
from loadtest.load.report.experience import LATENCY_COLUMNS, findings, latencies, totals, warnings
from loadtest.load.report.files import holds, write_report

_LOG_EVERY_S = 10  # if the output is no terminal
_RATE_OF_S = 12  # whole segments of 2, 3, 4 or 6 s; between two of them, a single second may have no traffic
_STYLES = {"met": "", "missed": "red", "reported only": "dim"}


def create_console() -> Console:
    """A console at which users' text stays text."""
    return Console(markup=False, highlight=False, emoji=False, soft_wrap=True)


async def drive_with_progress(
    console: Console,
    setting: Setting,
    should_end: OnSecond | None = None,
    coordinated: Coordinated | None = None,
) -> dict[str, Any]:
    """Run a drive. Without `should_end`, Ctrl-C ends it early with a report, and another Ctrl-C without one."""
    text_column = TextColumn("{task.fields[text]}")
    loop, failed, is_interrupted = asyncio.get_running_loop(), 0.0, False

    recent_mbps = deque[float](maxlen=_RATE_OF_S)

    def interrupt() -> None:
        nonlocal is_interrupted
        is_interrupted = True
        loop.remove_signal_handler(signal.SIGINT)

    with Progress(
        BarColumn(20), TaskProgressColumn(), text_column, console=console, transient=True
    ) as progress:
        task = progress.add_task("", total=setting.seconds, text="starting")

        def on_second(done_s: int, last: Second) -> bool | None:
            nonlocal failed
            if done_s == 1 and should_end is None:
                loop.add_signal_handler(signal.SIGINT, interrupt)
            sums = last.sums
            failed += sums["failed"]
            recent_mbps.append(8 * sums["bytes"] / 1e6)
            text = f"{sums['viewers']:,} viewers, {sums['stalled']:,} stalled, {fmean(recent_mbps):,.1f} Mb/s"
            text += f", {failed:,.0f} requests failed"
            if setting.of > 1:
                text = f"on this machine of {setting.of}: {text}"
            progress.update(task, completed=done_s, text=text)
            if not console.is_terminal and not done_s % _LOG_EVERY_S:
                console.print(f"{done_s} s of {setting.seconds:.0f}: {text}")
            return should_end(done_s, last) if should_end else is_interrupted

        return await drive(setting, on_second, coordinated) | {"interrupted": is_interrupted}


def finish(report: dict[str, Any], folder: Path, console: Console, *, page: bool = True) -> None:
    """Write and print a report; exits with 1 if an expectation is missed."""
    written = write_report(report, folder)
    console.print()
    console.print(outcome.verdict(report), style="bold green" if holds(report) else "bold red")
    console.print(outcome.target(report))
    console.print(outcome.extent(report))
    for line in warnings(report):
        console.print(line, style="yellow")
    for table in (_findings(report), _checks(report), _latencies(report), _totals(report)):
        console.print()
        console.print(table)
    console.print()
    for one in report["left_out"]:
        console.print(f"Skipped: {one['kind']} at {one['at_s']:.0f} s: {one['why']}")
    if page:
        # The image for drives has no plotting libraries.
        from loadtest.load.report.page import create_page, write_page  # noqa: PLC0415

        written = write_page(create_page(report), folder)
    console.print(f"The report is in {written}.")
    if not holds(report):
        sys.exit(1)


def _findings(report: dict[str, Any]) -> Table:
    table = Table(box=SIMPLE, show_header=False, show_edge=False)
    table.add_column(no_wrap=True)
    table.add_column(justify="right", style="bold", no_wrap=True)
    table.add_column(no_wrap=False)
    for one in findings(report):
        table.add_row(*one)
    return table


def _checks(report: dict[str, Any]) -> Table:
    numbers = (Column(name, justify="right") for name in ("found", "expected"))
    table = Table("expectation", *numbers, "", box=SIMPLE, show_edge=False)
    for one in outcome.checks(report):
        table.add_row(*one, style=_STYLES[one.result])
    return table


def _latencies(report: dict[str, Any]) -> Table:
    numbers = (Column(name, justify="right") for name in LATENCY_COLUMNS[1:])
    table = Table(LATENCY_COLUMNS[0], *numbers, box=SIMPLE, show_edge=False)
    for row in latencies(report):
        table.add_row(*row)
    return table


def _totals(report: dict[str, Any]) -> Table:
    table = Table("totals", Column(justify="right"), box=SIMPLE, show_edge=False)
    for row in totals(report):
        table.add_row(*row)
    return table
