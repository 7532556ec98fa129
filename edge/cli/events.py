"""`edge event` and `edge events`: durable events, and what happened in the cluster."""

import asyncio
import sys
import time
from collections.abc import Callable, Iterator
from typing import Any

import click
import orjson
from rich.table import Table
from rich.text import Text

from edge.cli.client import node_options, open_session, order_options, request
from edge.cli.ending import fail
from edge.cli.examples import examples
from edge.cli.follow import STREAM_TIMEOUT, EventFollower
from edge.cli.output import clock, make_console, plain_table, print_json
from edge.cli.service import run_service, until_stopped
from edge.model import ConfigError, shorten_names
from edge.net.text import printable
from edge.report.orders import describe_order

WAIT_S = 2.0  # for all members to apply an event
ORDER_WAIT_S = 5.0  # the same, in commands without --wait
_POLL_S = 0.1
_AT_CDN = {
    "done": "purged",
    "partial": "perhaps purged only in part",
    "pending": "not purged yet; the cluster keeps trying",
}
_NAMES_MAX = 10
_STREAM = "/v1/events/stream"
_WAIT_TYPE = click.FloatRange(0, 300)
_WAIT_TYPE.name = "number of seconds"  # for click's message


def wait_option(default: float | None) -> Callable[[Any], Any]:
    """The option of commands that wait until all nodes have confirmed an event."""
    default_s = default or WAIT_S
    return click.option(
        "--wait",
        "wait_s",
        type=_WAIT_TYPE,
        is_flag=False,
        flag_value=30.0,
        default=default,
        metavar="[SECONDS]",
        help=f"How long to wait for all nodes to confirm; 30 s if no number follows [default: {default_s:g} s].",
    )


@click.command(epilog=examples('edge event cue "ad break, 30 s"', "edge event deploy v3 --wait 10"))
@click.argument("key")
@click.argument("body", default="")
@click.option("--ttl-s", type=click.IntRange(1, 7 * 86_400), default=3600, show_default=True)
@wait_option(None)
@order_options
def event(key: str, body: str, wait_s: float | None, admin: str, output: str, **options: Any) -> None:
    """Send a message of your own to the handlers of all nodes.

    Each node passes KEY and BODY to the commands and webhooks that its setting node.event_handlers names for KEY.

    With --wait, the exit status is 1 if a node has not confirmed the event in time. Without it, the status is 0 as soon
    as the event has been accepted and stored. --wait 0 returns at once.
    """
    result = request(admin, "/v1/events", {"key": key, "body": body} | options)
    try:
        result |= wait_until_applied(result, WAIT_S if wait_s is None else wait_s, admin)
    except ConfigError:
        if wait_s:
            raise
    print_event(result, output)
    if wait_s and not is_confirmed(result):
        sys.exit(1)


@click.command(
    epilog=examples("edge events --last 100", "edge events --follow", "edge events --durable -o json")
)
@click.option(
    "--last", type=click.IntRange(1, 2000), default=40, show_default=True, help="Number of events to show."
)
@click.option(
    "--durable",
    is_flag=True,
    help="Only durable events (purges and the like), and how many nodes applied them.",
)
@click.option(
    "--follow", is_flag=True, help="Keep printing new events until Ctrl-C; with JSON, one object per line."
)
@node_options
def events(last: int, durable: bool, follow: bool, admin: str, output: str) -> None:
    """Show what happened in the cluster, oldest first. This includes durable events of all nodes."""
    if follow:
        names = ("durable",) if durable else ("seen", "durable")
        url = admin.rstrip("/") + _STREAM
        _follow(EventFollower(url, last, _event_printer(output), _print_notice, names))
        return
    data = request(admin, "/v1/events")
    if output == "json":
        print_json(data)
        return
    make_console().print(_durable_table(data["events"]) if durable else _timeline_table(data, last))


def _timeline_table(data: dict[str, Any], last: int) -> Table:
    rows = [(item["time"], item["kind"], item["node"], item["text"]) for item in data["seen"]]
    rows += [
        (item["time"], item["kind"], item["origin"], _event_with_progress(item)) for item in data["events"]
    ]
    table = plain_table(("TIME", "KIND", "NODE"), texts=("WHAT",))
    for at, kind, node, text in sorted(rows)[-last:]:
        table.add_row(clock(at), kind, node, text)
    return table


def _follow(follower: EventFollower) -> None:
    async def work(stop: asyncio.Event) -> None:
        async with open_session(STREAM_TIMEOUT) as http:
            await until_stopped(stop, follower.run(http))

    run_service(work)


def _event_printer(output: str) -> Callable[[str, dict[str, Any]], None]:
    """A function that prints one event of the stream."""
    out = make_console()

    def print_line(name: str, data: dict[str, Any]) -> None:
        if output == "json":
            click.echo(orjson.dumps({"stream": name} | data))
            return
        node, text = (data["node"], data["text"]) if name == "seen" else (data["origin"], _event_text(data))
        line = Text.assemble((clock(data["time"]), "dim"), f" {data['kind']:<12}", f" {node:<16} ")
        out.print(line.append(printable(text)), soft_wrap=True)

    return print_line


