"""`edge cdns`: other CDNs as one node sees them, and their changes while the cluster runs."""

from collections.abc import Iterable
from typing import Any

import click

from edge.cli.client import node_options, order_options, request
from edge.cli.examples import examples
from edge.cli.listing import ListingGroup, has_subcommand, send_change
from edge.cli.output import make_console, plain_table, print_json
from edge.net.text import printable

_PATH = "/v1/cdns"


@click.group(
    cls=ListingGroup,
    epilog=examples(
        "edge cdns",
        "edge cdns add fastly --url https://live.example.net --max-mbps 20000",
        "edge cdns drain fastly",
    ),
)
@node_options
def cdns(admin: str, output: str) -> None:
    """List, add or drain other CDNs that get viewers. States and figures are those of one node."""
    if has_subcommand():
        return
    data = request(admin, _PATH)
    if output == "json":
        print_json(data)
        return
    table = plain_table(("CDN", "STATE", "ROLE"), ("MAX MBIT/S", "VIEWERS", "SENT", "REFUSED"), ("URL",))
    for item in data["cdns"]:
        role = f"share {item['percent']:g}%" if item["role"] == "share" else item["role"]
        figures = (str(item[name]) for name in ("viewers", "sent", "refused"))
        table.add_row(item["name"], _state(item), role, str(item["max_mbps"] or "-"), *figures, item["url"])
    make_console().print(table)
    if data["cdns"]:
        click.echo(
            f"The figures are those of {printable(data['self'])} alone; `edge report` adds up all nodes."
        )
    _warn(data["cdns"])


def _warn(items: Iterable[dict[str, Any]]) -> None:
    for warning in filter(None, (item.get("warning") for item in items)):
        click.echo(f"warning: {printable(warning)}", err=True)


def _state(item: dict[str, Any]) -> str:
    if item["drained"]:
        return "drained"
    if not item["checks"]:
        return "unchecked"
    return "up" if item["up"] else "down"


@cdns.command()
@click.argument("name")
@click.option("--url", help="Its URL; needed for a new one.")
@click.option(
    "--role",
    type=click.Choice(["overflow", "failover", "share"]),
    help="Which viewers it gets: those for which no node has room, those for which no node is available, or a "
    "fixed share of all [default: overflow].",
)
@click.option("--percent", type=click.FloatRange(0, 100), help="With --role share: percentage of viewers.")
@click.option(
    "--max-mbps", type=click.IntRange(0), help="Most traffic of all its viewers [default: no bound]."
)
@click.option(
    "--service", "services", multiple=True, metavar="NAME", help="Service that uses it; repeatable."
)
@click.option("--check-path", metavar="PATH", help="Path for health checks.")
@click.option(
    "--checks-access/--no-checks-access",
    default=None,
    help="It checks viewers' tokens, countries and networks itself, so it may get viewers of protected streams.",
)
@click.option(
    "--purge",
    type=click.Choice(["none", "http", "external"]),
    help="How purges reach it: as PURGE requests (http), or you purge it yourself (external) [default: none, with "
    "which `edge purge --wait` fails].",
)
@order_options
def add(name: str, **options: Any) -> None:
    """Add the CDN NAME on all nodes, or change its settings. This also ends a drain."""
    send_change(_PATH, "add", name, dict(options))
    listed = request(options["admin"], _PATH)["cdns"]
    _warn(item for item in listed if item["name"] == name)


@cdns.command()
@click.argument("name")
@order_options
def drain(name: str, **options: Any) -> None:
    """Send no more viewers to the CDN NAME. Health checks and purges go on."""
    send_change(_PATH, "drain", name, options)


@cdns.command()
@click.argument("name")
@order_options
def remove(name: str, **options: Any) -> None:
    """Remove the CDN NAME on all nodes, also if it is in their configuration."""
    send_change(_PATH, "remove", name, options)


@cdns.command()
@click.argument("name")
@order_options
def reset(name: str, **options: Any) -> None:
    """Forget all changes of the CDN NAME, so that the nodes' configuration counts again."""
    send_change(_PATH, "reset", name, options)
