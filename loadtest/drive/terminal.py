"""What a drive prints: its progress, and its report."""

import asyncio
import signal
import sys
from pathlib import Path
from typing import Any

from rich.box import SIMPLE
from rich.console import Console
from rich.progress import BarColumn, Progress, TaskProgressColumn, TextColumn
from rich.table import Table

from loadtest.drive.coordination import Coordinated
from loadtest.drive.run import OnSecond, Setting, drive
from loadtest.drive.series import Second
from loadtest.report.experience import findings, warnings
from loadtest.report.files import holds, write_report

_LOG_EVERY_S = 10  # if the output is no terminal
_COUNTS = "sessions", "segments", "parts", "rerouted", "gave_up", "steered", "capped", "skipped", "abandoned"
_PERCENTILES = {"p50": "p50", "p90": "p90", "p99": "p99", "p999": "p99.9", "max": "max"}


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
            text = f"{sums['viewers']:,} viewers, {sums['stalled']:,} stalled, {8 * sums['bytes'] / 1e6:,.0f} Mb/s"
            text += f", {failed:,.0f} requests failed"
            progress.update(task, completed=done_s, text=text)
            if not console.is_terminal and not done_s % _LOG_EVERY_S:
                console.print(f"{done_s} s of {setting.seconds:.0f}: {text}")
            return should_end(done_s, last) if should_end else is_interrupted

        return await drive(setting, on_second, coordinated) | {"interrupted": is_interrupted}


def finish(report: dict[str, Any], folder: Path, console: Console, *, page: bool = True) -> None:
    """Write and print a report; exits with 1 if an expectation is missed."""
    written = write_report(report, folder)
    for table in (_findings(report), _latencies(report), _verdicts(report)):
        console.print(table)
    for line in _summary(report):
        console.print(line)
    for line in warnings(report):
        console.print(line, style="yellow")
    if page:
        from loadtest.report.page import write  # noqa: PLC0415  (the image for drives has no plotting libraries)

        written = write(report, folder)
    console.print(f"The report is in {written}.")
    if not holds(report):
        sys.exit(1)


def _findings(report: dict[str, Any]) -> Table:
    title = f"{report['scenario']}: {report['asked']:,} viewers, seed {report['seed']}"
    table = Table(box=SIMPLE, title=title, title_justify="left", show_header=False)
    table.add_column(no_wrap=True)
    table.add_column(justify="right", style="bold", no_wrap=True)
    table.add_column(no_wrap=False)
    for one in findings(report):
        table.add_row(*one)
    return table


def _latencies(report: dict[str, Any]) -> Table:
    table = Table("latency, ms", box=SIMPLE, show_edge=False)
    for name in ("count", *_PERCENTILES.values()):
        table.add_column(name, justify="right")
    for kind, one in {**report["latency_ms"], "first picture": report["startup_ms"]}.items():
        if one["count"]:
            table.add_row(kind, f"{one['count']:,.0f}", *(_format(one[name]) for name in _PERCENTILES))
    return table


def _verdicts(report: dict[str, Any]) -> Table:
    table = Table("expectation", box=SIMPLE)
    for name in ("found", "expected"):
        table.add_column(name, justify="right")
    table.add_column()
    for one in report["verdicts"]:
        verdict, style = (
            ("holds", "") if one["holds"] else ("reported only", "dim") if one["told"] else ("MISSED", "red")
        )
        found = "not measured" if one["found"] is None else _format(one["found"])
        table.add_row(one["figure"], found, f"{one['op']} {_format(one['value'])}", verdict, style=style)
    return table


def _format(value: float) -> str:
    return f"{value:,.0f}" if value >= 100 else f"{value:.3g}"


def _summary(report: dict[str, Any]) -> list[str]:
    counts, busiest = report["counts"], max(report["series"]["requests"], default=0)
    lines = [
        f"{counts['requests']:,.0f} requests in {report['seconds']:.0f} s, {busiest:,.0f} in the busiest second; "
        f"{counts['bytes'] / 1e6:,.0f} MB",
        ", ".join(
            f"{counts.get(name, 0):,.0f} {name.replace('_', ' ')}" for name in _COUNTS if counts.get(name)
        ),
    ]
    if report["faults"]:
        during, grace_s = report["failed_in_faults"], report["grace_s"]
        lines.append(f"{during} requests failed during faults, or up to {grace_s:g} s after")
    lines += [f"failed: {reason}, {count} times" for reason, count in report["errors_outside"].items()]
    return lines + [
        f"skipped: {one['kind']} at {one['at_s']:g} s: {one['why']}" for one in report["left_out"]
    ]
