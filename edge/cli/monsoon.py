"""`edge monsoon`: shows what is short at a node, and overrides the degradation level."""

from collections.abc import Callable
from typing import Any

import click
from rich.table import Table

from edge.cli.client import node_options, order_options, request
from edge.cli.events import applied_by, send_order
from edge.cli.examples import examples
from edge.cli.numbers import duration_option
from edge.cli.output import clock, make_console, plain_table, print_json
from edge.cli.shortages import shortage_details
from edge.model import ConfigError
from edge.net.text import printable

_SHOWN = 10  # transitions


def scope_options(command: Callable[..., None]) -> Callable[..., None]:
    """Options that select the nodes of an override."""
    for option in (
        click.option("--cluster", is_flag=True, help="All nodes (default)."),
        click.option("--zone", metavar="NAME", help="All nodes of a zone; overrides --cluster."),
        click.option("--node", metavar="NAME", help="One node; overrides --zone."),
    ):
        command = option(command)
    return command


@click.group(
    epilog=examples(
        "edge monsoon status",
        "edge monsoon on --zone mumbai --level 2 --for 30m",
        "edge monsoon off --zone mumbai",
    )
)
def monsoon() -> None:
    """Show what monsoon mode does, or override its level."""


@monsoon.command()
@scope_options
@click.option("--level", type=click.IntRange(0, 4), default=2, show_default=True, help="Level to hold.")
@duration_option("--for", "for_s", default="10m", show_default=True, help="How long.")
@order_options
def on(level: int, for_s: int, majority: bool, **options: Any) -> None:
    """Force a degradation level for a limited time."""
    _override({"level": level, "for_s": for_s, "majority": majority}, **options)


@monsoon.command()
@scope_options
@duration_option("--for", "for_s", help="Force level 0 for this long.")
@node_options
def off(for_s: int | None, **options: Any) -> None:
    """End an override, so that measurements decide again."""
    override = {"level": None} if for_s is None else {"level": 0, "for_s": for_s}
    _override(override, **options)


@monsoon.command()
@node_options
def status(admin: str, output: str) -> None:
    """Show what is short at a node and its remedies, the levels of all zones, overrides and recent changes."""
    data = request(admin, "/v1/monsoon")
    if output == "json":
        print_json(data)
        return
    out = make_console()
    out.print(printable(f"{data['self']} is {data['mode']}, level {data['level']}: {data['reason']}"))
    if not data["shortages"]:
        out.print("monsoon mode applies no remedy here")
    for shortage in data["shortages"]:
        out.print(shortage_details(shortage))
    for item in data["overrides"]:
        out.print(
            f"override of {item['about']}: level {item['level']} until {clock(item['until'])}, by {item['by']}"
        )
    if data["override"]:
        automatic = data["automatic"]
        out.print(f"without the override this node would be {automatic['mode']}, level {automatic['level']}")
    zones = [(item["zone"] or "-", item["level"], item["nodes"]) for item in data["zones"]]
    out.print(_table(("ZONE", "LEVEL", "NODES"), zones))
    rows = [(clock(item["time"]), item["to"], item["level"], item["reason"]) for item in data["transitions"]]
    if rows:
        out.print(_table(("TIME", "MODE", "LEVEL", "REASON"), rows[-_SHOWN:]))


def _scope(node: str | None, zone: str | None, cluster: bool) -> dict[str, Any]:
    given = [(scope, name) for scope, name in (("node", node), ("zone", zone)) if name]
    if len(given) + cluster > 1:
        raise ConfigError("monsoon", "takes only one of --node, --zone and --cluster", "choose one")
    return {"scope": given[0][0], "name": given[0][1]} if given else {"scope": "cluster"}


def _override(body: dict[str, Any], admin: str, output: str, **scope: Any) -> None:
    result = send_order(admin, "/v1/monsoon", _scope(**scope) | body)
    if output == "json":
        print_json(result)
        return
    state = (
        "no override"
        if result["level"] is None
        else f"level {result['level']} until {clock(result['until'])}"
    )
    click.echo(f"{result['about']}: {state}; {applied_by(result)}")


def _table(names: tuple[str, ...], rows: list[tuple[Any, ...]]) -> Table:
    table = plain_table(names[:-1], texts=names[-1:])
    for row in rows:
        table.add_row(*(str(item) for item in row))
    return table
