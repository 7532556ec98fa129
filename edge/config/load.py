"""Builds the configuration from flags, environment variables and a TOML file."""

import difflib
import re
from collections.abc import Mapping
from dataclasses import MISSING, dataclass, fields
from functools import cache
from typing import Any, get_type_hints

from edge.config.checks import check
from edge.config.sections import Config
from edge.config.tables import SERVICE_TABLES
from edge.config.toml import read_toml
from edge.config.values import FieldType, convert, fields_of
from edge.model import ConfigError

_RELOADED_SECTIONS = ("log",)  # SIGHUP applies their changes; changes of all others need a restart
# Variables that Kubernetes sets in every pod for a Service whose name begins with "edge-".
_SERVICE_LINK = re.compile(r"_(SERVICE_(HOST|PORT\w*)|PORT(_\w+)?)$")


@dataclass(frozen=True, slots=True)
class Source:
    """Raw settings from one place.

    Args:
        values: by `section.field`; None stands for a setting that is not given.
        name_format: how errors name a setting from here; contains ``{flag}``, ``{variable}`` or ``{path}``.
    """

    values: Mapping[str, Any]
    name_format: str

    @classmethod
    def flags(cls, values: Mapping[str, Any]) -> Source:
        """Settings from the command line."""
        return cls(values, "{flag}")

    @classmethod
    def environment(cls, environ: Mapping[str, str]) -> Source:
        """Settings from ``EDGE_SECTION_FIELD`` variables. Variables that begin with no section's name are ignored.

        Raises:
            ConfigError: a variable names a section, but no field of it.
        """
        known = {field.variable: field.path for field in field_types()}
        sections = tuple(f"EDGE_{section.name}_".upper() for section in fields(Config))
        values = {}
        for name, value in environ.items():
            if name in known:
                values[known[name]] = _without_quotes(value)
            elif name.startswith(sections) and not _SERVICE_LINK.search(name):
                raise ConfigError(name, "no such variable", suggestion(name, list(known)))
        return cls(values, "{variable}")

    @classmethod
    def toml(cls, text: str, where: str) -> Source:
        """Settings from the contents of a TOML file, which is named `where`.

        Raises:
            ConfigError: the text is not TOML, or has an unknown section or field.
        """
        tables = read_toml(text, where, 'use [section] lines and field = "value" lines')
        known = [field.path for field in field_types()]
        sections = [section.name for section in fields(Config)]
        values = {}
        # `edge.config.services` reads these from the same file, also while the node runs.
        for name in SERVICE_TABLES:
            if tables.pop(name, None) is not None:
                values["cache.services_file"] = where
        for section, table in tables.items():
            if section not in sections:
                raise ConfigError(f"{where}: [{section}]", "no such section", suggestion(section, sections))
            if not isinstance(table, dict):
                raise ConfigError(f"{where}: {section}", "is a section", f"begin it with [{section}]")
            for name, value in table.items():
                if (path := f"{section}.{name}") not in known:
                    raise ConfigError(f"{where}: {path}", "no such field", suggestion(path, known))
                values[path] = value
        return cls(values, f"{where}: {{path}}")

    def name_of(self, field: FieldType) -> str:
        """How errors name a setting from here."""
        return self.name_format.format(flag=field.flag, variable=field.variable, path=field.path)


@cache
def field_types() -> tuple[FieldType, ...]:
    """All settings, section by section."""
    return tuple(
        field
        for section, settings in get_type_hints(Config).items()
        for field in fields_of(settings, section)
    )


def load(*sources: Source) -> Config:
    """Build and check the configuration. If several sources give a setting, the first one wins.

    Raises:
        ConfigError: a value is invalid, a required setting is missing, or two settings contradict each other.
    """
    sections: dict[str, dict[str, Any]] = {section.name: {} for section in fields(Config)}
    for field in field_types():
        if source := _source_of(field, sources):
            sections[field.section][field.name] = convert(
                field, source.values[field.path], source.name_of(field)
            )
        elif field.default is MISSING:
            raise ConfigError(field.path, "is not set", f"use {field.flag} or {field.variable}")
    types = get_type_hints(Config)
    config = Config(**{name: types[name](**values) for name, values in sections.items()})
    check(config)
    return config


def places_of_settings(*sources: Source) -> dict[str, str]:
    """Where each setting that is not the default comes from, by its path, e.g. `EDGE_NODE_ZONE`."""
    found = ((field, _source_of(field, sources)) for field in field_types())
    return {field.path: source.name_of(field) for field, source in found if source}


def _source_of(field: FieldType, sources: tuple[Source, ...]) -> Source | None:
    return next((source for source in sources if source.values.get(field.path) is not None), None)


def changed_settings(old: Config, new: Config) -> list[str]:
    """The paths of the settings whose values differ and need a restart, such as `gossip.bind`."""

    def value(config: Config, path: str) -> object:
        section, _, name = path.partition(".")
        return getattr(getattr(config, section), name)

    paths = [field.path for field in field_types() if field.section not in _RELOADED_SECTIONS]
    return [path for path in paths if value(old, path) != value(new, path)]


def _without_quotes(value: str) -> str:
    """The value of a variable whose quotes were kept, as `docker run --env-file` does."""
    value = value.strip()
    quoted = len(value) > 1 and value[0] == value[-1] and value[0] in "\"'"
    return value[1:-1] if quoted and value[0] not in value[1:-1] else value


def suggestion(name: str, known: list[str], otherwise: str = "") -> str:
    """The hint for a name that is not known: a similar one, else the hint `otherwise`, else all that are known."""
    if similar := difflib.get_close_matches(name, known, n=1):
        return f"did you mean {similar[0]}?"
    return otherwise or f"known are: {', '.join(sorted(known))}"
