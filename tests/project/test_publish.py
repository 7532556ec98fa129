"""`make release` publishes to a real registry on loopback, with TLS and a password. `gh` is a mock."""

import io
import json
import os
import socket
import subprocess
import sys
import tarfile
import time
from hashlib import sha256
from pathlib import Path

import helm_python
import pytest
import yaml

from certificates import Authority
from edge.demo.reserved_ports import reserve_port
from needs import needs
from project.checkouts import ROOT, TAG, VERSION, run
from wait import PATIENCE_S

pytestmark = [pytest.mark.nightly, pytest.mark.integration, needs("docker-registry", "skopeo", "git", "npm")]

ARCHITECTURES = ("amd64", "arm64")
USER, PASSWORD = "releases", "a-password"
PASSWORD_HASH = "$2b$04$DqRqyUS7SZuqIGipLJfNvupGjOJGr/mn24LjMY6THymmoqvBnzTvK"
GH = '#!/bin/sh\nif [ "$2" = view ]; then test -e build/released; else echo "$@" > build/released; fi\n'


@pytest.fixture
def registry(tmp_path_factory, monkeypatch):
    """Its host and a path. The variables name it, as in the workflow."""
    folder = tmp_path_factory.mktemp("registry")
    authority, address = Authority(folder), ("127.0.0.1", reserve_port())
    host = "{}:{}".format(*address)
    certificate, key = authority.sign("registry", "127.0.0.1")
    (folder / "users").write_text(f"{USER}:{PASSWORD_HASH}\n")
    settings = {
        "version": 0.1,
        "log": {"level": "error", "accesslog": {"disabled": True}},
        "storage": {"filesystem": {"rootdirectory": str(folder / "stored")}},
        "auth": {"htpasswd": {"realm": "test", "path": str(folder / "users")}},
        "http": {"addr": host, "tls": {"certificate": str(certificate), "key": str(key)}},
    }
    (folder / "config.yml").write_text(yaml.safe_dump(settings))
    (folder / "gh").write_text(GH)
    (folder / "gh").chmod(0o755)
    with subprocess.Popen(["docker-registry", "serve", folder / "config.yml"]) as process:
        try:
            wait_for_port(address)
            monkeypatch.setenv("PATH", str(folder), prepend=os.pathsep)
            monkeypatch.setenv("SSL_CERT_FILE", str(authority.ca_file))
            monkeypatch.setenv("REGISTRY", f"{host}/video")
            monkeypatch.setenv("REGISTRY_USER", USER)
            monkeypatch.setenv("REGISTRY_PASSWORD", PASSWORD)
            yield f"{host}/video"
        finally:
            process.kill()


def wait_for_port(address):
    ends_at = time.monotonic() + PATIENCE_S
    with socket.socket() as sock:
        while sock.connect_ex(address):
            assert time.monotonic() < ends_at
            time.sleep(0.05)


def tar_of(files):
    with tarfile.open(fileobj=(packed := io.BytesIO()), mode="w") as archive:
        for name, content in files.items():
            entry = tarfile.TarInfo(name)
            entry.size = len(content)
            archive.addfile(entry, io.BytesIO(content))
    return packed.getvalue()


def write_images(checkout, version=VERSION):
    """In place of `make images`, which takes minutes: images with only a bill of materials."""
    (checkout / "build").mkdir(exist_ok=True)
    for arch in ARCHITECTURES:
        (checkout / f"build/edge-image-{arch}.tar").write_bytes(image_archive(arch, version))


def image_archive(arch, version):
    sbom = {"metadata": {"component": {"version": version, "arch": arch}}}
    layer = tar_of({"opt/edge/sbom.json": json.dumps(sbom).encode()})
    config = {
        "architecture": arch,
        "os": "linux",
        "rootfs": {"type": "layers", "diff_ids": [f"sha256:{sha256(layer).hexdigest()}"]},
    }
    files = {"config.json": config, "manifest.json": [{"Config": "config.json", "Layers": ["layer.tar"]}]}
    return tar_of({name: json.dumps(value).encode() for name, value in files.items()} | {"layer.tar": layer})


