"""`edge prewarm` and `edge popular`: announces content to prefetch, and lists what is popular."""

import time
from datetime import datetime, timedelta
from typing import Any

import click
from rich.table import Table
from yarl import URL

from edge.cli.client import node_options, order_options, poll, request
from edge.cli.ending import fail
from edge.cli.events import applied_by, confirm, wait_option
from edge.cli.examples import examples
from edge.cli.numbers import parse_duration
from edge.cli.output import date_and_clock, make_console, plain_table, print_json
from edge.net.text import printable

_PATH = "/v1/prewarm"
_FETCH_S = 30.0
_LOOK_S = 0.01  # enough to ask for the state of an order once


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
@wait_option(_FETCH_S)
@order_options
def prewarm(urls: tuple[str, ...], wait_s: float, admin: str, output: str, **options: Any) -> None:
    """Make all nodes fetch URLs before viewers request them.

    For a playlist or an MPD they fetch what a player requests first. The exit status is 1 if a node has not stored
    all of it in time; with --at or --cancel, if it has not confirmed the order. --wait 0 returns at once.
    """
    body = {name: value for name, value in options.items() if value is not None}
    results = [request(admin, _PATH, body | {"path": path_of_url(url)}) for url in urls]
    if wait_s:
        deadline = time.monotonic() + wait_s
        results = [confirm(result, max(deadline - time.monotonic(), _LOOK_S), admin) for result in results]
        if options["at"] is None and not options["cancel"]:
            _add_progress(results, deadline - time.monotonic(), admin)
    if output == "json":
        print_json(results)
        return
    for result in results:
        state = "cancelled" if result["at"] is None else f"at {date_and_clock(result['at'])}"
        zones_text = f"zone {result['zone']}" if result["zone"] else "all zones"
        click.echo(f"{result['path']}, {zones_text}: {state}; {applied_by(result)}")
        for name, progress in result.get("nodes", {}).items():
            text = _progress_text(progress) or "not begun" if progress else "no answer"
            click.echo(printable(f"  {name}: {text}"))


@click.command(epilog=examples("edge popular", "edge popular -o json"))
@node_options
def popular(admin: str, output: str) -> None:
    """List popular and announced content. Streams and segments are sorted by their score for this node."""
    data = request(admin, _PATH)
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


def _add_progress(results: list[dict[str, Any]], wait_s: float, admin: str) -> None:
    """Wait until the nodes have tried all objects, and add what each has stored. The command fails if one lacks any."""

    def entries(status: dict[str, Any]) -> list[dict[str, Any]]:
        known = {(entry["path"], entry["zone"]): entry for entry in status["announced"]}
        return [known.get((result["path"], result["zone"]), {}) for result in results]

    def is_done(status: dict[str, Any]) -> bool:
        answers = (node for entry in entries(status) for node in entry.get("nodes", {}).values() if node)
        return all(node["begun"] and not node["waiting"] for node in answers)

    status = poll(admin, f"{_PATH}?nodes", is_done, wait_s)
    for result, entry in zip(results, entries(status), strict=True):
        counts = {name: entry[name] for name in ("stored", "waiting", "failed") if name in entry}
        result["progress"] = {"node": status["self"], **counts}
        nodes = result["nodes"] = entry.get("nodes", {})
        if not (nodes and all(map(_is_stored, nodes.values()))):
            fail(f"not all nodes are known to have {result['path']}")


def _is_stored(progress: dict[str, Any] | None) -> bool:
    return bool(progress and progress["stored"] and not progress["waiting"] and not progress["failed"])


def _progress_text(progress: dict[str, Any]) -> str:
    """Empty if the node has nothing to fetch."""
    others = {"waiting": progress.get("waiting", 0)}
    others |= {f"failed ({reason})": count for reason, count in progress.get("failed", {}).items()}
    if not (total := progress.get("stored", 0) + sum(others.values())):
        return ""
    problems = "".join(f", {count} {state}" for state, count in others.items() if count)
    return f"{progress['stored']} of {total} objects stored{problems}"


def path_of_url(url: str) -> str:
    """Path and query of a URL; a path stays as it is."""
    return URL(url).raw_path_qs if "://" in url else url
