"""`edge loadtest URL`, which is also `python -m loadtest play URL`: simulated viewers of any stream at any CDN."""

import asyncio
from functools import partial
from typing import Any

import click
from rich.console import Console

from edge.cli.examples import examples
from edge.cli.numbers import parse_duration, parse_viewers, parse_zone_shares
from edge.model import ConfigError
from loadtest.load.drive.access_options import access_options, read_access
from loadtest.load.drive.capacity import CapacitySearch
from loadtest.load.drive.machines import (
    RATE_MAX,
    VIEWERS_MAX,
    create_folder,
    machine_options,
    machine_settings,
    run_and_report,
)
from loadtest.load.drive.node_metrics import check_nodes
from loadtest.load.drive.run import Setting
from loadtest.load.drive.terminal import create_console, drive_with_progress, finish
from loadtest.load.drive.trial import Trial, try_streams, wait_for_recovery
from loadtest.load.drive.verdicts import scenario_expectations
from loadtest.load.scenario.audience import city_shares
from loadtest.load.scenario.load import load, names, steady
from loadtest.load.scenario.schema import Expect, Scenario

_VIEWERS, _DURATION_S, _RAMP_S = 100, 60, 10.0  # without a curve
_CURVE_VIEWERS_MAX = 20_000  # of a machine; a curve with more needs --viewers
_SEARCH_VIEWERS = 100_000
_DEFAULTS = Expect("stall-share", "<=", 0.005), Expect("failed-starts", "==", 0)


@click.command(
    "loadtest",
    short_help="Let many viewers watch a stream, and report what they saw.",
    epilog=examples(
        "edge loadtest https://video.example.com/live/main.m3u8 --viewers 500 --duration 5m",
        "edge loadtest https://video.example.com/live/main.mpd --curve last-final.csv --duration 20m",
        "edge loadtest 'https://video.example.com/live/main.m3u8?token={token}' --tokens tokens.txt",
        "edge loadtest http://10.0.0.1:7780/live/main.m3u8 --find-capacity --admin http://10.0.0.1:7701",
    ),
)
@click.argument("urls", metavar="URL...", nargs=-1, required=True)
@click.option(
    "--curve",
    metavar="NAME|FILE",
    help=f"Viewers over time: a CSV file, a scenario file, or one of {', '.join(names())}.",
)
@click.option(
    "--viewers",
    callback=parse_viewers,
    metavar="NUMBER",
    help=f"At the peak, of all machines. Default: as in the curve, else {_VIEWERS}.",
)
@click.option(
    "--duration",
    "duration_s",
    callback=parse_duration,
    metavar="TIME",
    help=f"Length of the run, into which a curve is fitted. Default: that of the curve, else {_DURATION_S}s.",
)
@click.option(
    "--speed", type=click.FloatRange(0.01, 1000), help="Shortens a curve or a search by this factor."
)
@click.option(
    "--find-capacity",
    is_flag=True,
    help="Add viewers until a limit is met, up to --viewers, and name it. The result must hold for --duration.",
)
@click.option(
    "--city",
    "cities",
    multiple=True,
    callback=parse_zone_shares,
    metavar="NAME=SHARE",
    help="Viewers for whom {city} in URLs, headers and cookies is NAME; can be repeated. Default: the scenario's.",
)
@click.option(
    "--backup", "backups", multiple=True, metavar="URL", help="For viewers at whom all URLs have failed."
)
@access_options
@click.option(
    "--admin",
    "admin_urls",
    multiple=True,
    metavar="URL",
    help="Admin port of an edge node, which counts requests to the origin; repeat it for all nodes.",
)
@click.option(
    "--max-rate",
    type=click.IntRange(1, RATE_MAX),
    default=RATE_MAX,
    help="Maximum of requests a second from this machine; further ones wait.",
)
@machine_options
def play_command(**options: Any) -> None:
    """Let many viewers watch the HLS or DASH stream at URL, and report what they saw.

    It works with any CDN; test only what is yours. With several URLs, viewers spread over them. The exit code is 1 if
    requests or starts fail, viewers stall for more than 0.5% of their time, or the scenario expects better.
    """
    console, setting = create_console(), _setting(options)
    asyncio.run(check_nodes(setting.admin_urls))
    trial = asyncio.run(try_streams(setting, console.print))
    if options["find_capacity"]:
        _find_capacity(setting, trial, options, console)
    else:
        run_and_report(setting, options, console)


