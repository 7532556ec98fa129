"""The version of a package that is built from this folder; hatchling runs this file.

It is the version in pyproject.toml. In a git checkout, date and id of the commit follow, as in
1.2.3+20261223.g2f74c60, unless the commit has the tag of that version, v1.2.3.
"""

import pathlib
import subprocess
import tomllib

ROOT = pathlib.Path(__file__).resolve().parent.parent


def read_version(root: pathlib.Path = ROOT) -> str:
    """The version of the sources in a folder."""
    settings = tomllib.loads((root / "pyproject.toml").read_text(encoding="utf-8"))
    version = str(settings["tool"]["edge"]["version"])
    if not (root / ".git").exists():  # a source archive, perhaps inside another project's checkout
        return version
    command = ["git", "log", "-1", "--date=format:%Y%m%d", "--abbrev=7", "--format=%cd.g%h, %D"]
    try:
        done = subprocess.run(command, cwd=root, capture_output=True, text=True, check=True, timeout=10)
    except OSError, subprocess.SubprocessError:
        return version
    commit, *names = done.stdout.rstrip("\n").split(", ")
    return version if f"tag: v{version}" in names else f"{version}+{commit}"
