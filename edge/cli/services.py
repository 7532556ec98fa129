"""`edge services`: the services of a running node, and a check of their file before it is deployed."""

from typing import Any

import click
from rich.table import Table

from edge.cli.client import node_options, output_option, request
from edge.cli.examples import examples
from edge.cli.listing import ListingGroup, has_subcommand
from edge.cli.numbers import format_count
from edge.cli.output import make_console, plain_table, print_json
from edge.config.cdns import Cdn, parse_cdns
from edge.config.services import Service, parse_services, service_origins
from edge.net.text_files import read_text

_DEFAULT_ORIGINS = "those of section cache"


@click.group(cls=ListingGroup, epilog=examples("edge services", "edge services check edge.toml"))
@node_options
def services(admin: str, output: str) -> None:
    """List the services of a node. REQUESTS and HITS are counted since it started."""
    if has_subcommand():
        return
    data = request(admin, "/v1/services")
    if output == "json":
        print_json(data)
        return
    if not data["services"]:
        click.echo(
            f"{data['self']} has no services: the settings of section cache are for all hosts and paths"
        )
        return
    make_console().print(_services_table(data))


@services.command()
@click.argument("file")
@output_option
def check(file: str, output: str) -> None:
    """Check the services and CDNs in a TOML file, without a node. The exit status is 2 if a node would refuse them.

    Other files that it names, such as origin_headers_file, are not read.
    """
    text = read_text(file, "FILE")
    found = parse_services(text, file).services
    cdns = parse_cdns(text, file, frozenset(service.name for service in found))
    if output == "json":
        print_json({"services": list(map(_service_fields, found)), "cdns": list(map(_cdn_fields, cdns))})
        return
    out = make_console()
    if not found:
        click.echo("no services: the settings of section cache are for all hosts and paths")
    else:
        table = plain_table(("NAME",), texts=("HOSTS", "PATHS", "ORIGINS", "QUERY"))
        for service in map(_service_fields, found):
            origins = ", ".join(service["origins"]) or _DEFAULT_ORIGINS
            table.add_row(
                service["name"],
                _listed(service["hosts"]),
                _listed(service["paths"]),
                origins,
                service["query"],
            )
        out.print(table)
    if cdns:
        table = plain_table(("CDN", "ROLE"), texts=("URL", "SERVICES"))
        for cdn in cdns:
            table.add_row(cdn.name, cdn.role, cdn.url, _listed(cdn.services))
        out.print(table)


def _service_fields(service: Service) -> dict[str, Any]:
    origins = [origin.name for origin in service_origins(service, ())]
    fields = {name: getattr(service, name) for name in ("name", "hosts", "paths", "query")}
    return fields | {"origins": origins}


def _cdn_fields(cdn: Cdn) -> dict[str, Any]:
    return {name: getattr(cdn, name) for name in ("name", "role", "url", "services")}


def _services_table(data: dict[str, Any]) -> Table:
    table = plain_table(("NAME",), ("REQUESTS", "HITS", "SENT"), ("HOSTS", "PATHS", "ORIGINS", "QUERY"))
    for service in data["services"]:
        origins = ", ".join(f"{origin['url']} {_state(origin)}" for origin in service["origins"])
        texts = (_listed(service["hosts"]), _listed(service["paths"]), origins, service["query"])
        table.add_row(service["name"], *_figures(service["totals"]), *texts)
    if data["others"]["requests"]:
        table.add_row("-", *_figures(data["others"]), "", "", _DEFAULT_ORIGINS, "all")
    return table


def _state(origin: dict[str, Any]) -> str:
    if not origin["weight"]:
        return "drained"
    return "up" if origin["up"] else "down"


def _figures(totals: dict[str, int]) -> tuple[str, str, str]:
    ratio = f"{totals['hits'] / totals['requests']:.0%}" if totals["requests"] else "-"
    return format_count(totals["requests"]), ratio, f"{totals['served_bytes'] / 1e6:.1f} MB"


def _listed(names: tuple[str, ...] | list[str]) -> str:
    return ", ".join(names) or "all"
