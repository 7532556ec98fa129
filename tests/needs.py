"""Marks tests that need an installed program, such as a browser or ffprobe."""

import shutil
from pathlib import Path

import pytest

# The headless shell is the same engine, and starts much faster.
CHROMIUM = "chromium-headless-shell" if shutil.which("chromium-headless-shell") else "chromium"
TOOLS = Path(__file__).resolve().parents[1] / "build/tools/bin"  # from conda-forge, by `make tools`
OLDEST_PYTHON = str(TOOLS / "python3.9")  # for scripts that run without a virtual environment
PREFIX = "needs "  # of the skip reason, by which skips.py recognises it


def needs(*programs):
    """Skip the test if one of `programs` is not on PATH; the summary of the run lists program and test."""
    missing = [program for program in programs if shutil.which(program) is None]
    return pytest.mark.skipif(bool(missing), reason=PREFIX + ", ".join(missing or programs))
