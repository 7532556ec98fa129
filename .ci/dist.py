"""Builds the wheel, the source archive and the chart with one version, and their checksums.

With --tag it builds a release: tag, sources and changelog must agree, and it also writes the release notes.
"""

import argparse
import hashlib
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import helm_python
from fetch_hls import LIBRARIES
from hatchling.builders.sdist import SdistBuilder
from hatchling.builders.wheel import WheelBuilder
from version import ROOT, read_version

OUT = ROOT / "dist"
# A name without a dot or a port would be taken for an account at a default registry.
_REGISTRY = re.compile(r"[a-z0-9-]+(?=[.:])(\.[a-z0-9-]+)*(:\d+)?(/[a-z0-9]+([._-]+[a-z0-9]+)*)*")


def check_registry(registry: str) -> None:
    """Exit unless this is the host of a registry, with an optional path."""
    if not _REGISTRY.fullmatch(registry):
        sys.exit(
            f"REGISTRY is {registry!r}; write a host and a path in lower case, such as registry.example.com/video"
        )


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
    if not all(library.target.exists() for library in LIBRARIES):
        sys.exit(f"{tag}: dash.js or hls.js is missing; install npm, and run .ci/fetch_hls.py")


def release_notes(version: str) -> str:
    """The section of the changelog; exits if there is none with a date."""
    changelog = (ROOT / "CHANGELOG.md").read_text("utf-8")
    heading = rf"^## \[{re.escape(version)}\] - \d{{4}}-\d\d-\d\d\n"
    section = re.search(rf"{heading}(.*?)(?=^## |\Z)", changelog, re.DOTALL | re.MULTILINE)
    if not section:
        sys.exit(f"CHANGELOG.md: {version} has no section; begin it with `## [{version}] - YYYY-MM-DD`")
    return section[1].strip() + "\n"


def build_chart(version: str, registry: str) -> str:
    """Write the chart, whose default image is at `registry`; return its path."""
    with tempfile.TemporaryDirectory() as folder:
        chart = shutil.copytree(ROOT / "helm/edge", Path(folder, "edge"))
        for file in (chart / "values.yaml", chart / "Chart.yaml"):
            text = re.sub(r"(registry|image): localhost\b", rf"\1: {registry}", file.read_text("utf-8"))
            file.write_text(text, "utf-8")
        # The chart's appVersion is the tag of the image, which cannot contain a plus sign.
        return helm_python.package(
            chart, destination=OUT, version=version, app_version=version.partition("+")[0]
        )


def build(version: str, registry: str) -> list[Path]:
    """Write the three packages."""
    files = [
        *SdistBuilder(str(ROOT)).build(directory=str(OUT)),
        *WheelBuilder(str(ROOT)).build(directory=str(OUT)),
        build_chart(version, registry),
    ]
    return [Path(file) for file in files]


def write_checksums() -> None:
    """Write SHA256SUMS for the files of a release."""
    files = sorted(OUT.glob("edge*"))
    sums = (f"{hashlib.sha256(file.read_bytes()).hexdigest()}  {file.name}\n" for file in files)
    (OUT / "SHA256SUMS").write_text("".join(sums), "utf-8")


def main() -> None:
    """Build, and print the names of the packages."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--tag", default="", help="of the release, such as v1.2.3")
    parser.add_argument("--registry", default="", help="from which the chart takes the image by default")
    options = parser.parse_args()
    version = read_version()
    OUT.mkdir(exist_ok=True)
    if options.registry:
        check_registry(options.registry)
    if options.tag:
        check_release(options.tag, version)
        (OUT / "NOTES.md").write_text(release_notes(version), "utf-8")
    files = build(version, options.registry or "localhost")
    write_checksums()
    print(*(file.relative_to(ROOT) for file in files), sep="\n")


if __name__ == "__main__":
    main()
