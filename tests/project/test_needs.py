"""Skipping tests whose programs are not installed."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from wait import PATIENCE_S

HERE = Path(__file__).parents[1]
TEST = """
from needs import needs

@needs("no-such-program", "/bin/sh")
def test_that_cannot_run():
    raise AssertionError

def test_that_can():
    pass
"""


@pytest.fixture
def suite(tmp_path):
    shutil.copy(HERE / "skips.py", tmp_path / "conftest.py")
    shutil.copy(HERE / "needs.py", tmp_path)
    (tmp_path / "pytest.ini").write_text("[pytest]\npythonpath = .\n")
    (tmp_path / "test_it.py").write_text(TEST)
    return tmp_path


def run(suite, no_skip):
    environment = os.environ | {"EDGE_TEST_NO_SKIP": no_skip, "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    command = [sys.executable, "-m", "pytest", "-p", "no:cacheprovider", "-q"]
    done = subprocess.run(
        command, cwd=suite, env=environment, capture_output=True, text=True, timeout=PATIENCE_S, check=False
    )
    return done.returncode, done.stdout


def test_missing_program_and_skipped_tests_are_listed(suite):
    code, out = run(suite, "")
    assert code == pytest.ExitCode.OK
    assert "no-such-program is missing; 1 not run:\n  test_it.py::test_that_cannot_run\n" in out


def test_skip_fails_the_run_if_forbidden(suite):
    code, out = run(suite, "1")
    assert code == pytest.ExitCode.TESTS_FAILED
    assert "a skipped test fails the run" in out
