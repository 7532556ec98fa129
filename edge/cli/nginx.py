"""`edge nginx-config`: prints the configuration for nginx in front of a node."""

import pathlib
import subprocess
from contextlib import suppress
from dataclasses import replace

import click

from edge.cli.examples import examples
from edge.cli.settings import load_settings, settings_options
from edge.decide.sizing import capacity_warning
from edge.model import ConfigError
from edge.net.machine import read_machine
from edge.net.sockets import has_ipv6
from edge.nginx.config import render
from edge.nginx.modules import for_build


@click.command("nginx-config", epilog=examples("edge nginx-config --config edge.toml --to nginx.conf"))
@click.option("--to", metavar="FILE", help="Write it to this file [default: standard output].")
@settings_options
def nginx_config(file: str | None, to: str | None, **flags: str | None) -> None:
    """Print the configuration for nginx in front of a node.

    Uses the settings of `edge run`: give both commands the same flags, variables and file. Run it where nginx will
    run: processes and connections follow node.capacity and the limits there, and the modules of that nginx are used.
    """
    config = load_settings(file, {**flags, "cache__backend": "nginx"})
    if config.public.bind.startswith("[::]:") and not has_ipv6():  # nginx would not start
        public = replace(config.public, bind=config.public.bind.replace("[::]", "0.0.0.0"))  # noqa: S104
        config = replace(config, public=public)
    machine = read_machine()
    if warning := capacity_warning(config, machine):
        click.echo(f"warning: {warning}", err=True)
    text = render(config, machine)
    # nginx may be in another container; `nginx.sh` looks there.
    with suppress(OSError, subprocess.SubprocessError):
        version = subprocess.run(["nginx", "-V"], capture_output=True, text=True, timeout=10, check=True)  # noqa: S607
        text = for_build(text, version.stderr)
    if to is None:
        click.echo(text, nl=False)
        return
    try:
        pathlib.Path(to).write_text(text, encoding="utf-8")
    except OSError as error:
        hint = "choose a file in a writable folder"
        raise ConfigError("--to", f"{to} cannot be written: {error.strerror}", hint) from None
