"""`edge nginx` runs nginx in front of a node; `edge nginx-config` only prints its configuration."""

import os
import pwd
from dataclasses import replace

import click

from edge.cli import local_node
from edge.cli.examples import examples
from edge.cli.settings import load_settings, settings_options
from edge.config import Config
from edge.config.sizing import capacity_warning
from edge.model import ConfigError
from edge.net.key_files import write_output
from edge.net.logs import with_priority
from edge.net.machine import read_machine
from edge.net.sockets import has_ipv6
from edge.nginx import launch
from edge.nginx.config import render
from edge.nginx.modules import for_build


@click.command(epilog=examples("edge nginx --config edge.toml", "edge nginx --config edge.toml --reload"))
@click.option(
    "--reload", is_flag=True, help="Give the running nginx a new configuration, and end when it has it."
)
@settings_options
def nginx(file: str | None, reload: bool, **flags: str | None) -> None:
    """Run nginx in front of a node.

    Uses the settings of `edge run`: give both commands the same flags, variables and file. Reloads nginx when services,
    keys or the certificate change, and sends viewers to another node while this one hangs. After SIGTERM it serves for
    node.drain_s, as the node does. Without a file and a folder, --reload uses /etc/edge/edge.toml.
    """
    if reload and not (file or flags["nginx__folder"] or os.environ.get("EDGE_NGINX_FOLDER")):
        file = local_node.SETTINGS_FILE
    local_node.refuse_root(file, "systemctl reload edge-nginx" if reload else "systemctl")
    config = load_settings(file, flags)
    if config.cache.backend != "nginx":
        hint = "set it to nginx, also for `edge run`, and set nginx.folder"
        raise ConfigError("cache.backend", f"is {config.cache.backend}", hint)
    _check_user(config.nginx.user)
    if not (version := launch.nginx_version()):
        raise ConfigError("nginx", "is not installed", "on Debian and Ubuntu: apt-get install nginx")
    text = _configuration(config, version)
    if not reload:
        launch.run(config, text, _warn)
    is_new = launch.reload(config, text)
    click.echo("nginx has the new configuration" if is_new else "nginx has this configuration already")


@click.command("nginx-config", epilog=examples("edge nginx-config --config edge.toml --to nginx.conf"))
@click.option("--to", metavar="FILE", help="Write it to this file [default: standard output].")
@settings_options
def nginx_config(file: str | None, to: str | None, **flags: str | None) -> None:
    """Print the configuration for nginx in front of a node.

    Uses the settings of `edge run`: give both commands the same flags, variables and file. Run it where nginx will
    run: processes and connections follow the cores, memory and limits there, and the modules of that nginx are used.
    """
    config = load_settings(file, {**flags, "cache__backend": "nginx"})
    text = _configuration(config, launch.nginx_version())
    if to is None:
        click.echo(text, nl=False)
    else:
        write_output(to, text, "--to")


def _configuration(config: Config, version: str) -> str:
    """The configuration for this machine; `version` is the output of its `nginx -V`, if it has nginx."""
    if config.public.bind.startswith("[::]:") and not has_ipv6():  # nginx would not start
        public = replace(config.public, bind=config.public.bind.replace("[::]", "0.0.0.0"))  # noqa: S104
        config = replace(config, public=public)
    machine = read_machine()
    if warning := capacity_warning(config, machine):
        _warn(warning)
    text = render(config, machine)
    # If nginx is in another container, `nginx.sh` adapts the text there.
    return for_build(text, version) if version else text


def _warn(warning: str) -> None:
    click.echo(with_priority(f"warning: {warning}", "WARNING"), err=True)


def _check_user(user: str) -> None:
    """Under root, nginx would run its workers as nobody, who cannot use the node's files.

    Raises:
        ConfigError: this is root, and `user` is none of this machine.
    """
    if os.geteuid() != 0:
        return
    try:
        is_root = pwd.getpwnam(user).pw_uid == 0
    except KeyError:
        problem = f"{user!r} is not a user" if user else "is not set, and this command runs as root"
        raise ConfigError("nginx.user", problem, "name the node's user, or run it as that user") from None
    if not is_root:
        _warn(f"nginx runs as root with files that the user {user} can change; run this command as {user}")
