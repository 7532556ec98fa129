"""The settings of a node as command line options."""

import os
import socket
from collections.abc import Mapping
from dataclasses import replace
from typing import Any

import click

from edge.config import Config, Source, field_types, load
from edge.config.values import FieldType, accepted, default_of
from edge.net.text_files import read_text


class _SettingOption(click.Option):
    """An option whose help also has the accepted values and the default."""

    def __init__(self, *names: Any, field: FieldType, **attributes: Any) -> None:
        super().__init__(*names, **attributes)
        self._field = field

    def get_help_record(self, ctx: click.Context) -> tuple[str, str] | None:
        """The option and its help. The values are described only here, because it takes a while."""
        record = super().get_help_record(ctx)
        default = default_of(self._field)
        values = accepted(self._field) + (f"; default: {default}" if default else "")
        return record and (record[0], f"{record[1]}  [{values}]")


def settings_options(command: Any) -> Any:
    """Add one option per setting, and --config."""
    for setting in reversed(field_types()):
        command = click.option(
            setting.flag,
            setting.path.replace(".", "__"),
            metavar="VALUE",
            help=f"{setting.description}  [{setting.variable}]",
            cls=_SettingOption,
            field=setting,
        )(command)
    help_text = "TOML file with settings; flags and EDGE_* variables override it."
    return click.option("--config", "file", envvar="EDGE_CONFIG", metavar="FILE", help=help_text)(command)


def load_settings(file: str | None, flags: Mapping[str, str | None]) -> Config:
    """Merge the settings: flags override EDGE_* variables, which override the TOML file.

    Raises:
        ConfigError: a setting is invalid or the file cannot be read.
    """
    return load(*setting_sources(file, flags))


def load_node_settings(file: str | None, flags: Mapping[str, str | None]) -> Config:
    """As `load_settings`. Without a services file, `file` is one: services may be added to it while the node runs."""
    config = load_settings(file, flags)
    if config.cache.services_file or not file:
        return config
    return replace(config, cache=replace(config.cache, services_file=file))


def setting_sources(file: str | None, flags: Mapping[str, str | None]) -> list[Source]:
    """What `load_settings` merges.

    Raises:
        ConfigError: an unknown setting is given, or the file cannot be read.
    """
    return [
        Source.flags({name.replace("__", "."): value for name, value in flags.items()}),
        Source.environment(os.environ),
        *([Source.toml(read_text(file, "--config"), file)] if file else []),
        Source({"node.name": socket.gethostname()}, "host name"),
    ]
