"""Each test runs in exactly one suite and one part, and limits of speed are checked everywhere."""

import os
import re
import subprocess
import sys
from itertools import product
from pathlib import Path

import pytest

from speed import TOO_SLOW
from wait import PATIENCE_S

TESTS = Path(__file__).parents[1]
MARKED = """
import pytest

def test_plain(): ...
@pytest.mark.nightly
def test_plain_nightly(): ...
@pytest.mark.sim
def test_sim(): ...
@pytest.mark.sim
@pytest.mark.integration
def test_sim_integration(): ...
@pytest.mark.integration
@pytest.mark.speed
@pytest.mark.nightly(but="short")
@pytest.mark.parametrize("run", ["short", "long"])
def test_player(run): ...
"""
TOO_LONG = """
import os, signal, subprocess, time

def test_slow_product(speed_limit):
    speed_limit(100, 1)

def test_slow_machine(speed_limit):
    began = time.monotonic()
    subprocess.run(["sh", "-c", f"kill -STOP {os.getpid()}; sleep 0.5; kill -CONT {os.getpid()}"])
    speed_limit(time.monotonic() - began, time.monotonic() - began - 0.2)
"""


def run_pytest(folder, source, *options):
    (folder / "test_it.py").write_text(source)
    environment = os.environ | {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", "PYTHONPATH": str(TESTS)}
    command = [sys.executable, "-m", "pytest", "-q", "-p", "suites", "-p", "speed", *options]
    return subprocess.run(
        command, cwd=folder, env=environment, capture_output=True, text=True, timeout=PATIENCE_S, check=False
    )


@pytest.mark.nightly
def test_gate_and_nightly_divide_all_tests(tmp_path):
    found = {}
    for part, suite in product(("gate", "nightly"), ("test", "sim", "integration", "speed")):
        done = run_pytest(
            tmp_path, MARKED, "--collect-only", f"--part={part}", f"--suite={suite}", "test_it.py"
        )
        assert done.returncode == pytest.ExitCode.OK, done.stdout
        if names := re.findall(r"^test_it.py::test_(\S+)$", done.stdout, re.MULTILINE):
            found[part, suite] = names
    assert found == {
        ("gate", "test"): ["plain"],
        ("gate", "sim"): ["sim"],
        ("gate", "integration"): ["sim_integration"],
        ("gate", "speed"): ["player[short]"],
        ("nightly", "sim"): ["plain_nightly"],
        ("nightly", "speed"): ["player[long]"],
    }


def test_case_for_the_gate_must_exist(tmp_path):
    done = run_pytest(tmp_path, MARKED.replace('but="short"', 'but="brief"'))
    assert done.returncode == pytest.ExitCode.USAGE_ERROR
    assert "test_player has no case with 'brief' in its id" in done.stderr


def test_exceeded_limit_fails_and_blames_the_machine_only_if_the_control_was_late(tmp_path):
    output = run_pytest(tmp_path, TOO_LONG, "--tb=line", "-rN").stdout
    product, machine = re.findall(r"^/.*AssertionError: (.*)", output, re.MULTILINE)
    assert product == "it took 100 s; the limit is 1 s"
    assert machine.startswith(TOO_SLOW)
