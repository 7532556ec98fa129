"""The `edge` command: finds subcommands and reports users' mistakes."""

import errno
import pkgutil
import signal
import sys

import click

from edge.cli.ending import HAS_FAILED
from edge.cli.process_1 import act_as_init
from edge.model import ConfigError
from edge.net.text import printable

USAGE_ERROR = 2  # exit status for mistakes of the user, as for click's own usage errors
_SUMMARY_MAX = 60  # characters
# Where each command is, by task. Only the one that is asked for is imported, so that nodes start faster and
# `edge keygen` prints at once.
GROUPS = {
    "Try it": {
        "demo": "edge.cli.demo:demo",
        "origin": "edge.cli.origin:origin",
        "demo-viewers": "edge.cli.demo:demo_viewers",
    },
    "Set up": {
        "init": "edge.cli.init:init",
        "keygen": "edge.cli.keygen:keygen",
        "config": "edge.cli.config:config",
        "run": "edge.cli.node:run",
        "nginx": "edge.cli.nginx:nginx",
        "nginx-config": "edge.cli.nginx:nginx_config",
        "failover-config": "edge.cli.failover:failover_config",
        "tune-tcp": "edge.cli.tune_tcp:tune_tcp",
        "monitoring": "edge.cli.monitoring:monitoring",
    },
    "Prepare for a match": {
        "doctor": "edge.cli.doctor:doctor",
        "schedule": "edge.cli.schedule:schedule",
        "prewarm": "edge.cli.prewarm:prewarm",
        "loadtest": "",  # in an extra, which an installation may lack
    },
    "Watch": {
        "top": "edge.cli.top:top",
        "members": "edge.cli.cluster:members",
        "events": "edge.cli.events:events",
        "quality": "edge.cli.quality:quality",
        "report": "edge.cli.report:report",
    },
    "Act during a match": {
        "purge": "edge.cli.purge:purge",
        "origins": "edge.cli.origins:origins",
        "cdns": "edge.cli.cdns:cdns",
        "monsoon": "edge.cli.monsoon:monsoon",
    },
    "Sell access": {
        "sign-url": "edge.cli.signing:sign_url",
        "shared-tokens": "edge.cli.revoke:shared_tokens",
        "revoke": "edge.cli.revoke:revoke",
        "revocations": "edge.cli.revoke:revocations",
        "signing-keys": "edge.cli.signing_keys:signing_keys",
    },
    "Maintain": {
        "wait": "edge.cli.wait:wait",
        "keys": "edge.cli.keys:keys",
        "log-level": "edge.cli.log_level:log_level",
        "event": "edge.cli.events:event",
    },
    "Look inside": {
        "route": "edge.cli.route:route",
        "services": "edge.cli.services:services",
        "popular": "edge.cli.prewarm:popular",
        "view": "edge.cli.cluster:view",
    },
}
COMMANDS = {name: place for group in GROUPS.values() for name, place in group.items()}
NAMES = sorted(COMMANDS)


class Commands(click.Group):
    """A group that imports commands on demand and prints a `ConfigError` in one line."""

    def list_commands(self, ctx: click.Context) -> list[str]:  # noqa: ARG002  (click's signature)
        """The names, as help shows them."""
        return list(NAMES)

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:  # noqa: ARG002
        """A command by its name."""
        return _import_command(cmd_name)

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:  # noqa: ARG002
        """List the commands by task, with the first sentence of their help, which click would cut."""
        width = max(map(len, NAMES))
        for task, names in GROUPS.items():
            with formatter.section(task):
                formatter.write_dl(
                    (name.ljust(width), command.get_short_help_str(_SUMMARY_MAX))
                    for name in names
                    if (command := _import_command(name)) and not command.hidden
                )

    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        """Find the command that the arguments name; for an unknown one, suggest similar names."""
        try:
            return super().resolve_command(ctx, args)
        except click.NoSuchCommand as error:
            raise click.NoSuchCommand(error.command_name, possibilities=NAMES, ctx=ctx) from None

    def invoke(self, ctx: click.Context) -> None:
        """Run a command."""
        try:
            super().invoke(ctx)
        except ConfigError as error:
            from edge.net.logs import with_priority  # noqa: PLC0415  (commands start sooner without it)

            click.echo(with_priority(f"edge: {printable(str(error))}", "ERROR"), err=True)
            sys.exit(USAGE_ERROR)
        except OSError as error:
            if error.errno != errno.ENOSPC:
                raise
            sys.exit(f"edge: the output cannot be written: {error.strerror}")
        if ctx.meta.get(HAS_FAILED):
            sys.exit(1)


@click.group(cls=Commands, context_settings={"help_option_names": ["-h", "--help"]})
@click.version_option(package_name="edge-coordinator", prog_name="edge")
def main() -> None:
    """Coordinates CDN edge caches that serve live video."""
    signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGINT])  # see `edge.__main__`


def _import_command(name: str) -> click.Command | None:
    if name == "loadtest":
        from loadtest.extra import import_command  # noqa: PLC0415

        return import_command("loadtest.load.drive.play_command", "play")
    if name == "run":
        act_as_init()  # before the imports, which take most of a node's start
    command: click.Command | None = pkgutil.resolve_name(COMMANDS[name]) if name in COMMANDS else None
    return command
