"""Commands that list things, and have subcommands that change them, such as `edge members`."""

from typing import Any

import click

from edge.cli.events import applied_by, send_order
from edge.cli.output import print_json
from edge.net.text import printable

_ARGUMENTS = "edge.arguments"


class ListingGroup(click.Group):
    """Lists things if no subcommand follows. Options may stand before or after the name of a subcommand."""

    def __init__(self, **attributes: Any) -> None:
        super().__init__(**attributes, invoke_without_command=True)

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """Keep the arguments for `resolve_command`."""
        ctx.meta[_ARGUMENTS] = tuple(args)
        return super().parse_args(ctx, args)

    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        """Return a subcommand and its arguments, with the options before its name."""
        given = ctx.meta[_ARGUMENTS]
        name, command, rest = super().resolve_command(ctx, args)
        return name, command, [*given[: len(given) - len(args)], *rest]


def has_subcommand() -> bool:
    """Whether a subcommand of the current group follows, so that the group itself has nothing to do."""
    return click.get_current_context().invoked_subcommand is not None


def send_change(path: str, action: str, name: str, options: dict[str, Any]) -> None:
    """Send a change to a node, and print how many nodes have applied it.

    Args:
        path: of the request.
        action: what to do, e.g. "drain".
        name: what is changed.
        options: those of `node_options`, and fields of the request; None and () stand for fields that were not given.
    """
    admin = options.pop("admin")
    output = options.pop("output")
    body = {name: value for name, value in options.items() if value not in (None, ())}
    result = send_order(admin, path, body | {action: name})
    if output == "json":
        print_json(result)
    else:
        click.echo(printable(f"{action} {name}: {applied_by(result)}"))
