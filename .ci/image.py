"""`make image`: builds the image with docker, buildah or podman, whichever works. Runs with Python 3.9.

It writes to build/ (or $OUT):

    edge-image.tar          the image, as an archive for docker, podman, kind, minikube and containerd
    edge-image.sbom.json    its bill of materials (CycloneDX)
    edge-loadtest-image.tar with the argument `loadtest`: the same image with `edge loadtest`

Variables:

    ARCH                amd64 or arm64, if not that of this machine; the builder must be able to emulate it. The files
                        then have it in their names, as in edge-image-arm64.tar
    EXTRA=tracing       include the libraries for docs/monitoring.md
    BUILDER             docker, buildah or podman
    IMAGE               name of the image, such as registry.example/edge:1; LOADTEST_IMAGE likewise
    BASE                base image. If the default cannot be pulled, a base is built from Debian's packages and
                        conda-forge's Python. BASE=debian always does that. It is stored as localhost/edge-base; delete
                        it to get newer packages (for buildah: `make clean`)
    SOURCE_DATE_EPOCH   time of all files; default: that of the last commit
    SSL_CERT_FILE       the authorities that pip trusts during the build; default: those of this machine

The same sources, base and version of buildah or podman give the same archive. Docker puts the time of the build into
its layers.
"""

from __future__ import annotations

import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import image_archive

ROOT = Path(__file__).resolve().parent.parent
BUILDERS = {
    "docker": "info",
    "buildah": "--version",
    "podman": "info",
}  # and a command that shows that it works
SUITE = "trixie"
PYTHON = (ROOT / ".python-version").read_text("utf-8").strip()
DEBIAN_BASE = f"localhost/edge-base:{PYTHON}-{SUITE}"
BASE_TOOLS = {
    "mmdebstrap": "on Debian: apt-get install mmdebstrap",
    "strip": "on Debian: apt-get install binutils",
    "micromamba": "it installs Python from conda-forge",
}
ZIP_EPOCH_S = "315532800"  # 1980, the earliest time in zip files
QUERY_S, PULL_S, BUILD_S = 20, 300, 1800


class BuildError(Exception):
    """Ends the program; the message says what to do."""


def run(*command: str | Path) -> None:
    """Run a command; the user sees only its errors."""
    words = [str(word) for word in command]
    try:
        subprocess.run(
            words, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, timeout=BUILD_S, check=True
        )
    except (OSError, subprocess.SubprocessError):
        raise BuildError(f"`{shlex.join(words)}` failed") from None


def output_of(*command: str, timeout_s: float = QUERY_S) -> str | None:
    """The output of a command; None if it fails or is not installed."""
    try:
        return subprocess.run(command, capture_output=True, text=True, timeout=timeout_s, check=True).stdout
    except (OSError, subprocess.SubprocessError):
        return None


class Builder:
    """docker, buildah or podman."""

    def __init__(self, out: Path, arch: str) -> None:
        self.platform = [f"--platform=linux/{arch}"] if arch else []
        wanted = os.environ.get("BUILDER")
        if wanted and wanted not in BUILDERS:
            raise BuildError(f"BUILDER is {wanted!r}; write docker, buildah or podman")
        names = [wanted] if wanted else list(BUILDERS)
        self.name = next((name for name in names if output_of(name, BUILDERS[name]) is not None), "")
        if not self.name:
            tried = ", ".join(f"`{name} {BUILDERS[name]}`" for name in names)
            raise BuildError(f"no builder works, tried {tried}; start Docker, or install podman or buildah")
        self._command = [self.name]
        if (
            self.name == "buildah"
        ):  # without a daemon and without kernel privileges, and with a store of its own
            os.environ.setdefault("BUILDAH_ISOLATION", "chroot")
            helpers = Path(shutil.which("buildah") or "").resolve().parent.parent / "lib/podman"
            if helpers.is_dir():  # conda-forge's buildah does not look there for netavark
                os.environ.setdefault("CONTAINERS_HELPER_BINARY_DIR", str(helpers))
            self._command += ["--root", f"{out}/containers", "--runroot", f"{out}/containers-run"]
            self._command += ["--storage-driver", os.environ.get("STORAGE_DRIVER", "vfs")]

    def has(self, image: str) -> bool:
        """Whether an image is in the builder's store."""
        return output_of(*self._command, "inspect", image) is not None

    def pull(self, image: str) -> bool:
        """Download an image; whether that worked."""
        return output_of(*self._command, "pull", *self.platform, image, timeout_s=PULL_S) is not None

    def build(self, file: Path, image: str, time_s: str, *, context: Path = ROOT, **arguments: str) -> None:
        """Build an image whose files have the given time."""
        options = [*self.platform, *(f"--build-arg={name}={value}" for name, value in arguments.items())]
        if self.name != "docker":
            options.append(f"--timestamp={time_s}")
        run(*self._command, "build", "--quiet", "--file", file, "--tag", image, *options, context)

    def save(self, image: str, archive: Path) -> None:
        """Write an image to an archive."""
        archive.unlink(missing_ok=True)
        if self.name == "buildah":
            run(*self._command, "push", "--quiet", image, f"docker-archive:{archive}:{image}")
        else:
            quiet = ["--quiet"] if self.name == "podman" else []
            run(*self._command, "save", *quiet, "--output", archive, image)

    def tidy(self, *images: str) -> None:
        """Remove images from buildah's store, where nobody would use them."""
        if self.name == "buildah":
            run(*self._command, "rmi", *images)


