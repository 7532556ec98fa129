"""The `edge` command: finds subcommands and reports users' mistakes."""

import errno
import signal
import sys

import click

from edge.cli.ending import HAS_FAILED
from edge.cli.process_1 import act_as_init
from edge.model import ConfigError
from edge.net.text import printable

USAGE_ERROR = 2  # exit status for mistakes of the user, as for click's own usage errors
_SUMMARY_MAX = 60  # characters
NAMES = (
    "cdns",
    "config",
    "demo",
    "demo-viewers",
    "doctor",
    "event",
    "events",
    "failover-config",
    "init",
    "keygen",
    "keys",
    "loadtest",
    "log-level",
    "members",
    "monitoring",
    "monsoon",
    "nginx",
    "nginx-config",
    "origin",
    "origins",
    "popular",
    "prewarm",
    "purge",
    "quality",
    "report",
    "revocations",
    "revoke",
    "route",
    "run",
    "schedule",
    "services",
    "shared-tokens",
    "sign-url",
    "signing-keys",
    "top",
    "tune-tcp",
    "view",
    "wait",
)


class Commands(click.Group):
    """A group that imports commands on demand and prints a `ConfigError` in one line."""

    def list_commands(self, ctx: click.Context) -> list[str]:  # noqa: ARG002  (click's signature)
        """The names, as help shows them."""
        return list(NAMES)

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:  # noqa: ARG002
        """A command by its name."""
        return _import_command(cmd_name)

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:  # noqa: ARG002
        """List the commands with the first sentence of their help, which click would cut to the width of a line."""
        shown = {
            name: subcommand
            for name in NAMES
            if (subcommand := _import_command(name)) and not subcommand.hidden
        }
        with formatter.section("Commands"):
            formatter.write_dl(
                [(name, subcommand.get_short_help_str(_SUMMARY_MAX)) for name, subcommand in shown.items()]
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
            click.echo(f"edge: {printable(str(error))}", err=True)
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
    """Import only the module of this command, so that nodes start faster and `edge keygen` prints at once."""
    if name == "loadtest":
        from loadtest.extra import import_command

        return import_command("loadtest.load.drive.play_command", "play")
    return _service_command(name) or _client_command(name) or _viewer_command(name)


def _service_command(name: str) -> click.Command | None:
    """Commands that run a service or create a file for one."""
    match name:
        case "run":
            act_as_init()  # before the imports, which take most of a node's start
            from edge.cli.node import run as command
        case "config":
            from edge.cli.config import config as command
        case "init":
            from edge.cli.init import init as command
        case "failover-config":
            from edge.cli.failover import failover_config as command
        case "tune-tcp":
            from edge.cli.tune_tcp import tune_tcp as command
        case "origin":
            from edge.cli.origin import origin as command
        case "demo":
            from edge.cli.demo import demo as command
        case "demo-viewers":
            from edge.cli.demo import demo_viewers as command
        case "keygen":
            from edge.cli.keygen import keygen as command
        case "monitoring":
            from edge.cli.monitoring import monitoring as command
        case "nginx":
            from edge.cli.nginx import nginx as command
        case "nginx-config":
            from edge.cli.nginx import nginx_config as command
        case _:
            return None
    return command


def _client_command(name: str) -> click.Command | None:
    """Commands that send requests to a running node."""
    match name:
        case "view":
            from edge.cli.cluster import view as command
        case "members":
            from edge.cli.cluster import members as command
        case "wait":
            from edge.cli.wait import wait as command
        case "keys":
            from edge.cli.keys import keys as command
        case "log-level":
            from edge.cli.log_level import log_level as command
        case "top":
            from edge.cli.top import top as command
        case "origins":
            from edge.cli.origins import origins as command
        case "cdns":
            from edge.cli.cdns import cdns as command
        case "purge":
            from edge.cli.purge import purge as command
        case "event":
            from edge.cli.events import event as command
        case "events":
            from edge.cli.events import events as command
        case "monsoon":
            from edge.cli.monsoon import monsoon as command
        case "prewarm":
            from edge.cli.prewarm import prewarm as command
        case "popular":
            from edge.cli.prewarm import popular as command
        case "route":
            from edge.cli.route import route as command
        case "schedule":
            from edge.cli.schedule import schedule as command
        case "services":
            from edge.cli.services import services as command
        case _:
            return None
    return command


def _viewer_command(name: str) -> click.Command | None:
    """Commands about viewers and their tokens."""
    match name:
        case "doctor":
            from edge.cli.doctor import doctor as command
        case "quality":
            from edge.cli.quality import quality as command
        case "report":
            from edge.cli.report import report as command
        case "sign-url":
            from edge.cli.signing import sign_url as command
        case "signing-keys":
            from edge.cli.signing_keys import signing_keys as command
        case "revoke":
            from edge.cli.revoke import revoke as command
        case "revocations":
            from edge.cli.revoke import revocations as command
        case "shared-tokens":
            from edge.cli.revoke import shared_tokens as command
        case _:
            return None
    return command
