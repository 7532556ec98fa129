"""Builds the wheel, the source archive and the chart with one version, and their checksums.

With --tag it builds a release: tag, sources and changelog must agree, and it also writes the release notes.
"""

import argparse
import hashlib
import re
import subprocess
import sys
from pathlib import Path

import helm_python
from fetch_hls import TARGET as PLAYER
from hatchling.builders.sdist import SdistBuilder
from hatchling.builders.wheel import WheelBuilder
from version import ROOT, read_version


def check_release(tag: str, version: str) -> None:
    """Exit with the reason if this checkout is not the release of that tag."""
    if tag != f"v{version}" or "+" in version:
        sys.exit(
            f"{tag}: this checkout is {version}; check out the tag, and give pyproject.toml the same version"
        )
    command = ["git", "status", "--porcelain"]
    changes = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=True, timeout=60).stdout
    if changes:
        sys.exit(f"{tag}: these files differ from the tag; commit or remove them\n{changes.rstrip()}")
    if not PLAYER.exists():
        sys.exit(f"{tag}: hls.js is missing; install npm, and run .ci/fetch_hls.py")


def release_notes(version: str) -> str:
    """The section of the changelog; exits if there is none with a date."""
    changelog = (ROOT / "CHANGELOG.md").read_text("utf-8")
    heading = rf"^## \[{re.escape(version)}\] - \d{{4}}-\d\d-\d\d\n"
    section = re.search(rf"{heading}(.*?)(?=^## |\Z)", changelog, re.DOTALL | re.MULTILINE)
    if not section:
        sys.exit(f"CHANGELOG.md: {version} has no section; begin it with `## [{version}] - YYYY-MM-DD`")
    return section[1].strip() + "\n"


def build(version: str, out: Path) -> list[Path]:
    """Write the three packages."""
    files = [
        *SdistBuilder(str(ROOT)).build(directory=str(out)),
        *WheelBuilder(str(ROOT)).build(directory=str(out)),
        # The chart's appVersion is the tag of the image, which cannot contain a plus sign.
        helm_python.package(
            ROOT / "helm/edge", destination=out, version=version, app_version=version.partition("+")[0]
        ),
    ]
    return [Path(file) for file in files]


def main() -> None:
    """Build, and print the names of the packages."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--tag", default="", help="of the release, such as v1.2.3")
    tag, version, out = parser.parse_args().tag, read_version(), ROOT / "dist"
    out.mkdir(exist_ok=True)
    if tag:
        check_release(tag, version)
        (out / "NOTES.md").write_text(release_notes(version), "utf-8")
    files = build(version, out)
    sums = (f"{hashlib.sha256(file.read_bytes()).hexdigest()}  {file.name}\n" for file in files)
    (out / "SHA256SUMS").write_text("".join(sums), "utf-8")
    print(*(file.relative_to(ROOT) for file in files), sep="\n")


if __name__ == "__main__":
    main()
