"""`edge prewarm` and `edge popular`: announces content to prefetch, and lists what is popular."""

import time
from datetime import datetime, timedelta
from typing import Any

import click
from rich.table import Table
from yarl import URL

from edge.cli.client import majority_option, node_options, request
from edge.cli.events import WAIT_S, applied_by, wait_until_applied
from edge.cli.examples import examples
from edge.cli.numbers import parse_duration
from edge.cli.output import date_and_clock, make_console, plain_table, print_json

_POLL_S = 0.1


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

    For a playlist or an MPD they fetch what a player requests first.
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
    if at is None and not cancel:
        _add_progress(results, admin, token_file)
    if options["output"] == "json":
        print_json(results)
        return
    for result in results:
        state = "cancelled" if result["at"] is None else f"at {date_and_clock(result['at'])}"
        zones_text = f"zone {result['zone']}" if result["zone"] else "all zones"
        click.echo(f"{result['path']}, {zones_text}: {state}; {applied_by(result)}")
        if text := _progress_text(result.get("progress", {})):
            click.echo(f"  {result['progress']['node']}: {text}")


@click.command(epilog=examples("edge popular", "edge popular -o json"))
@node_options
def popular(admin: str, token_file: str | None, output: str) -> None:
    """List popular and announced content. Streams and segments are sorted by their score for this node."""
    data = request(admin, "/v1/prewarm", token_file)
    if output == "json":
        print_json(data)
        return
    out = make_console()
    if data.get("streams"):
        out.print(_table(data["streams"], ("STREAM", "STARTS/S", "READY"), "ready", digits=2))
    out.print(_table(data["trending"], ("SEGMENT", "REQUESTS/S", "CACHED"), "held", digits=1))
    for item in data["announced"]:
        zones_text = f"zone {item['zone']}" if item["zone"] else "all zones"
        state = "started" if item["begun"] else "planned"
        out.print(
            f"{item['path']}, {zones_text}: at {date_and_clock(item['at'])}, {state}; by {item['by'] or 'the settings'}"
        )
        if text := _progress_text(item):
            out.print(f"  {text}")
    counters = data["counters"]
    out.print(
        f"{data['self']} has prefetched {counters['fetched']} objects "
        f"({counters['fetched_bytes'] / 1e6:.1f} MB); viewers requested {counters['used']} of them later"
    )


def _table(trends: list[dict[str, Any]], titles: tuple[str, str, str], state: str, *, digits: int) -> Table:
    table = plain_table(titles[:1], (titles[1], "SCORE", "NODES"), (titles[2], "ZONES"))
    for trend in trends:
        zones = sorted(trend["zones"].items(), key=lambda pair: (-pair[1], pair[0]))
        table.add_row(
            trend["path"],
            f"{trend['rate']:.{digits}f}",
            f"{trend['score']:.{digits}f}",
            str(trend["nodes"]),
            "yes" if trend[state] else "no",
            ", ".join(f"{zone or '-'} {rate:.{digits}f}" for zone, rate in zones),
        )
    return table


def _add_progress(results: list[dict[str, Any]], admin: str, token_file: str | None) -> None:
    """Wait up to `WAIT_S` until the node has fetched what was announced, and add how far it has come."""
    deadline = time.monotonic() + WAIT_S
    while True:
        status = request(admin, "/v1/prewarm", token_file)
        known = {(entry["path"], entry["zone"]): entry for entry in status["announced"]}
        entries = [known.get((result["path"], result["zone"]), {}) for result in results]
        is_busy = any(entry.get("waiting") or entry.get("begun") is False for entry in entries)
        if not is_busy or time.monotonic() >= deadline:
            break
        time.sleep(_POLL_S)
    for result, entry in zip(results, entries, strict=True):
        counts = {name: entry[name] for name in ("stored", "waiting", "failed") if name in entry}
        result["progress"] = {"node": status["self"], **counts}


def _progress_text(progress: dict[str, Any]) -> str:
    """Empty if the node has nothing to fetch, or is too old to say."""
    others = {"waiting": progress.get("waiting", 0)}
    others |= {f"failed ({reason})": count for reason, count in progress.get("failed", {}).items()}
    if not (total := progress.get("stored", 0) + sum(others.values())):
        return ""
    problems = "".join(f", {count} {state}" for state, count in others.items() if count)
    return f"{progress['stored']} of {total} objects stored{problems}"


def _path_of_url(url: str) -> str:
    return URL(url).raw_path_qs if "://" in url else url
