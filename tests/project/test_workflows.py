"""The workflows of GitHub Actions are valid, and do only what a developer can do with make."""

import re
import subprocess
from pathlib import Path

import pytest
import yaml

from needs import needs

ROOT = Path(__file__).resolve().parents[2]
WORKFLOWS = sorted(ROOT.glob(".github/workflows/*.yml"))


@pytest.mark.integration
@needs("actionlint")
def test_actionlint_finds_nothing():
    subprocess.run(["actionlint", *WORKFLOWS], cwd=ROOT, check=True)


@pytest.mark.parametrize("path", WORKFLOWS, ids=lambda path: path.stem)
def test_steps_call_only_targets_of_the_makefile(path):
    known = set(re.findall(r"^([\w-]+):", (ROOT / "Makefile").read_text("utf-8"), re.MULTILINE))
    for job in yaml.safe_load(path.read_text("utf-8"))["jobs"].values():
        matrix = " ".join(
            one["target"] for one in job.get("strategy", {}).get("matrix", {}).get("include", ())
        )
        for command in (step["run"] for step in job.get("steps", ()) if "run" in step):
            program, *targets = command.replace("${{ matrix.target }}", matrix).split()
            assert program == "make"
            assert set(targets) <= known
