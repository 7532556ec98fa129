"""`python -m loadtest drive` and `merge`: simulated viewers, and one report of several machines."""

import asyncio
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import click

from edge.model import ConfigError
from loadtest.extra import require
from loadtest.load.drive.machines import (
    RATE_MAX,
    VIEWERS_MAX,
    machine_options,
    machine_settings,
    run_and_report,
)
from loadtest.load.drive.merge import merge, read
from loadtest.load.drive.run import DEFAULT_PATH, Setting
from loadtest.load.drive.terminal import create_console, finish
from loadtest.load.drive.trial import try_streams
from loadtest.load.drive.verdicts import scenario_expectations
from loadtest.load.nodes.cluster import BACKENDS, NODES_MAX, SPARE_CAPACITY
from loadtest.load.scenario.load import load, names


@click.command("drive")
@click.argument("name", metavar="SCENARIO")
@click.option(
    "--local", "nodes", type=click.IntRange(1, NODES_MAX), help="Start an origin and so many nodes."
)
@click.option("--backend", type=click.Choice(BACKENDS), default="embedded", show_default=True)
@click.option("--url", "urls", multiple=True, help="Entry point of a running cluster; can be repeated.")
@click.option("--path", default=DEFAULT_PATH, show_default=True, help="The stream.")
@click.option(
    "--viewers", type=click.IntRange(1, VIEWERS_MAX), default=500, show_default=True, help="At the peak."
)
@click.option(
    "--speed", type=click.FloatRange(0.01, 1000), default=1.0, show_default=True, help="Shortens the match."
)
@click.option(
    "--max-rate",
    type=click.IntRange(1, RATE_MAX),
    default=5000,
    show_default=True,
    help="Maximum of requests a second from this machine; further ones wait.",
)
@click.option("--route/--no-route", default=True, help="Request /v1/route first.", show_default=True)
@click.option(
    "--capacity",
    type=click.FloatRange(0.1, 100),
    default=SPARE_CAPACITY,
    show_default=True,
    help="Viewers for whom the nodes of --local have room, as a multiple of --viewers.",
)
@click.option(
    "--cdn-mbps",
    type=click.IntRange(0, 1_000_000),
    default=0,
    help="With --local: start another node as an overflow CDN with this bound, Mbit/s.",
)
@machine_options
def drive_command(**options: Any) -> None:
    """Let simulated viewers watch as in SCENARIO. The exit code is 1 if requests fail outside its faults."""
    scenario, console = load(options["name"]), create_console()
    _check(options)
    same = "backend", "path", "viewers", "speed", "max_rate", "route", "capacity", "cdn_mbps"
    setting = Setting(
        scenario=scenario,
        nodes=options["nodes"] or 0,
        urls=tuple(url.rstrip("/") for url in options["urls"]),
        expect=scenario_expectations(scenario, is_built_in=options["name"] in names()),
        **{name: options[name] for name in same},
        **machine_settings(options),
    )
    if setting.urls:
        asyncio.run(try_streams(setting, console.print))
    run_and_report(setting, options, console)


@click.command("merge")
@click.argument("reports", nargs=-1, required=True, type=click.Path(path_type=Path, allow_dash=True))
@click.option("--out", type=click.Path(path_type=Path), required=True, help="Folder of the merged report.")
def merge_command(reports: tuple[Path, ...], out: Path) -> None:
    """Merge the REPORTS of machines that drove a scenario together. The exit code is 1 if an expectation is missed."""
    require("matplotlib")
    finish(merge([read(one) for one in reports]), out, create_console())


def _check(options: dict[str, Any]) -> None:
    if options["nodes"] and options["urls"]:
        raise ConfigError("--local", "cannot be combined with --url", "use local nodes, or a running cluster")
    if not options["nodes"] and not options["urls"]:
        raise ConfigError("drive", "has no nodes", "give --local 8, or --url http://… of a cluster")
    if options["cdn_mbps"] and not options["nodes"]:
        raise ConfigError("--cdn-mbps", "needs --local", "configure the CDN in the running cluster")
    if not options["path"].startswith("/"):
        raise ConfigError("--path", f"{options['path']} does not begin with /", "write e.g. /live/main.m3u8")
    for url in options["urls"]:
        parts = urlsplit(url)
        if parts.scheme not in ("http", "https") or not parts.netloc or parts.query:
            raise ConfigError("--url", f"{url} is not a base URL", "write e.g. http://edge.example:8080")
