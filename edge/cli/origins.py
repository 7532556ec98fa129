"""`edge origins`: the origins as one node sees them, and their changes while the cluster runs."""

from typing import Any
from urllib.parse import urlencode

import click
import msgspec
from rich.table import Table
from rich.text import Text

from edge.cli.client import TIMEOUT_S, node_options, order_options, request
from edge.cli.examples import examples
from edge.cli.listing import ListingGroup, has_subcommand, send_change
from edge.cli.output import date_and_clock, make_console, plain_table, print_json
from edge.config.origins import PRIORITY_MAX, WEIGHT_MAX
from edge.decide.origins.stream_checks import CHECK_MAX_S, CHECKS_PATH, StateAtOrigin, StreamChecks
from edge.net.text import printable

_PATH = "/v1/origins"
_NOTICED = {
    True: Text("noticed", "green"),
    False: Text("not noticed", "red"),
    None: Text("unknown", "yellow"),
}
_ALIGNED = {True: Text("yes", "green"), False: Text("no", "yellow"), None: Text("-")}
_SERVICE = click.option("--service", metavar="NAME", help="Service of the origin [default: section cache].")
_HOST = click.option(
    "--host", default="", metavar="NAME", help="Host name of the stream, if that selects its service."
)


@click.group(
    cls=ListingGroup,
    epilog=examples(
        "edge origins",
        "edge origins check /live/main.m3u8",
        "edge origins choose /live/main.m3u8 http://origin-1.example.com",
        "edge origins add http://origin-2.example.com --priority 2",
        "edge origins drain http://origin-1.example.com",
    ),
)
@node_options
def origins(admin: str, output: str) -> None:
    """List, add, drain or choose origins. The best is listed first, with its state as this node sees it.

    Below them are the live streams that are stuck or have moved. Then follows what `edge origins check`
    says of the streams that are watched at this node.
    """
    if has_subcommand():
        return
    data = request(admin, _PATH)
    if output == "json":
        print_json({name: data[name] for name in ("self", "origins", "streams", "chosen") if name in data})
        return
    with_services = any(item["service"] for item in data["origins"])
    names = ("SERVICE", "ORIGIN", "STATE") if with_services else ("ORIGIN", "STATE")
    figures = ("PRIORITY", "WEIGHT", "REQUESTS", "FAILED", "LATENCY", "CHECKS", "FAILED")
    table = plain_table(names, figures, ("REASON",))
    for item in data["origins"]:
        cells = [item["url"], _state(item)]
        if with_services:
            cells.insert(0, item["service"] or "-")
        cells += [str(item[name]) for name in ("priority", "weight", "requests", "failures")]
        latency_ms = item["latency_ms"]
        cells.append("-" if latency_ms is None else f"{latency_ms:.0f} ms")
        cells += [str(item["checks"]), str(item["checks_failed"])]
        changed_at = item["changed_at"]
        table.add_row(*cells, item["reason"] or (f"changed at {changed_at}" if changed_at else ""))
    make_console().print(table)
    if streams := data["streams"]:
        click.echo()
        make_console().print(_stream_table(streams))
    for stream, url in data.get("chosen", {}).items():
        click.echo(printable(f"{stream}: an operator has chosen {url}"))
    if (checks := _request_checks(admin)).streams:
        click.echo()
        _print_checks(checks)


@origins.command()
@click.argument("stream", default="", metavar="[PATH]")
@_HOST
@node_options
def check(stream: str, host: str, admin: str, output: str) -> None:
    """Say whether a dead encoder would be noticed, whether each backup has the stream, and whether it is aligned.

    PATH is that of a playlist or MPD, which nobody needs to watch yet. Without it, the streams that are watched at this
    node are checked. The node asks each origin, and waits for its next segment.
    """
    checks = _request_checks(admin, stream=stream, host=host)
    if output == "json":
        print_json(msgspec.to_builtins(checks))
    elif checks.streams:
        _print_checks(checks)
    else:
        click.echo("No live stream is watched at this node. Name one, e.g. /live/main.m3u8.")


