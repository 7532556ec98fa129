"""The options that all commands with simulated viewers have, and a run on this machine as one of several."""

import asyncio
import math
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

import click
from rich.console import Console

from edge.cli.numbers import parse_share
from edge.model import ConfigError
from edge.net.machine import cores_limit
from loadtest.extra import require
from loadtest.load.drive.coordination import Coordinator, Machine, Participant
from loadtest.load.drive.merge import SAME, merge
from loadtest.load.drive.report_line import encode_line
from loadtest.load.drive.run import Setting
from loadtest.load.drive.terminal import drive_with_progress, finish
from loadtest.load.report.files import write_report

VIEWERS_MAX = RATE_MAX = 1_000_000
media3_option = click.option(
    "--media3",
    callback=parse_share,
    default="0%",
    show_default=True,
    metavar="SHARE",
    help="Viewers who behave like Android's player Media3. The others behave like hls.js.",
)
_OPTIONS = (
    media3_option,
    click.option("--workers", type=click.IntRange(1, 256), help="Processes. Default: one for each core."),
    click.option(
        "--of", type=click.IntRange(1, 10_000), default=1, show_default=True, help="Number of machines."
    ),
    click.option(
        "--index",
        type=click.IntRange(0),
        default=0,
        show_default=True,
        envvar="JOB_COMPLETION_INDEX",
        help="Number of this machine, from 0; on Kubernetes that of the pod in an Indexed Job.",
    ),
    click.option(
        "--meet", metavar="HOST:PORT", help="Address of machine 0, to begin together and have one report."
    ),
    click.option("--seed", type=click.IntRange(0), default=1, show_default=True, help="Of the arrivals."),
    click.option(
        "--out", type=click.Path(path_type=Path), help="Folder of the report. Default: build/drive/NAME."
    ),
    click.option("--page/--no-page", default=True, help="Create report.html.", show_default=True),
    click.option("--print-report", is_flag=True, help="Also print the report as a line for `merge`."),
)


def machine_options(command: Callable[..., None]) -> Callable[..., None]:
    """Add the options to a command."""
    for option in reversed(_OPTIONS):
        command = option(command)
    return command


def machine_settings(options: Mapping[str, Any]) -> dict[str, Any]:
    """The fields of `Setting` that these options give; raises ConfigError if they are wrong."""
    if options["index"] >= options["of"]:
        raise ConfigError("--index", f"{options['index']} is not below --of", "number machines from 0 on")
    if options["page"]:
        require("matplotlib")
    workers = options["workers"] or math.ceil(cores_limit())
    return {"workers": workers} | {name: options[name] for name in ("index", "of", "seed", "media3")}


def create_folder(options: Mapping[str, Any], name: str) -> Path:
    """The folder of the report, before the run, whose results would otherwise be lost; raises ConfigError."""
    folder: Path = options["out"] or Path("build") / "drive" / name
    try:
        folder.mkdir(parents=True, exist_ok=True)
    except OSError as error:
        raise ConfigError(
            "--out", f"{folder} cannot be created: {error.strerror}", "name another folder"
        ) from None
    return folder


def run_and_report(setting: Setting, options: Mapping[str, Any], console: Console) -> None:
    """Run this machine's part. Exits with 1 if an expectation is missed."""
    machine, folder = _machine(options["meet"], setting), create_folder(options, setting.scenario.name)
    report = asyncio.run(_run(setting, machine, console))
    if options["print_report"]:
        print(encode_line(report), flush=True)
    if machine and setting.index:
        console.print(
            f"The report of this machine is in {write_report(report, folder)}; machine 0 has that of all."
        )
    else:
        finish(report, folder, console, page=options["page"])


def _machine(address: str | None, setting: Setting) -> Machine | None:
    """This machine among several, from the option --meet."""
    if not address:
        return None
    host, _, port = address.rpartition(":")
    if not host or not port.isdecimal() or not 0 < int(port) < 1 << 16:
        raise ConfigError("--meet", f"{address} is not HOST:PORT", "write e.g. drive-0.drive:7790")
    run = {"scenario": setting.scenario.name} | {name: getattr(setting, name) for name in SAME[2:]}
    return Machine(host, int(port), setting.index, setting.of, run)


async def _run(setting: Setting, machine: Machine | None, console: Console) -> dict[str, Any]:
    """The report of this machine, or on machine 0 that of all."""
    if not machine:
        return await drive_with_progress(console, setting)
    if machine.of > 1:
        console.print(f"machine {machine.index} of {machine.of} waits for the others")
    if machine.index:
        async with Participant(machine) as participant:
            report = await drive_with_progress(console, setting, coordinated=participant)
            await participant.send_report(report)
            return report
    async with Coordinator(machine) as coordinator:
        own = await drive_with_progress(console, setting, coordinated=coordinator)
        reports, missing = await coordinator.collect(own)
    for index in missing:
        console.print(f"the report of machine {index} did not arrive", style="red")
    return merge(reports)
