"""`edge quality`: playback quality by zone and provider, bitrate caps and reroutes."""

from typing import Any

import click
from rich.table import Table

from edge.cli.client import node_options, request
from edge.cli.examples import examples
from edge.cli.output import clock, make_console, plain_table, print_json
from edge.net.text import printable


@click.command(epilog=examples("edge quality", "edge quality -o json"))
@node_options
def quality(admin: str, output: str) -> None:
    """Show playback quality, bitrate caps and reroutes. Bitrates and caps are in kb/s."""
    data = request(admin, "/v1/quality")
    if output == "json":
        print_json(data)
        return
    table = plain_table(("ZONE", "ISP"), ("SESSIONS", "WATCHED", "REACH", "STALLS", "CAP"), ("WHY",))
    for place in data["places"]:
        table.add_row(
            place["zone"] or "-",
            place["isp"] or "all",
            str(place["sessions"]),
            str(place["kbps"] or "-"),
            str(place["reach_kbps"] or "-"),
            f"{place['stalls']:.1%}",
            str(place["cap_kbps"] or "-"),
            place["reason"] if place["cap_kbps"] else "",
        )
    out = make_console()
    out.print(table)
    capacity = data["room"]
    out.print(
        f"{data['self']} serves {capacity['viewers']} of {capacity['capacity']} viewers "
        f"(limited by {capacity['binding']}); "
        f"refused {capacity['refused']['full']}, redirected {capacity['sent_on']}"
    )
    if capacity["capacity_max"] > capacity["capacity"]:
        out.print(
            f"{capacity['capacity_max']} fit at the lowest bitrate (limited by {capacity['binding_max']})"
        )
    if paths := data["paths"]:
        out.print()
        out.print(_paths_table(paths))
    for reroute in data["reroutes"]:
        out.print(f"Reroute since {clock(reroute['since'])}: {printable(reroute['text'])}")


def _paths_table(paths: list[dict[str, Any]]) -> Table:
    table = plain_table(("ZONE", "ISP", "SERVED BY"), ("VIEWERS", "GOODPUT", "POOR"))
    for path in paths:
        figures = (str(path["kbps"]), f"{path['poor']:.0%}") if path["measured"] else ("-", "-")
        table.add_row(path["zone"], path["isp"] or "-", path["at"], str(path["viewers"] or "-"), *figures)
    return table
