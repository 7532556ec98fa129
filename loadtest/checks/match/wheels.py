"""Builds the wheels of this checkout and of the last release."""

import sys
import tempfile
from pathlib import Path

from loadtest.checks.match.commands import run

ROOT = Path(__file__).parents[3]
CURRENT = "current"
RELEASED = "0.5.0"
_RELEASED_COMMIT = "8eb62749"


async def build_wheels(folder: Path) -> None:
    """Write one wheel into each of the subfolders `CURRENT` and `RELEASED`."""
    with tempfile.TemporaryDirectory() as released:
        await run("sh", "-ec", 'git -C "$0" archive "$1" | tar -xC "$2"', ROOT, _RELEASED_COMMIT, released)
        await build_wheel(ROOT, folder / CURRENT)
        await build_wheel(Path(released), folder / RELEASED)


async def build_wheel(sources: Path, folder: Path) -> None:
    """Write the wheel of a checkout into a folder."""
    build = [sys.executable, "-m", "hatchling", "build", "--target=wheel", f"--directory={folder}"]
    await run("env", f"--chdir={sources}", *build)