def release(checkout, *variables, status=0):
    run(checkout, "git", "tag", "--force", TAG)
    make = ("make", f"--file={ROOT / 'Makefile'}", "--old-file=images", "--old-file=.venv/.installed-dev")
    return run(
        checkout,
        *make,
        "release",
        f"TAG={TAG}",
        f"BIN={Path(sys.executable).parent}",
        *variables,
        status=status,
    )


def pull(name, folder, status=0, arch="amd64"):
    """The last layer of an image or a chart; with a `status`, the error."""
    login = f"--src-creds={USER}:{PASSWORD}"
    output = run(
        ROOT,
        "skopeo",
        f"--override-arch={arch}",
        "copy",
        login,
        f"docker://{name}",
        f"dir:{folder}",
        status=status,
    )
    if status:
        return output
    layer = json.loads((folder / "manifest.json").read_text())["layers"][-1]
    return folder / layer["digest"].removeprefix("sha256:")


def test_release_has_image_chart_archives_and_bill_of_materials(checkout, registry):
    write_images(checkout)
    release(checkout)
    out, image = checkout / "dist", f"{registry}/edge:{VERSION}"
    for arch in ARCHITECTURES:
        with tarfile.open(pull(image, checkout / f"build/{arch}", arch=arch)) as layer:
            sbom = layer.extractfile("opt/edge/sbom.json").read()
        assert sbom == (out / f"edge-{VERSION}-{arch}.sbom.json").read_bytes()
        assert arch.encode() in sbom
    index = run(ROOT, "skopeo", "inspect", "--raw", f"--creds={USER}:{PASSWORD}", f"docker://{image}")
    digest = sha256(index.encode()).hexdigest()
    assert (out / f"edge-{VERSION}.image.txt").read_text() == f"{image}@sha256:{digest}\n"

    chart = out / f"edge-{VERSION}.tgz"
    assert (
        pull(f"{registry}/charts/edge:{VERSION}", checkout / "build/chart").read_bytes() == chart.read_bytes()
    )
    with helm_python.Chart.load(chart) as loaded:
        manifests = "".join(loaded.render({"origin": {"url": "http://origin.example.com"}}).values())
    assert image in manifests
    assert "localhost/edge" not in manifests

    assert run(out, "sha256sum", "--check", "SHA256SUMS").count(": OK") == 8
    assert {file.name for file in out.glob("*.tar")} == {
        f"edge-{VERSION}-linux-{machine}.tar" for machine in ("x86_64", "aarch64")
    }
    uploaded = (checkout / "build/released").read_text().split()
    assert {f"dist/{file.name}" for file in out.iterdir()} <= set(uploaded)
    assert "is released already" in release(checkout, status=2)


@pytest.mark.parametrize(
    ("variables", "version", "message"),
    [
        (["REGISTRY="], VERSION, "REGISTRY is not set"),
        (["REGISTRY=https://127.0.0.1:1"], VERSION, "write a host and a path"),
        (["REGISTRY_PASSWORD=wrong"], VERSION, "`skopeo login` failed"),
        (["REGISTRY_USER="], VERSION, "`skopeo copy` failed"),
        ([], "0.0.1", "has version 0.0.1"),
    ],
)
def test_after_a_mistake_nothing_is_published(checkout, registry, variables, version, message):
    write_images(checkout, version)
    error = release(checkout, "--old-file=archives", *variables, status=2)
    assert message in error
    assert "Traceback" not in error
    assert not (checkout / "build/released").exists()
    for name in ("edge", "charts/edge"):
        assert "manifest unknown" in pull(f"{registry}/{name}:{VERSION}", checkout / "build/pulled", status=1)


def test_an_image_that_was_not_built_for_arm_is_refused(checkout, registry):
    write_images(checkout)
    (checkout / "build/edge-image-arm64.tar").write_bytes(image_archive("amd64", VERSION))
    assert "edge-image-arm64.tar is for amd64" in release(checkout, "--old-file=archives", status=2)