def _print_notice(text: str) -> None:
    click.echo(f"edge: {text}", err=True)


def _event_text(event: dict[str, Any]) -> str:
    return describe_order(event["kind"], event["key"], event["body"], event["time"])


def _event_with_progress(event: dict[str, Any]) -> str:
    return f"{_event_text(event)}; {applied_by(event)}"


def _durable_table(data: list[dict[str, Any]]) -> Table:
    table = plain_table(("TIME", "KIND"), texts=("WHAT", "BY", "REACHED"))
    for item in data:
        reached = f"{len(item['reached'])} of {item['members']}"
        when = clock(item["time"])
        table.add_row(when, item["kind"], _event_text(item), item["origin"], reached)
    return table


def applied_by(event: dict[str, Any]) -> str:
    """How many members have applied a durable event. Unreachable ones count, as they may still run."""
    members = event["members"] + len(event.get("unreachable", ()))
    return f"applied by {len(event['reached'])} of {members} members"


def is_confirmed(event: dict[str, Any]) -> bool:
    """Whether all members have applied a durable event, also those that are unreachable; and other CDNs a purge."""
    at_cdns = all(cdn["outcome"] == "done" for cdn in event.get("cdns", {}).values())
    return at_cdns and not (event["missing"] or event.get("unreachable"))


def send_order(admin: str, path: str, body: dict[str, Any] | None = None, method: str = "") -> dict[str, Any]:
    """`request` an order, and `confirm` it."""
    return confirm(request(admin, path, body, method=method), ORDER_WAIT_S, admin)


def confirm(order: dict[str, Any], wait_s: float, admin: str) -> dict[str, Any]:
    """As `wait_until_applied`, but the command fails unless all members have applied the order."""
    order = wait_until_applied(order, wait_s, admin)
    for problem in _problems(order):
        fail(problem)
    return order


def wait_until_applied(event_data: dict[str, Any], wait_s: float, admin: str) -> dict[str, Any]:
    """Wait until all members have applied an event, at most `wait_s`; return its latest state.

    If another event with the same key and another body takes its place, `replaced_at` names the node that created that.
    """
    deadline = time.monotonic() + wait_s
    path = f"/v1/events?purge_id={event_data['purge_id']}" if "purge_id" in event_data else "/v1/events"
    while _is_pending(event_data) and time.monotonic() < deadline:
        time.sleep(_POLL_S)
        data = request(admin, path)["events"]
        same = (
            item for item in data if (item["kind"], item["key"]) == (event_data["kind"], event_data["key"])
        )
        latest = next(same, event_data)
        if latest.get("body") != event_data.get("body"):
            return event_data | {"replaced_at": latest["origin"]}
        event_data = event_data | latest
    return event_data


def _is_pending(event: dict[str, Any]) -> bool:
    at_cdns = any(cdn["outcome"] == "pending" for cdn in event.get("cdns", {}).values())
    return at_cdns or len(event["reached"]) < event["members"]


def describe_progress(event_data: dict[str, Any]) -> list[str]:
    """Lines that say how many members applied an event, how long it took, and which are missing."""
    others = f" and {event_data['count'] - 1} more" if event_data.get("count", 1) > 1 else ""
    lines = [f"{event_data['kind']} {event_data['key']}{others}: {applied_by(event_data)}"]
    times = sorted((ms, name) for name, ms in event_data["acted_ms"].items())
    half = (event_data["members"] + 1) // 2
    if len(times) >= half:
        last_ms, last = times[-1]
        lines.append(
            f"half of the nodes confirmed within {times[half - 1][0]} ms; the slowest, {last}, after {last_ms} ms"
        )
    lines += _problems(event_data)
    for name, state in event_data.get("cdns", {}).items():
        text = _AT_CDN.get(state["outcome"], "not purged")
        lines.append(f"CDN {name}: {text}" + (f" ({state['problem']})" if state["problem"] else ""))
    return lines


def _problems(event_data: dict[str, Any]) -> Iterator[str]:
    """Why not all members have applied an event."""
    if origin := event_data.get("replaced_at"):
        yield f"a later command at {origin} has replaced this one"
    elif missing := event_data["missing"]:
        yield f"not confirmed yet: {shorten_names(missing, _NAMES_MAX)}; they apply it as soon as they receive it"
    if unreachable := event_data.get("unreachable"):
        risk = "may still serve it" if event_data["kind"] == "purge" else "may not know it"
        yield f"unreachable: {shorten_names(unreachable, _NAMES_MAX)}; a node that still runs {risk}"


def print_event(event_data: dict[str, Any], output: str) -> None:
    """Print how far a durable event is, or everything about it."""
    if output == "json":
        print_json(event_data)
    else:
        click.echo("\n".join(map(printable, describe_progress(event_data))))
