"""`python -m loadtest COMMAND`."""

import sys

import click

from edge.model import ConfigError
from loadtest.extra import import_command

COMMANDS = {  # module of each
    "bench": "loadtest.bench.command",
    "compare": "loadtest.report.command",
    "comparison": "loadtest.comparison.command",
    "drive": "loadtest.drive.command",
    "epidemic": "loadtest.epidemic.command",
    "liars": "loadtest.liars.command",
    "merge": "loadtest.drive.command",
    "play": "loadtest.drive.play_command",
    "record": "loadtest.traffic.recording",
    "report": "loadtest.report.command",
    "sim": "loadtest.match.command",
    "soak": "loadtest.soak.command",
    "swarm": "loadtest.swarm.command",
    "train": "loadtest.traffic.dictionary",
}


class _Commands(click.Group):
    """Imports only the command that is run: the image for `drive` has no plotting libraries."""

    def list_commands(self, ctx: click.Context) -> list[str]:  # noqa: ARG002  (click's signature)
        return list(COMMANDS)

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:  # noqa: ARG002
        return import_command(COMMANDS[cmd_name], cmd_name) if cmd_name in COMMANDS else None


@click.group(cls=_Commands)
def main() -> None:
    """Load tests, simulations and benchmarks of edge."""


try:
    main()
except ConfigError as error:
    print(f"loadtest: {error}", file=sys.stderr)
    sys.exit(2)
