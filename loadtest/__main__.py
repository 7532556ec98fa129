"""`python -m loadtest COMMAND`."""

import sys

import click

from edge.model import ConfigError
from loadtest.extra import import_command

COMMANDS = {  # module of each
    "bench": "loadtest.checks.bench.command",
    "compare": "loadtest.load.report.command",
    "comparison": "loadtest.checks.comparison.command",
    "drive": "loadtest.load.drive.command",
    "epidemic": "loadtest.simulations.epidemic.command",
    "liars": "loadtest.simulations.liars.command",
    "merge": "loadtest.load.drive.command",
    "play": "loadtest.load.drive.play_command",
    "record": "loadtest.checks.traffic.recording",
    "report": "loadtest.load.report.command",
    "sim": "loadtest.simulations.match.command",
    "soak": "loadtest.checks.soak.command",
    "swarm": "loadtest.checks.swarm.command",
    "train": "loadtest.checks.traffic.dictionary",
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
