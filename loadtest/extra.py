"""The libraries of the extra `loadtest`, which an installation may lack."""

import importlib
from importlib.util import find_spec

import click

from edge.model import ConfigError

_LIBRARIES = ("hdrh", "matplotlib", "numpy", "psutil")


def require(*libraries: str) -> None:
    """Raise ConfigError if one of these libraries is not installed."""
    if not all(map(find_spec, libraries)):
        hint = (
            "run `pip install 'edge-coordinator[loadtest] @ git+URL'` with the URL of your repository, "
            "or in a checkout `make install-loadtest` or `pip install '.[loadtest]'`"
        )
        raise ConfigError("loadtest", "needs more libraries", hint)


def import_command(module: str, name: str) -> click.Command:
    """The command `name` of a module; if a library is missing, one that says so."""
    try:
        command: click.Command = getattr(importlib.import_module(module), f"{name}_command")
    except ModuleNotFoundError as error:
        if (error.name or "").partition(".")[0] not in _LIBRARIES:
            raise
        return click.Command(
            name,
            {"ignore_unknown_options": True, "allow_extra_args": True},
            callback=lambda: require(*_LIBRARIES),
            help="Needs the extra `loadtest`.",
            add_help_option=False,
        )
    return command
