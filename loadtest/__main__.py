"""`python -m loadtest COMMAND`."""

import sys

import click

from edge.model import ConfigError
from loadtest.extra import import_command

JOBS = {  # their commands, and the module of each
    "Load tests": {
        "play": "loadtest.load.drive.play_command",
        "drive": "loadtest.load.drive.command",
        "merge": "loadtest.load.drive.command",
        "report": "loadtest.simulations.report.command",
        "compare": "loadtest.simulations.report.command",
    },
    "Simulations": {
        "sim": "loadtest.simulations.match.command",
        "reroutes": "loadtest.simulations.bad_paths.command",
        "epidemic": "loadtest.simulations.epidemic.command",
        "liars": "loadtest.simulations.liars.command",
    },
    "Benchmarks and other checks": {
        "bench": "loadtest.checks.bench.command",
        "comparison": "loadtest.checks.comparison.command",
        "match": "loadtest.checks.match.command",
        "soak": "loadtest.checks.soak.command",
        "swarm": "loadtest.checks.swarm.command",
        "record": "loadtest.checks.traffic.recording",
        "train": "loadtest.checks.traffic.dictionary",
    },
}
COMMANDS = {name: module for commands in JOBS.values() for name, module in commands.items()}
_SUMMARY_MAX = 120  # characters


class _Commands(click.Group):
    """Imports only the command that is run: the image for `drive` has no plotting libraries."""

    def list_commands(self, ctx: click.Context) -> list[str]:  # noqa: ARG002  (click's signature)
        return list(COMMANDS)

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:  # noqa: ARG002
        return import_command(COMMANDS[cmd_name], cmd_name) if cmd_name in COMMANDS else None

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:  # noqa: ARG002
        for job, commands in JOBS.items():
            found = {name: import_command(module, name) for name, module in commands.items()}
            with formatter.section(job):
                formatter.write_dl(
                    [(name, one.get_short_help_str(_SUMMARY_MAX)) for name, one in found.items()]
                )


@click.group(cls=_Commands)
def main() -> None:
    """Load tests, simulations and benchmarks of edge."""


try:
    main()
except ConfigError as error:
    print(f"loadtest: {error}", file=sys.stderr)
    sys.exit(2)