@origins.command()
@click.argument("stream", metavar="PATH")
@click.argument("origin", required=False, metavar="[URL]")
@_HOST
@order_options
def choose(stream: str, **options: Any) -> None:
    """Fetch the live stream PATH from the origin URL, at once and on all nodes.

    PATH is that of its multivariant playlist or MPD. The stream leaves that origin only if it fails there. Without URL,
    priorities and weights decide again.
    """
    send_change(f"{_PATH}/choice", "stream", stream, options)


@origins.command()
@click.argument("url")
@_SERVICE
@click.option(
    "--priority",
    type=click.IntRange(1, PRIORITY_MAX),
    help="Origins with a higher number are used only if all others fail [default: 1].",
)
@click.option(
    "--weight",
    type=click.IntRange(1, WEIGHT_MAX),
    help="Share of the paths, relative to origins of the same priority [default: 1].",
)
@order_options
def add(url: str, **options: Any) -> None:
    """Add the origin URL on all nodes, or change its priority and weight. This also ends a drain."""
    send_change(_PATH, "add", url, options)


@origins.command()
@click.argument("url")
@_SERVICE
@order_options
def drain(url: str, **options: Any) -> None:
    """Send no more requests to the origin URL. Requests in flight end as usual, and health checks go on."""
    send_change(_PATH, "drain", url, options)


@origins.command()
@click.argument("url")
@_SERVICE
@order_options
def remove(url: str, **options: Any) -> None:
    """Remove the origin URL on all nodes, also if it is in their configuration."""
    send_change(_PATH, "remove", url, options)


@origins.command()
@click.argument("url")
@_SERVICE
@order_options
def reset(url: str, **options: Any) -> None:
    """Forget all changes of the origin URL, so that the nodes' configuration counts again."""
    send_change(_PATH, "reset", url, options)


def _state(item: dict[str, Any]) -> Text:
    if not item["weight"]:
        return Text("drained", "yellow")
    return Text("up", "green") if item["up"] else Text("down", "red")


def _stream_table(streams: list[dict[str, Any]]) -> Table:
    """The stuck streams first, and of these the oldest."""
    services = ("SERVICE",) if any(stream["service"] for stream in streams) else ()
    table = plain_table(texts=(*services, "STREAM", "STATE", "SINCE", "WHAT"))
    for stream in sorted(streams, key=lambda stream: (not stream["stuck"], stream["since"])):
        state = Text("stuck", "red") if stream["stuck"] else Text("moved", "yellow")
        service = [stream["service"] or "-"] if services else []
        since = date_and_clock(stream["since"])
        table.add_row(*service, stream["stream"], state, since, _describe_stream(stream))
    return table


def _describe_stream(stream: dict[str, Any]) -> str:
    parts = [f"{stream['reason']} at {stream['origin']}" if stream["origin"] else stream["reason"]]
    if stream["moved_to"]:
        parts.append(f"moved to {stream['moved_to']}")
    if stream["stuck"]:
        parts.append("no aligned origin has anything newer")
    elif not stream["aligned"]:
        parts.append("stays there, because the encoders are not aligned")
    return "; ".join(parts)


def _request_checks(admin: str, **query: str) -> StreamChecks:
    data = request(admin, f"{CHECKS_PATH}?{urlencode(query)}", timeout_s=CHECK_MAX_S + TIMEOUT_S)
    return msgspec.convert(data, StreamChecks)


def _print_checks(checks: StreamChecks) -> None:
    table = plain_table(texts=("STREAM", "DEAD ENCODER", "ORIGIN", "ROLE", "STATE", "ALIGNED"))
    for stream_check in checks.streams:
        first = [stream_check.stream, _NOTICED[stream_check.noticed]]
        for number, at in enumerate(stream_check.origins):
            role = "backup" if number else "in use" if len(stream_check.origins) > 1 else "no backup"
            state = Text(at.state, "green" if at.state is StateAtOrigin.LIVE else "red")
            table.add_row(*(["", ""] if number else first), at.url, role, state, _ALIGNED[at.aligned])
    make_console().print(table)
    for stream_check in checks.streams:
        if stream_check.reason:
            click.echo(printable(f"{stream_check.stream}: {stream_check.reason}"))
    if checks.omitted:
        click.echo(
            f"{checks.omitted} more streams were not checked. `edge origins check PATH` checks any one."
        )