def default_of(argument: str) -> str:
    """The default of an argument in the Containerfile."""
    return str(re.findall(rf"(?m)^ARG {argument}=(\S+)", (ROOT / "Containerfile").read_text("utf-8"))[0])


def choose_base(builder: Builder, out: Path) -> str:
    """The name of a base image that the builder has."""
    wanted = os.environ.get("BASE")
    base = wanted or default_of("BASE")
    if base != "debian" and (builder.pull(base) or builder.has(base)):
        return base
    if base == "debian" and builder.platform:
        raise BuildError("a base from Debian's packages is only for this machine; leave out ARCH or BASE")
    if builder.platform or (wanted and wanted != "debian"):
        raise BuildError(f"the base {base} cannot be pulled; `{builder.name} pull {base}` says why")
    if not builder.has(DEBIAN_BASE):
        reason = "BASE is debian" if wanted else f"{base} cannot be pulled"
        for program, remedy in BASE_TOOLS.items():
            if not shutil.which(program):
                raise BuildError(f"{reason}, and {program} is missing; {remedy}")
        print(f"building the base image from Debian {SUITE}")
        with tempfile.TemporaryDirectory(dir=out) as name:
            folder = Path(name)
            run(ROOT / ".ci/debian_files", "python", folder / "files.tar")
            (folder / "Containerfile").write_text('FROM scratch\nADD files.tar /\nCMD ["python3"]\n')
            builder.build(folder / "Containerfile", DEBIAN_BASE, "1", context=folder)
    return DEBIAN_BASE


@contextmanager
def authorities_of_this_machine() -> Iterator[None]:
    """Puts them where the Containerfile looks for them, unless the user has put others there."""
    source = Path(os.environ.get("SSL_CERT_FILE") or "/etc/ssl/certs/ca-certificates.crt")
    copy = ROOT / "pip-ca.crt"
    if copy.exists() or not os.access(source, os.R_OK):
        yield
        return
    shutil.copyfile(source, copy)
    try:
        yield
    finally:
        copy.unlink(missing_ok=True)


def main(with_loadtest: bool) -> None:
    """Build the images, and write their archives."""
    out = ROOT / (os.environ.get("OUT") or "build")
    out.mkdir(parents=True, exist_ok=True)
    # Taken out of the environment: buildah 1.41 and later refuse it together with --timestamp.
    time_s = os.environ.pop("SOURCE_DATE_EPOCH", "") or output_of("git", "log", "-1", "--format=%ct")
    time_s = (time_s or ZIP_EPOCH_S).strip()
    if not time_s.isdecimal():
        raise BuildError(f"SOURCE_DATE_EPOCH is {time_s!r}; write seconds since 1970, such as 1767225600")
    image = os.environ.get("IMAGE") or f"localhost/edge:{default_of('VERSION')}"
    loadtest = os.environ.get("LOADTEST_IMAGE") or f"localhost/edge-loadtest:{default_of('VERSION')}"
    if (arch := os.environ.get("ARCH", "")) not in ("", *image_archive.ARCHITECTURES):
        raise BuildError(f"ARCH is {arch!r}; write amd64 or arm64")
    suffix = f"-{arch}" if arch else ""
    builder = Builder(out, arch)
    base = choose_base(builder, out)
    print(output_of(sys.executable, ".ci/fetch_hls.py", timeout_s=PULL_S) or "", end="")
    with authorities_of_this_machine():
        print(f"building {image} with {builder.name} on {base}")
        extra = os.environ.get("EXTRA", "")
        builder.build(ROOT / "Containerfile", image, time_s, BASE=base, EXTRA=extra, FILE_TIME_S=time_s)
        builder.save(image, out / f"edge-image{suffix}.tar")
        if with_loadtest:
            print(f"building {loadtest}")
            builder.build(ROOT / "loadtest/Containerfile", loadtest, time_s, EDGE=image, FILE_TIME_S=time_s)
            builder.save(loadtest, out / f"edge-loadtest-image{suffix}.tar")
            builder.tidy(loadtest)
    builder.tidy(image)
    image_archive.main(out / f"edge-image{suffix}.tar", out / f"edge-image{suffix}.sbom.json")


if __name__ == "__main__":
    os.chdir(ROOT)
    sys.stdout.reconfigure(line_buffering=True)  # type: ignore[union-attr]
    try:
        main(sys.argv[1:] == ["loadtest"])
    except BuildError as error:
        sys.exit(f"image: {error}")
    except KeyboardInterrupt:
        sys.exit(130)
