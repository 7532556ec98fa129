"""`edge tune-tcp`: lets new connections of this machine or pod send more in their first round trips."""

import socket

import click

from edge.cli.examples import examples
from edge.model import ConfigError
from edge.net.tcp_routes import tune_default_routes


@click.command("tune-tcp", epilog=examples("edge tune-tcp"))
@click.option("--undo", is_flag=True, help="Take these two values from the routes again.")
def tune_tcp(undo: bool) -> None:
    """Set TCP's initial window and BBR, for faster starts.

    Run it as root where viewers' connections end. It gives the default routes an initial window of 32 packets, and BBR
    if the kernel has it. That applies to all programs, until the network is set up again. Values that a route has stay.
    """
    if not hasattr(socket, "AF_NETLINK"):
        raise ConfigError("tune-tcp", "this system is not Linux", "run it on the machine that serves viewers")
    try:
        lines = list(tune_default_routes(undo=undo))
    except OSError as error:
        hint = "use sudo, or give the container the capability NET_ADMIN"
        raise ConfigError("tune-tcp", f"a route cannot be changed: {error.strerror or error}", hint) from None
    click.echo("\n".join(lines) or "nothing has changed, because there is no default route")
