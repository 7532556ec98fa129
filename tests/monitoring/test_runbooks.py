"""Each alert has a runbook page, and the commands, links and metrics of the pages exist."""

import re
import shlex
from pathlib import Path

import click
import pytest

from edge.cli.main import main
from helm.alerts import alerts_of_hosts

DOCS = Path(__file__).resolve().parents[2] / "docs"
INDEX = DOCS / "runbooks/README.md"
PAGES = sorted(path for path in INDEX.parent.glob("*.md") if path != INDEX)
SECTIONS = ["What viewers notice", "Diagnose", "What to do", "When it ends"]


def commands(text):
    """The `edge …` commands of a page: after `$` in a block, as inline code, or after `--` in another command."""
    inline = re.sub(r"\s*\n\s*", " ", re.sub(r"```.*?```", "", text, flags=re.DOTALL))
    found = re.findall(r"^\$ (edge .*)$", text, re.MULTILINE) + re.findall(r"`(edge [a-z][^`]*)`", inline)
    return found + re.findall(r"-- (edge [^`\n]*)", text)


def error_in(line):
    """Why the command line rejects a command; empty if it accepts it."""
    command, words = main, shlex.split(line)[1:]
    while isinstance(command, click.Group) and words and not words[0].startswith("-"):
        name = words.pop(0)
        command = command.get_command(click.Context(command), name)
        if command is None:
            return f"no command {name}"
    try:
        if any(word.startswith("-") for word in words):  # without options the page may only name the command
            command.make_context(line, words)
    except click.UsageError as error:
        return error.format_message()
    return ""


def test_each_alert_has_a_page_and_a_row_in_the_index():
    expected = {(one["alert"], one["labels"]["severity"]) for one in alerts_of_hosts()}
    rows = re.findall(r"^\| \[(\w+)\]\(\1\.md\) \| (\w+) \|", INDEX.read_text("utf-8"), re.MULTILINE)
    assert set(rows) == expected
    assert {path.stem for path in PAGES} == {name for name, _ in expected}


@pytest.mark.parametrize("page", PAGES, ids=lambda path: path.stem)
def test_a_page_has_the_usual_sections(page):
    text = page.read_text("utf-8")
    (rule,) = [one for one in alerts_of_hosts() if one["alert"] == page.stem]
    head = f"# {page.stem}\n\nSeverity {rule['labels']['severity']}, fires after {rule['for']}."
    assert text.startswith(head)
    assert re.findall(r"^## (.+)$", text, re.MULTILINE) == SECTIONS


@pytest.mark.parametrize("page", [*PAGES, INDEX], ids=lambda path: path.stem)
def test_commands_links_and_metrics_of_a_page_exist(page):
    text = page.read_text("utf-8")
    assert [error for line in commands(text) if (error := error_in(line))] == []
    assert all((page.parent / link).is_file() for link in re.findall(r"\]\(([^)#]+)\)", text))
    metrics = (DOCS / "METRICS.md").read_text("utf-8")
    assert all(
        f"`{name}" in metrics for name in re.findall(r"\bedge_[a-z_]+[a-z]", text.replace("_count", ""))
    )


def test_wrong_commands_are_found():
    assert error_in("edge members --output json") == error_in("edge monsoon status") == ""
    assert error_in("edge memebrs") == "no command memebrs"
    assert "No such option" in error_in("edge members --outptu json")
    text = "Run `edge a\nb`.\n```console\n$ edge c\n$ kubectl -- edge d\n```\n"
    assert commands(text) == ["edge c", "edge a b", "edge d"]
