"""Reads the text of a TOML file, and explains what people who know other formats get wrong."""

import re
import tomllib
from collections.abc import Sequence
from typing import Any

from edge.model import ConfigError

_YAML = re.compile(r"\s*(- )?[\w.-]+:(\s|$)|---\s*$|\s*- ")
_JSON = re.compile(r"\s*\{")
_WITHOUT_QUOTES = re.compile(r"\s*([\w.-]+)\s*=\s*[^\s\"'\[{#]")
_LINE = re.compile(r"\(at line (\d+), column \d+\)$")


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


def line_of(text: str, keys: Sequence[str]) -> int:
    """The line that sets a nested key, or else the nearest table above it; 0 if the text has neither.

    The parser keeps no positions, so this parses ever longer beginnings of the text. Use it only for errors.
    """
    lines = text.split("\n")
    found = 0
    found_depth = 0
    first = 1  # line of the present statement
    for last in range(1, len(lines) + 1):
        try:
            depth = _depth(tomllib.loads("\n".join(lines[:last])), keys)
        except tomllib.TOMLDecodeError:
            continue
        if depth > found_depth:
            found = first
            found_depth = depth
        first = last + 1
    return found


def _depth(table: object, keys: Sequence[str]) -> int:
    """How many of the nested keys exist."""
    if keys and isinstance(table, dict) and keys[0] in table:
        return 1 + _depth(table[keys[0]], keys[1:])
    return 0
