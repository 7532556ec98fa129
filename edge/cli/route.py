"""`edge route`: shows which node a viewer would be sent to, and why."""

from typing import Any
from urllib.parse import urlencode

import click
from rich.table import Table

from edge.cli.client import node_options, request
from edge.cli.examples import examples
from edge.cli.output import make_console, plain_table, print_json
from edge.net.text import printable

_REFUSED = 1  # exit status if no node accepts the viewer


@click.command(
    epilog=examples(
        "edge route /live/main.m3u8 --zone pune",
        "edge route /live/main.m3u8 --zone pune --explain",
        "edge route --dns 203.0.113.7 --explain",
    )
)
@click.argument("path", metavar="PATH")
@click.option(
    "--dns", is_flag=True, help="Show the answer in DNS. PATH is then a viewer's or resolver's IP address."
)
@click.option("--zone", default="", metavar="NAME", help="Zone of the viewer.")
@click.option(
    "--region", default="", metavar="NAME", help="Region of the viewer [default: that of the zone]."
)
@click.option("--isp", default="", metavar="NAME", help="Internet provider of the viewer.")
@click.option("--address", default="", metavar="IP", help="Address of the viewer, to look up its location.")
@click.option("--node", default="", metavar="NAME", help="Node that serves the viewer now.")
@click.option("--explain", is_flag=True, help="List all nodes or zones, and why each was chosen or not.")
@node_options
def route(path: str, dns: bool, explain: bool, output: str, **query: str | None) -> None:
    """Show which node a viewer would be sent to, and why.

    PATH is what the viewer requests, e.g. /live/main.m3u8. No viewer is moved. The answer comes from the
    current view of one node. Exit status 1 if no node accepts the viewer.
    """
    admin = query.pop("admin") or ""
    if dns:
        if any(query.values()):
            raise click.UsageError(
                "An answer in DNS depends only on the address: give --dns without a place."
            )
        _show_dns(request(admin, "/v1/dns?" + urlencode({"address": path})), explain, output)
        return
    data = request(admin, "/v1/route?" + urlencode({"path": path, **query}))
    if output == "json":
        result = data if explain else {key: data[key] for key in ("query", "answer", "reason")}
        print_json(result)
    else:
        out = make_console()
        out.print(_describe(data))
        if reroute := data.get("reroute"):
            out.print(f"Reroute: {printable(reroute)}")
        if explain:
            out.print(_table(data["candidates"]))
    if data["answer"] is None:
        raise SystemExit(_REFUSED)


def _show_dns(data: dict[str, Any], explain: bool, output: str) -> None:
    out = make_console()
    answer = data["answer"]
    if output == "json":
        print_json(data if explain else {key: data[key] for key in ("domain", "answer")})
    elif answer is None:
        out.print(
            f"nowhere: {'no node has capacity' if data['domain'] else 'dns.domain is not set on this node'}"
        )
    else:
        addresses = " ".join(answer["addresses"])
        out.print(f"{answer['zone'] or '-'}, {addresses}, TTL {answer['ttl_s']} s: {answer['reason']}")
        if explain:
            out.print(_zones_table(data["zones"]))
    if answer is None:
        raise SystemExit(_REFUSED)


def _zones_table(zones: list[dict[str, Any]]) -> Table:
    table = plain_table(("ZONE",), ("LOAD", "INTAKE", "ANSWERS"), ("VERDICT",))
    for zone in zones:
        load = f"{zone['load']:.2f}" if zone["addresses"] else "-"
        table.add_row(
            zone["zone"] or "-", load, f"{zone['intake']:.0%}", f"{zone['share']:.0%}", zone["reason"]
        )
    return table


def _describe(data: dict[str, Any]) -> str:
    answer = data["answer"]
    if answer is None:
        return f"nowhere: {data['reason']}"
    return f"{answer['node']}, {answer['url']}{data['query']['path']}: {answer['reason']}"


def _table(candidates: list[dict[str, Any]]) -> Table:
    table = plain_table(("NODE", "ZONE", "ISP"), ("LOAD", "ALLOWED", "BY HASH"), ("VERDICT",))
    for candidate in candidates:
        allowed = "-" if candidate["allowed"] is None else f"{candidate['allowed']:.2f}"
        rank = str(candidate["rank"]) if candidate["rank"] else "-"
        figures = (f"{candidate['load']:.2f}", allowed, rank)
        table.add_row(
            candidate["node"],
            candidate["zone"] or "-",
            candidate["isp"] or "-",
            *figures,
            candidate["verdict"],
        )
    return table
