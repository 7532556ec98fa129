"""Builds the image twice with each builder, from copies of the same sources, and unpacks it."""

import shutil
from pathlib import Path

import pytest

from image.archive import Archive
from image.builders import BUILDERS, make_image

ROOT = Path(__file__).resolve().parents[3]
SOURCES = (
    *(
        ".ci",
        ".dockerignore",
        ".python-version",
        "Containerfile",
        "LICENSE",
        "Makefile",
        "README.md",
        "docs/runbooks",
        "edge",
        "loadtest",
        "pyproject.toml",
    ),
    *("helm", "requirements-tracing.lock", "requirements.lock"),
)


@pytest.fixture(scope="session", params=BUILDERS)
def build(request, tmp_path_factory):
    """Builds the image from the current sources and some files that must not get into it."""
    sources = tmp_path_factory.mktemp("image") / "sources"
    sources.mkdir()
    for name in SOURCES:
        if (ROOT / name).is_dir():
            shutil.copytree(ROOT / name, sources / name, ignore=shutil.ignore_patterns("__pycache__"))
        else:
            shutil.copy(ROOT / name, sources / name)
    (sources / ".env").write_text("PASSWORD=hunter2\n")
    (sources / "edge/__pycache__").mkdir()
    (sources / "edge/__pycache__/stale.cpython-313.pyc").write_bytes(b"stale")

    def run():
        folder = tmp_path_factory.mktemp("image")
        tree, out = folder / "tree", folder / "out"
        shutil.copytree(sources, tree, copy_function=shutil.copy)  # with new timestamps
        done = make_image(request.param, tree, out, BASE="debian")
        assert done.returncode == 0, done.stdout + done.stderr
        return Archive(out / "edge-image.tar", out / "edge-image.sbom.json", done.stdout)

    return run


@pytest.fixture(scope="session")
def archive(build):
    return build()


@pytest.fixture(scope="session")
def root(tmp_path_factory, archive):
    """The unpacked image without shells, because a node needs none."""
    folder = tmp_path_factory.mktemp("image") / "root"
    archive.unpack(folder)
    for shell in ("bash", "dash", "rbash", "sh"):
        (folder / "usr/bin" / shell).unlink(missing_ok=True)
    return folder
