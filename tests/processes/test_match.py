"""`make match`: a short one that must pass, and one that must fail."""

import json
import subprocess
import sys
from pathlib import Path

import pytest

from loadtest.checks.match.command import PROGRAMS
from needs import needs

pytestmark = [pytest.mark.nightly, pytest.mark.speed, pytest.mark.timeout(1200), needs(*PROGRAMS)]


def play(folder, *incidents):
    flags = [f"--out={folder}", "--crowd=20", *(f"--only={name}" for name in incidents)]
    command = [sys.executable, "-m", "loadtest", "match", "4", *flags]
    before = set(Path("/sys/fs/cgroup").rglob("edge-match-*"))
    done = subprocess.run(command, check=False)
    assert set(Path("/sys/fs/cgroup").rglob("edge-match-*")) == before
    (file,) = folder.glob("*/report.json")
    return done.returncode, json.loads(file.read_text())


def test_viewers_notice_neither_faults_nor_procedures(tmp_path):
    exit_code, result = play(
        tmp_path, "node-hang", "balancer-power", "cluster-key", "signing-key", "purge", "restart"
    )
    assert (exit_code, [period["problems"] for period in result["periods"]]) == (0, [{}] * 8)
    assert result["watched_s"] > 8 * result["seconds"]
    assert result["browser_s"] > 0.8 * result["seconds"]
    assert "/live/main.m3u8" in result["report"]


def test_stalls_fail_the_match(tmp_path):
    exit_code, result = play(tmp_path, "node-freeze", "node-freeze")
    assert exit_code == 1
    assert any("stalls" in problem for period in result["periods"] for problem in period["problems"])
