"""Pushes the image of `make image` and the chart of `make dist` to a registry. Needs skopeo.

The image's bill of materials and its digest are added to dist/. Variables:

    TAG                 of the release, such as v1.2.3
    REGISTRY            host and path, such as registry.example.com/video; gets edge:1.2.3 and charts/edge:1.2.3
    REGISTRY_USER       and REGISTRY_PASSWORD, if the registry wants them
"""

import json
import os
import subprocess
import sys
import tarfile
import tempfile
from pathlib import Path

import helm_python
import yaml
from image_archive import sbom_of
from version import ROOT, read_version

from dist import OUT, check_registry, check_release, write_checksums  # isort: skip  # also the name of a folder

ARCHIVE = ROOT / "build/edge-image.tar"
PUSH_S = 900


def skopeo(*arguments: str, text: str = "") -> None:
    """Run skopeo with `text` as its input; exits if it fails."""
    command = ["skopeo", *arguments]
    try:
        subprocess.run(command, input=text, text=True, timeout=PUSH_S, check=True)
    except FileNotFoundError:
        sys.exit("skopeo is missing; on Debian: apt-get install skopeo")
    except subprocess.SubprocessError:
        sys.exit(f"`skopeo {arguments[0]}` failed; check REGISTRY, REGISTRY_USER and REGISTRY_PASSWORD")


def read_sbom(version: str) -> bytes:
    """The image's bill of materials; exits if the image is missing or has another version."""
    if not ARCHIVE.exists():
        sys.exit(f"{ARCHIVE} is missing; run `make image`")
    sbom = sbom_of(ARCHIVE)
    if (found := json.loads(sbom)["metadata"]["component"]["version"]) != version:
        sys.exit(f"{ARCHIVE} has version {found}, not {version}; run `make image`")
    return sbom


def check_chart(chart: Path, registry: str) -> None:
    """Exit unless the packed chart takes its image from the registry."""
    if chart.exists():
        with tarfile.open(chart) as packed:
            if yaml.safe_load(packed.extractfile("edge/values.yaml"))["image"]["registry"] == registry:
                return
    sys.exit(f"{chart} is not built for this registry; run `make dist REGISTRY={registry}`")


def push(image: str, chart: Path, registry: str) -> str:
    """Push the image, and then the chart that needs it. Return the image's digest."""
    with tempfile.TemporaryDirectory() as folder:
        login = Path(folder, "login.json")  # skopeo and Helm read the same format
        login.write_text('{"auths": {}}', "utf-8")
        if user := os.environ.get("REGISTRY_USER"):
            options = (f"--authfile={login}", f"--username={user}", "--password-stdin")
            skopeo(
                "login", *options, registry.partition("/")[0], text=os.environ.get("REGISTRY_PASSWORD", "")
            )
        digest = Path(folder, "digest")
        options = (f"--authfile={login}", f"--digestfile={digest}", "--quiet")
        skopeo("copy", *options, f"docker-archive:{ARCHIVE}", f"docker://{image}")
        try:
            with helm_python.RegistryClient(credentials_file=login) as client:
                helm_python.push(chart, f"oci://{registry}/charts", client=client)
        except helm_python.HelmError as error:
            sys.exit(f"the image is published, but the chart is not: {error}")
        return digest.read_text("utf-8")


def main() -> None:
    """Check everything, then push, and print the published names."""
    registry = os.environ.get("REGISTRY", "")
    version = read_version()
    chart = OUT / f"edge-{version}.tgz"
    image = f"{registry}/edge:{version}"
    check_registry(registry)
    check_release(os.environ.get("TAG", ""), version)
    check_chart(chart, registry)
    (OUT / f"edge-{version}.sbom.json").write_bytes(read_sbom(version))
    digest = push(image, chart, registry)
    (OUT / f"edge-{version}.image.txt").write_text(f"{image}@{digest}\n", "utf-8")
    write_checksums()
    print(f"{image}@{digest}\noci://{registry}/charts/edge:{version}")


if __name__ == "__main__":
    main()
