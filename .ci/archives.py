"""Adds an archive for each kind of host to dist/, which installs edge and its locked libraries without a package index.

It has the wheel of `make dist`, the wheels of the libraries, and requirements.txt with their hashes. The libraries
for tracing are among them, because a host without an index could not get them later.
"""

import argparse
import hashlib
import os
import subprocess
import sys
import tarfile
import tempfile
from pathlib import Path

from packaging.utils import parse_wheel_filename
from version import ROOT, read_version

from dist import OUT, write_checksums  # isort: skip  # also the name of a folder

MACHINES = ("x86_64", "aarch64")  # as `uname -m` prints them
PYTHON = "3.14"
GLIBC_MINOR = 36  # of Debian 12
LOCK = ROOT / "requirements-tracing.lock"
DOWNLOAD_S = 900
_MTIME = 1_580_601_600  # as in the wheel, so that equal sources give equal archives


def download(machine: str, folder: Path, *arguments: str, env: dict[str, str] | None = None) -> None:
    """Put wheels for a machine into a folder; exits if pip fails."""
    platforms = [*(f"manylinux_2_{minor}" for minor in range(GLIBC_MINOR, 16, -1)), "manylinux2014"]
    command = [sys.executable, "-m", "pip", "download", "--quiet", "--only-binary=:all:", f"--dest={folder}"]
    command += [f"--python-version={PYTHON}", *(f"--platform={name}_{machine}" for name in platforms)]
    try:
        subprocess.run([*command, *arguments], env=env, timeout=DOWNLOAD_S, check=True)
    except subprocess.SubprocessError:
        sys.exit(f"pip has not got the wheels of {LOCK.name} for {machine} and Python {PYTHON}; see above")


def requirement(wheel: Path) -> str:
    """The line that allows only this file. With `==1.2.3`, pip would keep an installed 1.2.3+commit."""
    name, version, _, _ = parse_wheel_filename(wheel.name)
    return f"{name}==={version} --hash=sha256:{hashlib.sha256(wheel.read_bytes()).hexdigest()}\n"


def _without_owner_and_time(entry: tarfile.TarInfo) -> tarfile.TarInfo:
    mode = 0o755 if entry.isdir() else 0o644
    return entry.replace(mtime=_MTIME, mode=mode, uid=0, gid=0, uname="", gname="", deep=False)


def build(wheel: Path, version: str, machine: str) -> Path:
    """Write the archive for a machine. It is not compressed, because wheels are."""
    archive = OUT / f"edge-{version}-linux-{machine}.tar"
    with tempfile.TemporaryDirectory() as temporary:
        locked = Path(temporary, "locked")
        content = Path(temporary, "content")
        download(machine, locked, "--require-hashes", "--no-deps", f"--requirement={LOCK}")
        # The lock also has the build tools. pip selects what edge needs, and its settings must add no other source.
        only_locked = ("--isolated", "--no-index", f"--find-links={locked}")
        env = os.environ | {"PIP_CONFIG_FILE": os.devnull}
        download(machine, content / "wheels", *only_locked, f"{wheel}[tracing]", env=env)
        lines = map(requirement, sorted(content.glob("wheels/*")))
        head = f"# For Linux on {machine} with Python {PYTHON}.\n--find-links wheels\n"
        (content / "requirements.txt").write_text(head + "".join(lines), "utf-8")
        with tarfile.open(archive, "w") as packed:
            packed.add(content, archive.stem, filter=_without_owner_and_time)
    return archive


def main() -> None:
    """Build, and print the names of the archives."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("machines", nargs="*", choices=MACHINES, help="default: all")
    machines = parser.parse_args().machines or MACHINES
    version = read_version()
    if not (wheel := OUT / f"edge_coordinator-{version}-py3-none-any.whl").exists():
        sys.exit(f"{wheel} is missing; run `make dist`")
    for machine in machines:
        print(build(wheel, version, machine).relative_to(ROOT))
    write_checksums()


if __name__ == "__main__":
    main()
