"""Reads lists of tables, such as `[[services]]`, and says in which line a mistake is."""

import re
from collections.abc import Callable, Iterator, Mapping
from dataclasses import MISSING, fields
from typing import Any

from edge.config.sections import Config
from edge.config.toml import read_toml
from edge.config.values import FieldType, convert
from edge.model import ConfigError

SERVICE_TABLES = ("services", "cdns")  # lists of tables, which are no sections
_KNOWN_TABLES = {*SERVICE_TABLES, *(section.name for section in fields(Config))}
_TABLE = re.compile(r"^\s*\[\[\s*([\w-]+)\s*\]\]", re.ASCII)
_FIELD_NAME = re.compile(r"[A-Za-z0-9_]+")

Place = Callable[[str], str]  # names the file, the line and the field in a message


def read_tables(text: str, where: str, table: str, most: int) -> Iterator[tuple[dict[str, Any], Place]]:
    """Each `[[table]]` of a TOML text, with a function that says where one of its fields is.

    Raises:
        ConfigError: the text is not TOML, or has too many of them.
    """
    document = read_toml(text, where, f"begin each entry with [[{table}]]")
    for name in sorted(document.keys() - _KNOWN_TABLES):
        hint = f"begin each entry with [[{']] or [['.join(SERVICE_TABLES)}]]"
        raise ConfigError(f"{where}:{_line_of_table(text, name)}: {name}", "no such table", hint)
    tables = document.get(table, [])
    if not (isinstance(tables, list) and all(isinstance(entry, dict) for entry in tables)):
        raise ConfigError(
            f"{where}: {table}", "is not a list of tables", f"begin each entry with [[{table}]]"
        )
    if len(tables) > most:
        raise ConfigError(f"{where}: {table}", f"has {len(tables)} entries", f"use at most {most}")
    for index, values in enumerate(tables):

        def place(name: str, index: int = index) -> str:
            line = _line_of(text, table, index, name)
            return f"{where}:{line}: {table}[{index}].{name}" if line else f"{where}: {table}[{index}].{name}"

        yield values, place


def convert_table(types: list[FieldType], values: Mapping[str, Any], place: Place) -> dict[str, Any]:
    """The converted settings of one table.

    Raises:
        ConfigError: a setting is unknown, missing or invalid.
    """
    known = {field.name: field for field in types}
    for name in values:
        if name not in known:
            raise ConfigError(place(name), "no such field", f"known are: {', '.join(sorted(known))}")
    for field in types:
        if field.default is MISSING and field.name not in values:
            raise ConfigError(place(field.name), "is not set", "each entry needs it")
    return {name: convert(known[name], value, place(name)) for name, value in values.items()}


def _line_of_table(text: str, name: str) -> int:
    """The first line with a name, as in `[[name]]`, `[name]` or `name = 1`; 0 if it is written otherwise."""
    begins = re.compile(rf"[\s\[\"']*{re.escape(name)}(?![\w-])").match
    return next((number for number, line in enumerate(text.splitlines(), 1) if begins(line)), 0)


def _line_of(text: str, table: str, index: int, name: str) -> int:
    """The line of a field in the table with this index, or else of the table itself; 0 if it is written otherwise."""
    found = -1
    line_of_table = 0
    for number, line in enumerate(text.splitlines(), 1):
        if match := _TABLE.match(line):
            if found == index:
                break
            found += match[1] == table
            line_of_table = number if found == index else 0
        elif found == index and (key := _FIELD_NAME.match(line.strip())) and key[0] == name:
            return number
    return line_of_table
