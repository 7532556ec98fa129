"""`make image` with the builders that `make tools` installs, old and new."""

import os
import subprocess
from pathlib import Path

import pytest

from needs import OLDEST_PYTHON, TOOLS, needs

ROOT = Path(__file__).resolve().parents[2]
EPOCH_S = "1767225600"  # 2026-01-01
BUILD_S = 800  # on a busy machine; usually it takes about 70
BUILDERS = [
    pytest.param(path, id=name, marks=needs(str(path), OLDEST_PYTHON))
    for name, path in {
        "buildah of Debian": Path("/usr/bin/buildah"),
        "buildah of conda-forge": TOOLS / "buildah",
        "podman of conda-forge": TOOLS / "podman",
    }.items()
]


def make_image(builder, tree, out, **variables):
    """Run `make image` in a copy of the sources, with a store of its own in `out`."""
    variables |= {"BUILDER": builder.name, "OUT": str(out), "PATH": f"{builder.parent}:{os.environ['PATH']}"}
    variables = os.environ | {"PYTHON": OLDEST_PYTHON, "SOURCE_DATE_EPOCH": EPOCH_S} | variables
    command = [ROOT / ".ci/podman_store", out / "podman", "make", "image"]
    return subprocess.run(
        command, cwd=tree, env=variables, capture_output=True, text=True, timeout=BUILD_S, check=False
    )
