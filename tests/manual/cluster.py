"""The cluster file of the manual, with the changes that a page shows."""

import tomllib

from edge.hosts.rendering import toml_value
from manual.pages import blocks

(EXAMPLE,) = (block.text for block in blocks("docs/hosts.md") if block.language == "toml")


def merged(tables, more):
    return tables | {
        key: merged(tables.get(key, {}), value) if isinstance(value, dict) else value
        for key, value in more.items()
    }


def with_lines(text, lines):
    """A TOML file after a reader has put `lines` into their sections."""
    tables = merged(tomllib.loads(text), tomllib.loads(lines))
    return "".join(f"{key} = {toml_value(value)}\n" for key, value in tables.items())
