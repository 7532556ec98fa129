"""Marks tests that need an installed program, such as a browser or ffprobe."""

import shutil

import pytest

# The headless shell is the same engine, and starts much faster.
CHROMIUM = "chromium-headless-shell" if shutil.which("chromium-headless-shell") else "chromium"
PREFIX = "needs "  # of the skip reason, by which skips.py recognises it


def needs(*programs):
    """Skip the test if one of `programs` is not on PATH; the summary of the run lists program and test."""
    missing = [program for program in programs if shutil.which(program) is None]
    return pytest.mark.skipif(bool(missing), reason=PREFIX + ", ".join(missing or programs))
