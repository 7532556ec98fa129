"""Runs the commands of docs/paid-match.md as they stand, in a network namespace, so that its ports are free."""

import re
import time

import pytest

from manual.pages import blocks
from manual.shell import open_shell
from needs import needs
from wait import PATIENCE_S

pytestmark = [pytest.mark.speed, pytest.mark.nightly, needs("nginx", "curl", "unshare", "ip")]


def steps():
    return [step for block in blocks("docs/paid-match.md") if block.is_run for step in block.commands()]


@pytest.fixture
def run(tmp_path):
    with open_shell(tmp_path) as run:
        yield run


def test_the_page(run, tmp_path, speed_limit):
    """A reader takes some seconds between two commands. The test repeats one until its output is that of the page."""
    before, burst = "", ""
    for command, expected in steps():
        began, outputs = time.monotonic(), [run(command)]
        assert expected or outputs == [""], command
        while expected and not re.fullmatch(expected, outputs[-1]):
            logs = "".join(one.read_text() for one in tmp_path.glob("edge-*.log"))
            assert time.monotonic() < began + PATIENCE_S, f"{command}: {outputs[-1]}\n{logs}"
            time.sleep(0.1)
            if command == "edge shared-tokens" and time.monotonic() > began + 10:
                run(burst)  # on a slow machine its first requests are forgotten by now
            outputs.append(run(command))
        if before.startswith("edge revoke"):
            speed_limit(time.monotonic() - began, 1.0)
        elif expected and expected.startswith("403"):
            assert not any("200" in one for one in outputs), command
        if command == "edge shared-tokens":
            speed_limit(time.monotonic() - began, 30)
            assert len(outputs[-1].split()) == 8  # one token
        before, burst = command, command if "seq 50" in command else burst
    assert "wait" in before
    assert not any("Traceback" in one.read_text() for one in tmp_path.glob("*.log"))
