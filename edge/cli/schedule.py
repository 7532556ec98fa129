"""`edge schedule`: planned events, and whether the cluster has the capacity for them."""

from typing import Any
from urllib.parse import quote

import click

from edge.cli.client import node_options, order_options, request
from edge.cli.events import applied_by, send_order
from edge.cli.examples import examples
from edge.cli.numbers import duration_option, format_count, parse_viewers, parse_zone_shares
from edge.cli.output import date_and_clock, make_console, plain_table, print_json
from edge.cli.prewarm import parse_time, path_of_url

_PATH = "/v1/schedule"


@click.group(
    epilog=examples(
        "edge schedule add final --at 2026-11-21T19:30 --expected-peak 25M --path /live/main.m3u8",
        "edge schedule status",
        "edge schedule remove final",
    )
)
def schedule() -> None:
    """Plan events such as a match, and check the capacity."""


@schedule.command()
@click.argument("name")
@click.option(
    "--at",
    callback=parse_time,
    required=True,
    metavar="TIME",
    help="Start: 19:30, 2026-11-21T19:30 or +2h.",
)
@click.option(
    "--expected-peak",
    callback=parse_viewers,
    required=True,
    metavar="N",
    help="Expected concurrent viewers at the peak, e.g. 25M.",
)
@click.option(
    "--growth-per-minute",
    callback=parse_viewers,
    metavar="N",
    help="New viewers in the busiest minute, e.g. 1.1M [default: 4.4% of the peak].",
)
@duration_option("--duration", "duration_s", default="4h", show_default=True, help="Duration of the event.")
@click.option(
    "--path",
    "paths",
    multiple=True,
    metavar="URL",
    help="Path to prefetch, e.g. /live/main.m3u8; repeatable.",
)
@click.option(
    "--zone",
    "zones",
    multiple=True,
    callback=parse_zone_shares,
    metavar="NAME=SHARE",
    help="Share of the viewers in a zone, e.g. mumbai=0.28; repeatable. Other zones share the rest.",
)
@order_options
def add(name: str, paths: tuple[str, ...], output: str, admin: str, **options: Any) -> None:
    """Add or change the event NAME. Before it starts, all nodes prefetch its paths and gossip faster."""
    url_paths = [path_of_url(path) for path in paths]
    body = {key: value for key, value in options.items() if value is not None}
    result = send_order(admin, _PATH, body | {"name": name, "paths": url_paths})
    if output == "json":
        print_json(result)
        return
    starts = f"starts at {date_and_clock(result['at'])}, in {_format_duration(result['in_s'])}"
    click.echo(f"{result['name']}: {starts}; {applied_by(result)}")
    _print_capacity(result)


@schedule.command()
@click.argument("name")
@order_options
def remove(name: str, majority: bool, admin: str, output: str) -> None:
    """Remove the event NAME."""
    path = f"{_PATH}/{quote(name, safe='')}{'?majority=1' if majority else ''}"
    result = send_order(admin, path, method="DELETE")
    if output == "json":
        print_json(result)
        return
    click.echo(f"{result['name']}: removed; {applied_by(result)}")


@schedule.command("list")
@node_options
def list_(admin: str, output: str) -> None:
    """List planned events, earliest first."""
    data = request(admin, _PATH)
    if output == "json":
        print_json(data["events"])
        return
    table = plain_table(("EVENT", "STARTS", "IN", "PHASE", "PEAK", "PATHS", "BY"))
    for event in data["events"]:
        table.add_row(
            event["name"],
            date_and_clock(event["at"]),
            _format_duration(event["in_s"]),
            event["phase"],
            format_count(event["expected_peak"]),
            " ".join(event["paths"]) or "-",
            event["by"],
        )
    make_console().print(table)


@schedule.command()
@node_options
def status(admin: str, output: str) -> None:
    """Show for each event whether the live nodes have enough capacity, and how many nodes to add."""
    data = request(admin, _PATH)
    if output == "json":
        print_json(data)
        return
    click.echo(
        f"{data['nodes']} nodes can safely serve {format_count(data['safe_capacity'])} viewers, "
        f"{data['safe_load']:.0%} of {format_count(data['capacity'])}; "
        f"this node's clock differs by {round(-1000 * data['clock_ahead_s']):+d} ms from the cluster's"
    )
    if bandwidth := data.get("bandwidth"):  # a node that is not yet updated has none
        click.echo(f"bandwidth: {bandwidth['text']}\n{bandwidth['advice']}".rstrip())
    if not data["events"]:
        click.echo("no planned events")
    for event in data["events"]:
        when = (
            f"begins in {_format_duration(event['in_s'])}"
            if event["in_s"] > 0
            else f"began {_format_duration(-event['in_s'])} ago"
        )
        click.echo(f"\n{event['name']}: {when}, {date_and_clock(event['at'])} ({event['phase']})")
        buffer = event["needed"] - event["expected_peak"]
        click.echo(
            f"  needs {format_count(event['needed'])} streams: peak {format_count(event['expected_peak'])} + "
            f"buffer {format_count(buffer)} ({format_count(event['growth_per_minute'])} a minute for "
            f"{data['scale_up_minutes']:g} minutes)"
        )
        _print_capacity(event)


def _print_capacity(event: dict[str, Any]) -> None:
    beside = f" (together with {', '.join(event['beside'])})" if event["beside"] else ""
    click.echo(f"  {event['verdict']['text']}{beside}")
    for zone, check in event["zones"].items():
        numbers = (
            f"{check['share']:.0%}, {format_count(check['needed'])} of {format_count(check['safe'])} safe"
        )
        click.echo(f"  {zone or '-'}: {numbers}: {check['text']}")
    if bitrate := event["bitrate"]:
        click.echo(f"  {bitrate['text']}")
    for line in event.get("balancers", ()):
        click.echo(f"  {line}")


def _format_duration(seconds: float) -> str:
    """1h30m, 4m10s, 12s; a minus before what is past."""
    sign = "-" if seconds < 0 else ""
    minutes, rest = divmod(round(abs(seconds)), 60)
    hours, minutes = divmod(minutes, 60)
    if hours:
        return f"{sign}{hours}h{minutes:02}m"
    return f"{sign}{minutes}m{rest:02}s" if minutes else f"{sign}{rest}s"
