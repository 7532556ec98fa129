"""What a command says after its result, and whether it has failed."""

import click

from edge.net.text import printable

HAS_FAILED = "edge.has_failed"  # in click's `meta`: the command ends with exit status 1


def fail(problem: str) -> None:
    """Let the running command print its result, and then end with this line and exit status 1."""
    click.get_current_context().meta[HAS_FAILED] = True
    print_at_end(problem)


def print_at_end(text: str) -> None:
    """Print a line to standard error when the running command ends, once."""
    command = click.get_current_context()
    if text not in (texts := command.meta.setdefault("edge.at_end", set())):
        texts.add(text)
        command.call_on_close(lambda: click.echo(f"edge: {printable(text)}", err=True))
