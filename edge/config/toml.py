"""Reads the text of a TOML file, explains what people who know other formats get wrong, and finds lines."""

import re
import tomllib
from collections.abc import Iterator
from typing import Any

from edge.model import ConfigError

_YAML = re.compile(r"\s*(- )?[\w.-]+:(\s|$)|---\s*$|\s*- ")
_JSON = re.compile(r"\s*\{")
_WITHOUT_QUOTES = re.compile(r"\s*([\w.-]+)\s*=\s*[^\s\"'\[{#]")
_LINE = re.compile(r"\(at line (\d+), column \d+\)$")
_MAY_END_VALUE = re.compile(r"[]}]|'{3}|\"{3}")  # of several lines
_DEPTH_MAX = 8  # of the keys whose lines are kept

type Keys = tuple[str | int, ...]


def read_toml(text: str, where: str, hint: str) -> dict[str, Any]:
    """The tables of a TOML text, which is named `where`.

    Numbers with a decimal point stay text, so that a version such as 1.10 does not become 1.1.

    Raises:
        ConfigError: the text is not TOML; `hint` says what would be right if nothing better is known.
    """
    try:
        return tomllib.loads(text, parse_float=str)
    except (ValueError, RecursionError) as error:  # also of huge numbers and of deep nesting
        match = _LINE.search(str(error))
        number = int(match[1]) if match else 0
        line = text.splitlines()[number - 1] if 0 < number <= len(text.splitlines()) else ""
        place = f"{where}:{number}"
        if _YAML.match(line):
            problem = "this looks like YAML, but the file must be TOML"
            raise ConfigError(place, problem, 'use [section] lines and field = "value" lines') from None
        if number and _JSON.match(text):
            problem = "this looks like JSON, but the file must be TOML"
            raise ConfigError(place, problem, 'use [section] lines and field = "value" lines') from None
        if value := _WITHOUT_QUOTES.match(line):
            problem = f"the value of {value[1]} needs plain quotes"
            raise ConfigError(place, problem, f'write {value[1]} = "..."') from None
        if line.startswith("```"):
            raise ConfigError(place, "is a Markdown fence", "remove the lines with ```") from None
        if "\u00a0" in line:
            raise ConfigError(place, "has a no-break space", "use an ordinary space") from None
        raise ConfigError(where, f"is not valid TOML: {error}", hint) from None


class KeyLines:
    """The line of each key in a valid TOML text.

    `tomllib` keeps no positions, so this gives it one statement at a time. An entry of a list of tables has its
    index as a key: ("services", 1, "origins") is the field `origins` below the second `[[services]]`.
    """

    def __init__(self, text: str) -> None:
        self._lines: dict[Keys, int] = {}
        last_indexes: dict[Keys, int] = {}  # of each list of tables
        table: Keys = ()
        for number, is_header, statement in _statements(text):
            if is_header:
                table = ()
                for key, value in _header_keys(statement):
                    table = (*table, key)
                    self._lines.setdefault(table, number)
                    if isinstance(value, list):
                        last_indexes[table] = last_indexes.get(table, -1) + 1
                    if table in last_indexes:
                        table = (*table, last_indexes[table])
                        self._lines.setdefault(table, number)
            else:
                self._add(table, statement, number)

    def find(self, *keys: str | int) -> int:
        """The line that sets a nested key, or else the nearest table above it; 0 if the text has neither."""
        while keys and keys not in self._lines:
            keys = keys[:-1]
        return self._lines[keys] if keys else 0

    def _add(self, keys: Keys, value: object, number: int) -> None:
        self._lines.setdefault(keys, number)
        if isinstance(value, dict) and len(keys) < _DEPTH_MAX:
            for key, item in value.items():
                self._add((*keys, key), item, number)


def _statements(text: str) -> Iterator[tuple[int, bool, dict[str, Any]]]:
    """The first line of each statement, whether it is a [header], and what it means by itself."""
    lines = text.replace("\r\n", "\n").split("\n")
    first = 0
    for last, line in enumerate(lines):
        if last > first and not _MAY_END_VALUE.search(line):
            continue
        try:
            statement = tomllib.loads("\n".join(lines[first : last + 1]))
        except tomllib.TOMLDecodeError:
            continue  # the value goes on in the next line
        if statement:
            yield first + 1, lines[first].lstrip().startswith("["), statement
        first = last + 1


def _header_keys(value: object) -> Iterator[tuple[str, object]]:
    """The keys of a header such as [zones.pune], each with its value, which is a list after [[."""
    while isinstance(value, dict) and value:
        [(key, value)] = value.items()
        yield key, value
