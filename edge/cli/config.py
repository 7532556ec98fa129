"""`edge config`: shows where the settings of a node come from, and checks a file before it is deployed."""

from typing import Any

import click

from edge.cli.client import output_option
from edge.cli.examples import examples
from edge.cli.output import make_console, plain_table, print_json
from edge.cli.settings import load_settings, setting_sources, settings_options
from edge.config import field_types, load, places_of_settings
from edge.config.cdns import parse_cdns
from edge.config.protection import Protection
from edge.config.services import parse_services
from edge.config.urls import without_password
from edge.config.values import FieldType, format_value
from edge.decide.networks import parse_networks
from edge.net.text import printable
from edge.net.text_files import read_text


@click.group(epilog=examples("edge config show --config edge.toml", "edge config check edge.toml"))
def config() -> None:
    """Show the settings that a node would use, or check a file."""


@config.command()
@click.option("--changed", is_flag=True, help="Only settings that are not the default.")
@output_option
@settings_options
def show(file: str | None, changed: bool, output: str, **flags: str | None) -> None:
    """Print each setting, its value and where it comes from: a flag, a variable, the file or the default.

    Give it the same flags, variables and file as `edge run`. Passwords, and what event handlers run, are left out.
    """
    sources = setting_sources(file, flags)
    settings, places = load(*sources), places_of_settings(*sources)
    rows = []
    for one in field_types():
        if one.path in places or not changed:
            value = _without_secrets(one, getattr(getattr(settings, one.section), one.name))
            place = places.get(one.path, "default").removesuffix(f": {one.path}")
            rows.append((one.path, format_value(one, value, plain=True), place))
    if output == "json":
        print_json({path: {"value": value, "from": place} for path, value, place in rows})
        return
    table = plain_table(("SETTING",), texts=("VALUE", "FROM"))
    for row in rows:
        table.add_row(*map(printable, row))
    make_console(markup=False).print(table)


@config.command()
@click.argument("file")
def check(file: str) -> None:
    """Check a TOML file with settings, services or CDNs. The exit status is 2 if a node would refuse it.

    EDGE_* variables override the file, as for `edge run --config FILE`. Of the files that it names, only that of
    cache.services_file is read.
    """
    settings = load_settings(file, {})
    parse_networks(settings.routing.trusted_proxies, "routing.trusted_proxies")
    tables = settings.cache.services_file or file
    text = read_text(tables, "cache.services_file")
    table = parse_services(text, tables)
    services = table.services
    cdns = parse_cdns(text, tables, frozenset(one.name for one in services))
    for warning in Protection.of(settings, table).warnings():
        click.echo(f"warning: {warning}", err=True)
    click.echo(f"{file} is valid; services: {len(services)}, other CDNs: {len(cdns)}")


def _without_secrets(field: FieldType, value: Any) -> Any:
    """The value without passwords and queries of URLs, which may hold keys."""
    if field.path == "node.event_handlers":
        return tuple(f"{handler.partition('=')[0]}=..." for handler in value)
    if isinstance(value, tuple):
        return tuple(_without_secrets(field, one) for one in value)
    return without_password(value).partition("?")[0] if isinstance(value, str) and "://" in value else value
