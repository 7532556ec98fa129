"""Runs the commands of docs/paid-match.md as they stand, in a network namespace, so that its ports are free."""

import os
import re
import signal
import subprocess
import sys
import time
from contextlib import suppress
from pathlib import Path

import pytest

from needs import needs
from wait import PATIENCE_S

pytestmark = needs("nginx", "curl", "unshare", "ip")

PAGE = Path(__file__).resolve().parents[2] / "docs/paid-match.md"
DONE = "-- done --"


def steps():
    """Each command of the page, with an expression for its output; None if the page shows none."""
    for kind, text in re.findall(r"^```(sh|console)\n(.*?)^```", PAGE.read_text("utf-8"), re.M | re.S):
        if kind == "sh":
            yield text, None
        for command, output in (
            re.findall(r"^\$ (.*)\n((?:[^$].*\n)*)", text, re.M) if kind == "console" else ()
        ):
            yield command, re.escape(" ".join(output.split())).replace("…", ".*") or None


@pytest.fixture
def run(tmp_path):
    """Gives a command to one shell, and returns its output."""
    shell = subprocess.Popen(
        ["unshare", "--net", "bash"],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        cwd=tmp_path,
        env=os.environ | {"PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}", "no_proxy": "*"},
        text=True,
        start_new_session=True,
    )

    def run(command):
        shell.stdin.write(f"{command}\necho '{DONE}'\n")
        shell.stdin.flush()
        output = ""
        while not (line := shell.stdout.readline()).endswith(f"{DONE}\n"):
            assert line, output
            output += line
        return " ".join(output.split())

    with shell:
        run("ip link set lo up")
        yield run
        with suppress(ProcessLookupError):
            os.killpg(shell.pid, signal.SIGKILL)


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
