"""`edge log-level`: shows or temporarily changes the log level of a node."""

from typing import Any

import click

from edge.cli.client import node_options, request
from edge.cli.examples import examples
from edge.cli.numbers import duration_option
from edge.cli.output import clock, print_json
from edge.model import ConfigError

_CONFIGURED = "configured"


@click.command(
    epilog=examples(
        "edge log-level debug --for 10m",
        "edge log-level debug --logger edge.cache",
        "edge log-level configured",
    )
)
@click.argument(
    "level",
    type=click.Choice(["debug", "info", "warning", "error", _CONFIGURED]),
    required=False,
    metavar="[LEVEL]",
)
@click.option(
    "--logger",
    metavar="NAME",
    help="Only this logger and its children, e.g. edge.cache; root includes libraries.",
)
@duration_option("--for", "for_s", help="Duration, e.g. 10m; at most 1d [default: 15m].")
@node_options
def log_level(level: str | None, logger: str | None, for_s: int | None, admin: str, output: str) -> None:
    """Show or temporarily change the log level of a node. `configured` restores it now.

    LEVEL is debug, info, warning, error or configured.
    """
    options = {"logger": logger, "for_s": for_s}
    given: dict[str, Any] = {name: value for name, value in options.items() if value is not None}
    if level is None and given:
        raise ConfigError("log-level", "needs a level", "for example: edge log-level debug --for 10m")
    body = None if level is None else given | {"level": None if level == _CONFIGURED else level}
    data = request(admin, "/v1/log", body)
    if output == "json":
        print_json(data)
    else:
        click.echo(_describe(data))


def _describe(data: dict[str, Any]) -> str:
    lines = [f"{data['self']} logs at {data['configured']}, as {data['format']}"]
    for change in data["changed"]:
        until = clock(change["until"])
        lines.append(f"{change['logger']} logs at {change['level']} until {until}, then as configured")
    return "\n".join(lines)
