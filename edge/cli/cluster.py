"""`edge members` and `edge view`: the cluster as one node sees it."""

from typing import Any
from urllib.parse import quote

import click
from rich.table import Table
from rich.text import Text

from edge.cli.client import node_options, order_options, request
from edge.cli.events import applied_by, send_order
from edge.cli.examples import examples
from edge.cli.listing import ListingGroup, has_subcommand
from edge.cli.output import STYLES, make_console, plain_table, print_json
from edge.net.text import printable


@click.group(
    cls=ListingGroup,
    epilog=examples(
        "edge members",
        "edge members --admin 10.0.0.5:7701 --token-file admin.token",
        "edge members -o json",
        "edge members forget kochi",
    ),
)
@node_options
def members(admin: str, output: str) -> None:
    """List the members of the cluster."""
    if has_subcommand():
        return
    data = request(admin, "/v1/members")
    if output == "json":
        print_json(data)
        return
    out = make_console()
    out.print(_members_table(data["members"]))
    alive = sum(item["status"] == "alive" for item in data["members"])
    out.print(f"{alive} of {len(data['members'])} alive, as {data['self']} sees cluster {data['cluster']}")


@members.command()
@click.argument("name")
@order_options
def forget(name: str, majority: bool, admin: str, output: str) -> None:
    """Remove the dead member NAME from the member tables of all nodes. If it returns, it joins as usual."""
    path = f"/v1/members/{quote(name, safe='')}{'?majority=1' if majority else ''}"
    result = send_order(admin, path, method="DELETE")
    if output == "json":
        print_json(result)
        return
    click.echo(printable(f"{name}: removed; {applied_by(result)}"))


@click.command(epilog=examples("edge view", "edge view -o json"))
@node_options
def view(admin: str, output: str) -> None:
    """Print the gossip state of one node. It has members, load, popular segments and events."""
    data = request(admin, "/v1/view")
    if output == "json":
        print_json(data)
        return
    out = make_console()
    totals = data["totals"]
    out.print(
        Text(data["cluster"], "bold"),
        f"as {data['self']} sees it (version {data['version']}): "
        f"{totals['alive']} of {totals['members']} alive, {totals['streams']} viewers, "
        f"{totals['mbps']:.1f} Mb/s, {totals['rps']} requests/s",
    )
    out.print(_members_table(data["members"]))
    out.print(_hot_table(data["hot"]))
    for event in data["events"][-10:]:
        out.print(Text(f"  {event['kind']:<12}", STYLES.get(event["kind"], "cyan")), printable(event["text"]))


def _members_table(data: list[dict[str, Any]]) -> Table:
    """One row per member. The TRUST column appears only if a member's reputation is below 100.

    `--output json` has all fields.
    """
    show_trust = any(item["reputation"] < 100 for item in data)
    figures = (*(("TRUST",) if show_trust else ()), "VIEWERS", "LOAD", "MBIT/S", "HEALTH", "RTT")
    table = plain_table(("NAME", "STATUS", "ZONE"), figures)
    table.add_column("GOSSIP", no_wrap=True)
    for item in data:
        load = item["load"]
        link = item["link"]
        cells = ["-"] * 4
        if load:
            cells = [
                str(load["streams"]),
                f"{load['ratio']:.0%}",
                f"{load['mbps']:.1f}",
                str(load["health"]),
            ]
        rtt = f"{link['rtt_ms']:.1f} ms" if link else "-"
        status = Text(item["status"], STYLES[item["status"]])
        trust = [Text(str(item["reputation"]), "red" if item["quarantined"] else "")] if show_trust else []
        table.add_row(item["name"], status, item["zone"] or "-", *trust, *cells, rtt, item["gossip"])
    return table


def _hot_table(data: list[dict[str, Any]]) -> Table:
    table = plain_table(("HOT SEGMENT",), ("REQUESTS/S", "NODES"))
    for item in data:
        table.add_row(item["path"], f"{item['rate']:.1f}", str(item["nodes"]))
    return table
