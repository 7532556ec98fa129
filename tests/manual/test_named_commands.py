"""The commands that a page names in its text exist, with their options."""

import re
import shlex

import click
import pytest

from edge.cli.main import main
from manual.pages import MANUAL, ROOT

PAGES = [*MANUAL, *sorted((ROOT / "docs/runbooks").glob("*.md")), ROOT / "helm/edge/README.md"]


def commands(text):
    """The `edge …` commands of a page: as inline code, or after `--` in another command."""
    inline = re.sub(r"\s*\n\s*", " ", re.sub(r"```.*?```", "", text, flags=re.DOTALL))
    found = re.findall(r"`(?:sudo )?(edge [a-z][^`]*)`", inline)
    return found + re.findall(r"-- (edge [a-z][^`#\n]*)", text)


def error_in(line):
    """Why the command line rejects a command; empty if it accepts it."""
    command, words = main, shlex.split(line)[1:]
    while isinstance(command, click.Group) and words and not words[0].startswith("-"):
        name = words.pop(0)
        command = command.get_command(click.Context(command), name)
        if command is None:
            return f"no command {name}"
    known = [name for parameter in command.get_params(click.Context(command)) for name in parameter.opts]
    return next((f"no option {word}" for word in words if word.startswith("-") and word not in known), "")


@pytest.mark.parametrize("page", PAGES, ids=lambda page: str(page.relative_to(ROOT)))
def test_commands_exist(page):
    assert [
        f"{line}: {error}" for line in commands(page.read_text("utf-8")) if (error := error_in(line))
    ] == []


def test_wrong_commands_are_found():
    assert error_in("edge members --output json") == error_in("edge monsoon status") == ""
    assert error_in("edge memebrs") == "no command memebrs"
    assert error_in("edge members --outptu json") == "no option --outptu"
    text = "Run `edge a\nb`.\n```console\n$ kubectl -- edge d\n```\n"
    assert commands(text) == ["edge a b", "edge d"]
