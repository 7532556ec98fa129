"""Reads lists of tables, such as `[[services]]`, and says in which line a mistake is."""

import re
from collections.abc import Callable, Iterator, Mapping
from dataclasses import MISSING, fields
from typing import Any

from edge.config.sections import Config
from edge.config.toml import KeyLines, read_toml
from edge.config.values import FieldType, convert
from edge.model import ConfigError

SERVICE_TABLES = ("services", "cdns")  # lists of tables, which are no sections
_KNOWN_TABLES = {*SERVICE_TABLES, *(section.name for section in fields(Config))}

Locate = Callable[[str], str]  # gives a field its name in errors: edge.toml:7: services[0].origins


def read_tables(text: str, where: str, table: str, most: int) -> Iterator[tuple[dict[str, Any], Locate]]:
    """Each `[[table]]` of a TOML text, with a function that says where one of its fields is.

    Raises:
        ConfigError: the text is not TOML, or has too many of them.
    """
    if (count := len(re.findall(rf"^\[\[{table}]]", text, re.MULTILINE))) > most:  # parsing would take long
        raise _too_many(where, table, count, most)
    document = read_toml(text, where, f"begin each entry with [[{table}]]")
    lines = KeyLines(text)
    for name in sorted(document.keys() - _KNOWN_TABLES):
        hint = f"begin each entry with [[{']] or [['.join(SERVICE_TABLES)}]]"
        raise ConfigError(f"{where}:{lines.find(name)}: {name}", "no such table", hint)
    tables = document.get(table, [])
    if not (isinstance(tables, list) and all(isinstance(entry, dict) for entry in tables)):
        raise ConfigError(
            f"{where}: {table}", "is not a list of tables", f"begin each entry with [[{table}]]"
        )
    if len(tables) > most:
        raise _too_many(where, table, len(tables), most)
    for index, values in enumerate(tables):

        def locate(name: str, index: int = index) -> str:
            line = lines.find(table, index, name)
            return f"{where}:{line}: {table}[{index}].{name}"

        yield values, locate


def _too_many(where: str, table: str, count: int, most: int) -> ConfigError:
    return ConfigError(f"{where}: {table}", f"has {count} entries", f"use at most {most}")


def convert_table(types: list[FieldType], values: Mapping[str, Any], locate: Locate) -> dict[str, Any]:
    """The converted settings of one table.

    Raises:
        ConfigError: a setting is unknown, missing or invalid.
    """
    known = {field.name: field for field in types}
    for name in values:
        if name not in known:
            raise ConfigError(locate(name), "no such field", f"known are: {', '.join(sorted(known))}")
    for field in types:
        if field.default is MISSING and field.name not in values:
            raise ConfigError(locate(field.name), "is not set", "each entry needs it")
    return {name: convert(known[name], value, locate(name)) for name, value in values.items()}
