"""Help of all commands."""

import os
import shlex
import subprocess
import sys
from pathlib import Path
from unittest import mock

import click
import pytest
from click.testing import CliRunner

from edge.cli import main
from edge.cli.main import NAMES
from needs import needs

COMMANDS = {name: main.get_command(None, name) for name in NAMES}
VISIBLE = [name for name, command in COMMANDS.items() if not command.hidden]


@pytest.mark.parametrize("name", VISIBLE)
def test_examples_are_valid_commands(name, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "new.key").touch()
    marker, title, *lines = COMMANDS[name].epilog.splitlines()
    assert (marker, title, bool(lines)) == ("\b", "Examples:", True)
    for line in lines:
        program, *arguments = shlex.split(line.partition(">")[0])
        with mock.patch.object(click.Command, "invoke"):  # only parse
            result = CliRunner().invoke(main, arguments)
        assert (program, result.exit_code) == ("edge", 0), f"{line}\n{result.output}"


@needs("bash")
def test_bash_completes_subcommands():
    script = """
        eval "$(_EDGE_COMPLETE=bash_source edge)"
        COMP_WORDS=(edge members fo) COMP_CWORD=2
        _edge_completion edge
        echo "${COMPREPLY[@]}"
    """
    environment = os.environ | {"PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}"}
    done = subprocess.run(["bash", "-c", script], env=environment, capture_output=True, text=True, check=True)
    assert done.stdout == "forget\n"


def test_help_lists_each_command_once_in_a_small_group_with_a_whole_sentence():
    text = CliRunner().invoke(main, ["--help"], terminal_width=80).output
    groups = [group.splitlines()[1:] for group in text.partition("and exit.\n\n")[2].split("\n\n")]
    assert max(map(len, groups)) < 10
    lines = [line for group in groups for line in group]
    assert sorted(line.split()[0] for line in lines) == VISIBLE
    assert [line for line in lines if line.endswith(("...", "e.g."))] == []
