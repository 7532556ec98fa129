"""The version of the project, and commands in a copy of its repository."""

import os
import subprocess
import tomllib
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
VERSION = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["tool"]["edge"]["version"]
TAG = f"v{VERSION}"
GIT = {f"GIT_{who}_{what}": "a" for who in ("AUTHOR", "COMMITTER") for what in ("NAME", "EMAIL")}
GIT |= {"GIT_COMMITTER_DATE": "2026-11-21T19:30:00Z", "GIT_CONFIG_GLOBAL": os.devnull}


def run(folder, *command, status=0):
    result = subprocess.run(
        command, cwd=folder, env=os.environ | GIT, capture_output=True, text=True, check=False
    )
    assert result.returncode == status, result.stderr
    return (result.stderr if status else result.stdout).strip()
