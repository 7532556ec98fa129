"""Pushes the images of `make images` and the chart of `make dist` to a registry. Needs skopeo.

The images get one name. Its digest and their bills of materials are added to dist/. Variables:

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
from hashlib import sha256
from pathlib import Path

import helm_python
import yaml
from image_archive import ARCHITECTURES, architecture_of, sbom_of
from version import ROOT, read_version

from dist import OUT, check_registry, check_release, write_checksums  # isort: skip  # also the name of a folder

ARCHIVES = {arch: ROOT / f"build/edge-image-{arch}.tar" for arch in ARCHITECTURES}
INDEX = "application/vnd.oci.image.index.v1+json"
REFERENCE = "org.opencontainers.image.ref.name"  # names an image in an OCI layout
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


def read_sbom(arch: str, version: str) -> bytes:
    """An image's bill of materials; exits if the image is missing, or has another architecture or version."""
    archive = ARCHIVES[arch]
    if not archive.exists():
        sys.exit(f"{archive} is missing; run `make images`")
    if (found := architecture_of(archive)) != arch:
        sys.exit(f"{archive} is for {found}; use a base image that also exists for {arch}")
    sbom = sbom_of(archive)
    if (found := json.loads(sbom)["metadata"]["component"]["version"]) != version:
        sys.exit(f"{archive} has version {found}, not {version}; run `make images`")
    return sbom


def check_chart(chart: Path, registry: str) -> None:
    """Exit unless the packed chart takes its image from the registry."""
    if chart.exists():
        with tarfile.open(chart) as packed:
            if yaml.safe_load(packed.extractfile("edge/values.yaml"))["image"]["registry"] == registry:
                return
    sys.exit(f"{chart} is not built for this registry; run `make dist REGISTRY={registry}`")


def combine(layout: Path) -> str:
    """Write an OCI layout with an index of all images. Return its name for skopeo, which cannot make an index."""
    for arch, archive in ARCHIVES.items():
        skopeo("copy", "--quiet", f"docker-archive:{archive}", f"oci:{layout}:{arch}")
    listing = json.loads((layout / "index.json").read_text("utf-8"))
    for image in listing["manifests"]:
        image["platform"] = {"os": "linux", "architecture": image.pop("annotations")[REFERENCE]}
    index = json.dumps(listing | {"mediaType": INDEX}).encode()
    digest = sha256(index).hexdigest()
    (layout / "blobs/sha256" / digest).write_bytes(index)
    entry = {"mediaType": INDEX, "digest": f"sha256:{digest}", "size": len(index)}
    (layout / "index.json").write_text(json.dumps(listing | {"manifests": [entry]}), "utf-8")
    return f"oci:{layout}"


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
        options = ("--all", f"--authfile={login}", f"--digestfile={digest}", "--quiet")
        skopeo("copy", *options, combine(Path(folder, "images")), f"docker://{image}")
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
    for arch in ARCHIVES:
        (OUT / f"edge-{version}-{arch}.sbom.json").write_bytes(read_sbom(arch, version))
    digest = push(image, chart, registry)
    (OUT / f"edge-{version}.image.txt").write_text(f"{image}@{digest}\n", "utf-8")
    write_checksums()
    print(f"{image}@{digest}\noci://{registry}/charts/edge:{version}")


if __name__ == "__main__":
    main()
