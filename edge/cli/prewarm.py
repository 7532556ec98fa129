"""`edge prewarm` and `edge popular`: announces content to prefetch, and lists what is popular."""

import time
from datetime import datetime, timedelta
from typing import Any

import click
from yarl import URL

from edge.cli.client import majority_option, node_options, request
from edge.cli.events import WAIT_S, applied_by, wait_until_applied
from edge.cli.examples import examples
from edge.cli.numbers import parse_duration
from edge.cli.output import date_and_clock, make_console, plain_table, print_json


def parse_time(ctx: click.Context, param: click.Parameter, value: str | None) -> float | None:
    """A click callback: seconds since 1970 from 19:30, 2026-11-21T19:30 with or without a time zone, or +10m."""
    if value is None:
        return None
    if value.startswith("+"):
        return time.time() + (parse_duration(ctx, param, value[1:]) or 0)
    now = datetime.now().astimezone()
    try:
        if "-" not in value:
            start = datetime.combine(now, datetime.strptime(value, "%H:%M").time()).astimezone()  # noqa: DTZ007
            start += timedelta(days=start < now - timedelta(minutes=1))
        else:
            start = datetime.fromisoformat(value)
    except ValueError:
        hint = "use for example 19:30, 2026-11-21T19:30, 2026-11-21T14:00:00Z or +10m"
        raise click.BadParameter(f"{value!r} is not a time; {hint}", ctx, param) from None
    return start.timestamp()


@click.command(
    epilog=examples(
        "edge prewarm /live/main.m3u8",
        "edge prewarm /live/main.m3u8 --at 19:30 --zone mumbai",
        "edge prewarm /live/main.m3u8 --cancel",
    )
)
@click.argument("urls", nargs=-1, required=True, metavar="URL...")
@click.option(
    "--at", callback=parse_time, metavar="TIME", help="Start: 19:30, 2026-11-21T19:30 or +10m [default: now]."
)
@click.option("--zone", metavar="NAME", help="Only nodes of this zone [default: all].")
@click.option("--cancel", is_flag=True, help="Cancel the announcement.")
@majority_option
@node_options
def prewarm(
    urls: tuple[str, ...],
    at: float | None,
    zone: str | None,
    cancel: bool,
    majority: bool,
    **options: str | None,
) -> None:
    """Make all nodes fetch URLs before viewers request them.

    For a playlist they fetch what a player requests first.
    """
    admin = options["admin"] or ""
    token_file = options["token_file"]
    results = []
    for url in urls:
        body: dict[str, Any] = {"path": _path_of_url(url), "majority": majority}
        body |= {"at": at} if at is not None else {}
        body |= {"zone": zone} if zone else {}
        body |= {"cancel": True} if cancel else {}
        result = request(admin, "/v1/prewarm", token_file, body)
        results.append(result | wait_until_applied(result, WAIT_S, admin, token_file))
    if options["output"] == "json":
        print_json(results)
        return
    for result in results:
        state = "cancelled" if result["at"] is None else f"at {date_and_clock(result['at'])}"
        zones_text = f"zone {result['zone']}" if result["zone"] else "all zones"
        click.echo(f"{result['path']}, {zones_text}: {state}; {applied_by(result)}")


@click.command(epilog=examples("edge popular", "edge popular -o json"))
@node_options
def popular(admin: str, token_file: str | None, output: str) -> None:
    """List popular segments and announced content. Segments are sorted by their score for this node."""
    data = request(admin, "/v1/prewarm", token_file)
    if output == "json":
        print_json(data)
        return
    table = plain_table(("SEGMENT",), ("REQUESTS/S", "SCORE", "NODES"), ("CACHED", "ZONES"))
    for item in data["trending"]:
        zones = sorted(item["zones"].items(), key=lambda pair: (-pair[1], pair[0]))
        table.add_row(
            item["path"],
            f"{item['rate']:.1f}",
            f"{item['score']:.1f}",
            str(item["nodes"]),
            "yes" if item["held"] else "no",
            ", ".join(f"{zone or '-'} {rate:.1f}" for zone, rate in zones),
        )
    out = make_console(markup=False)
    out.print(table)
    for item in data["announced"]:
        zones_text = f"zone {item['zone']}" if item["zone"] else "all zones"
        state = "started" if item["begun"] else "planned"
        out.print(
            f"{item['path']}, {zones_text}: at {date_and_clock(item['at'])}, {state}; by {item['by'] or 'the settings'}"
        )
    counters = data["counters"]
    out.print(
        f"{data['self']} has prefetched {counters['fetched']} objects "
        f"({counters['fetched_bytes'] / 1e6:.1f} MB); viewers requested {counters['used']} of them later"
    )


def _path_of_url(url: str) -> str:
    return URL(url).raw_path_qs if "://" in url else url
