"""`edge config`: shows where the settings of a node come from, and checks a file before it is deployed."""

import logging
from typing import Any

import click

from edge.cli.client import output_option
from edge.cli.examples import examples
from edge.cli.output import make_console, plain_table, print_json
from edge.cli.settings import load_node_settings, setting_sources, settings_options
from edge.config import field_types, load, places_of_settings
from edge.config.urls import without_password
from edge.config.values import FieldType, format_value
from edge.net.text import printable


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
    settings = load(*sources)
    places = places_of_settings(*sources)
    rows = []
    for field in field_types():
        if field.path in places or not changed:
            value = _without_secrets(field, getattr(getattr(settings, field.section), field.name))
            place = places.get(field.path, "default").removesuffix(f": {field.path}")
            rows.append((field.path, format_value(field, value, plain=True), place))
    if output == "json":
        print_json({path: {"value": value, "from": place} for path, value, place in rows})
        return
    table = plain_table(("SETTING",), texts=("VALUE", "FROM"))
    for row in rows:
        table.add_row(*map(printable, row))
    make_console().print(table)


@config.command()
@click.argument("file")
def check(file: str) -> None:
    """Check a TOML file with settings, services or CDNs, and the files that it names. Exit status 2: one is wrong.

    EDGE_* variables override the file, as for `edge run --config FILE`. Run it as the node's user and in its working
    directory. It opens no port and writes nothing.
    """
    from edge.cli.file_check import check_files  # noqa: PLC0415  (it takes a while)

    settings = load_node_settings(file, {})
    warnings = logging.StreamHandler()
    log = logging.getLogger("edge")
    warnings.setLevel(logging.WARNING)
    warnings.setFormatter(logging.Formatter("warning: %(message)s"))
    log.addHandler(warnings)
    try:
        checked = check_files(settings)
    finally:
        log.removeHandler(warnings)
    click.echo(f"{file} is valid; services: {checked.services}, other CDNs: {checked.cdns}")


def _without_secrets(field: FieldType, value: Any) -> Any:
    """The value without passwords and queries of URLs, which may hold keys."""
    if field.path == "node.event_handlers":
        return tuple(f"{handler.partition('=')[0]}=..." for handler in value)
    if isinstance(value, tuple):
        return tuple(_without_secrets(field, item) for item in value)
    return without_password(value).partition("?")[0] if isinstance(value, str) and "://" in value else value
