"""Runs other programs."""

from __future__ import annotations

import shlex
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import TypeVar

ROOT = Path(__file__).resolve().parents[2]
STEP_S, QUERY_S = 1800, 20  # timeouts; a step may download images

Result = TypeVar("Result")


class TrialError(Exception):
    """Ends the program; the message says what to do."""


def run(*command: str | Path, quiet: bool = False, stdin: str = "", timeout_s: float = STEP_S) -> str:
    """Run a command in the root of the repository. Return its output if it is `quiet`; otherwise the user sees it."""
    words = [str(word) for word in command]
    try:
        done = subprocess.run(
            words,
            cwd=ROOT,
            input=stdin,
            capture_output=quiet,
            text=True,
            errors="replace",
            timeout=timeout_s,
            check=False,
        )
    except subprocess.TimeoutExpired:
        raise TrialError(f"`{shlex.join(words)}` took more than {timeout_s} s") from None
    except OSError as error:
        raise TrialError(f"{words[0]} cannot be run: {error.strerror}") from None
    if done.returncode:
        raise TrialError(f"`{shlex.join(words)}` failed\n{done.stderr or ''}".strip())
    return done.stdout or ""


def query(*command: str | Path, stdin: str = "") -> str:
    """The output of a command that answers at once."""
    return run(*command, quiet=True, stdin=stdin, timeout_s=QUERY_S)


def retry(action: Callable[[], Result], within_s: float) -> Result:
    """Repeat an action until it raises no TrialError; after `within_s`, raise its last one."""
    deadline = time.monotonic() + within_s
    while True:
        try:
            return action()
        except TrialError:
            if time.monotonic() > deadline:
                raise
        time.sleep(1)
