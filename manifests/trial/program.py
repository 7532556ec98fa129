"""What the trial's two commands share: options, signals and the report of a mistake."""

from __future__ import annotations

import argparse
import signal
import sys
from collections.abc import Callable
from pathlib import Path

from trial.commands import ROOT, TrialError
from trial.prerequisites import TOOLS


def create_parser(target: str, description: str | None, image_target: str) -> argparse.ArgumentParser:
    """The options of a target of make. `image_target` is the one that builds its image."""
    parser = argparse.ArgumentParser(prog=f"make {target} ARGS=…", description=description)
    add = parser.add_argument
    add("--tool", choices=TOOLS, help="default: kind if it is installed, else minikube")
    add(
        "--image",
        type=Path,
        metavar="ARCHIVE",
        help=f"use this archive of `make {image_target}`, and build none",
    )
    add("--namespace", default="edge", help="default: edge")
    add(
        "--folder",
        type=Path,
        default=ROOT / "build",
        help="for the cluster's kubeconfig, the image and a log; default: build",
    )
    return parser


def run_program(target: str, action: Callable[[], None], after_stop: str) -> int:
    """Run an action until it ends, fails or is interrupted; returns the exit status."""
    sys.stdout.reconfigure(line_buffering=True)  # type: ignore[union-attr]
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.default_int_handler)
    try:
        action()
    except (TrialError, OSError) as error:
        print(f"{target}: {error}", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        print(f"\nstopped; {after_stop}")
    return 0