def _setting(options: dict[str, Any]) -> Setting:
    scenario, viewers, speed = _curve(options)
    access = read_access(options, (*options["urls"], *options["backups"]))
    cities = options["cities"] or (city_shares(scenario.audience) if options["curve"] else {})
    texts = (*options["urls"], *(value for _, value in (*access.headers, *access.cookies)))
    has_placeholder = any("{city}" in one for one in texts)
    if has_placeholder and not cities:
        raise ConfigError("{city}", "has no values", "add e.g. --city london=60% --city paris=40%")
    if options["cities"] and not has_placeholder:
        hint = "put {city} into the URL or a header, as in /v1/route/live/main.m3u8?zone={city}"
        raise ConfigError("--city", "would have no effect", hint)
    expect = scenario_expectations(scenario, is_built_in=options["curve"] in names(), defaults=_DEFAULTS)
    return Setting(
        scenario=scenario,
        urls=options["urls"],
        backups=options["backups"],
        path="",
        route=False,
        access=access,
        cities=tuple(cities.items()),
        admin_urls=tuple(url.rstrip("/") for url in options["admin_urls"]),
        expect=expect,
        viewers=viewers,
        speed=speed,
        max_rate=options["max_rate"],
        **machine_settings(options),
    )


def _curve(options: dict[str, Any]) -> tuple[Scenario, int, float]:
    """The scenario, the viewers at its peak, and the speed."""
    viewers, duration_s, speed = options["viewers"], options["duration_s"], options["speed"]
    if viewers is not None and not 1 <= viewers <= VIEWERS_MAX:
        raise ConfigError("--viewers", f"is {viewers:,}", f"give 1 to {VIEWERS_MAX:,}")
    if duration_s == 0:
        raise ConfigError("--duration", "is 0", "give e.g. 90s or 10m")
    if options["find_capacity"] and (options["curve"] or options["of"] > 1):
        raise ConfigError(
            "--find-capacity", "has its own curve, on one machine", "leave out --curve and --of"
        )
    if not options["curve"]:
        if speed and not options["find_capacity"]:
            raise ConfigError("--speed", "needs --curve or --find-capacity", "use --duration")
        viewers = viewers or (_SEARCH_VIEWERS if options["find_capacity"] else _VIEWERS)
        duration_s = duration_s or _DURATION_S
        return steady(viewers, duration_s, min(_RAMP_S, duration_s / 3)), viewers, speed or 1.0
    if duration_s and speed:
        raise ConfigError("--speed", "cannot be combined with --duration", "give one of them")
    scenario = load(options["curve"])
    peak = max(1, round(scenario.audience.peak))
    if not viewers and peak > min(VIEWERS_MAX, _CURVE_VIEWERS_MAX * options["of"]):
        problem = f"{scenario.name} has {peak:,} viewers at its peak"
        raise ConfigError("--curve", problem, "scale it with --viewers, or use more machines")
    return scenario, viewers or peak, scenario.for_s / duration_s if duration_s else speed or 1.0


def _find_capacity(setting: Setting, trial: Trial, options: dict[str, Any], console: Console) -> None:
    folder, run = create_folder(options, "capacity"), partial(drive_with_progress, console)
    recover = partial(wait_for_recovery, setting, trial)
    search = CapacitySearch(setting, setting.scenario.for_s, run, recover, console.print)
    finish(asyncio.run(search.search()), folder, console, page=options["page"])
