"""Real builders accept the options of `make image` and the Containerfile's instructions.

To take seconds, the Containerfile's RUN steps are left out; tests/image/built has them.
"""

import re
import shutil
import subprocess
import tarfile

import pytest

from image.archive import Archive
from image.builders import BUILDERS, ROOT, make_image
from needs import needs

pytestmark = [pytest.mark.integration, needs("buildah")]

SOURCES = (
    ".dockerignore",
    ".python-version",
    "LICENSE",
    "Makefile",
    "requirements-tracing.lock",
    "requirements.lock",
)


@pytest.fixture(scope="module")
def base(tmp_path_factory):
    """An image with one file, by a name that needs no registry."""
    folder = tmp_path_factory.mktemp("base")
    (folder / "Containerfile").write_text("FROM scratch\nCOPY Containerfile /\n")
    store = [f"--root={folder}/store", f"--runroot={folder}/run", "--storage-driver=vfs"]
    name = f"docker-archive:{folder}/base.tar:localhost/base:1"
    subprocess.run(["buildah", *store, "build", "--quiet", "--tag", name, folder], check=True, timeout=60)
    return name


@pytest.fixture
def tree(tmp_path):
    """Sources whose image has the files that pip would have got."""
    tree = tmp_path / "tree"
    shutil.copytree(ROOT / ".ci", tree / ".ci")
    (tree / ".ci/fetch_hls.py").write_text("")
    for name in SOURCES:
        shutil.copy(ROOT / name, tree)
    (tree / "edge").mkdir()
    (tree / "edge/sbom.json").write_text('{"components": []}')
    text = re.sub(r"(?m)^RUN (.*\\\n)*.*\n", "", (ROOT / "Containerfile").read_text("utf-8"))
    copy = "COPY --from=build /opt/edge /opt/edge\n"
    assert copy in text
    (tree / "Containerfile").write_text(
        text.replace(copy, "COPY --from=build /src/edge /src/*.* /opt/edge/\n")
    )
    return tree


def files_of(out):
    """The names in the top layer."""
    archive = Archive(out / "edge-image.tar", out / "edge-image.sbom.json", "")
    with (
        tarfile.open(archive.path) as layers,
        tarfile.open(fileobj=layers.extractfile(archive.manifest["Layers"][-1])) as top,
    ):
        return top.getnames()


@pytest.mark.nightly
@pytest.mark.parametrize("builder", BUILDERS)
def test_builds_are_reproducible_and_get_a_private_authority(builder, base, tree, tmp_path, authority):
    for name, certificates in (
        ("one", authority.ca_file),
        ("two", authority.ca_file),
        ("public", "/nowhere"),
    ):
        (tree / "edge/sbom.json").touch()
        done = make_image(builder, tree, tmp_path / name, BASE=base, SSL_CERT_FILE=str(certificates))
        assert done.returncode == 0, done.stdout + done.stderr
        assert ("opt/edge/pip-ca.crt" in files_of(tmp_path / name)) is (name != "public")
        assert not (tree / "pip-ca.crt").exists()
    assert (tmp_path / "one/edge-image.tar").read_bytes() == (tmp_path / "two/edge-image.tar").read_bytes()
    assert (tmp_path / "one/edge-image.sbom.json").read_text() == '{"components": []}'


@pytest.mark.parametrize("builder", BUILDERS[:1])
@pytest.mark.parametrize(
    ("variables", "message"),
    [
        ({"SOURCE_DATE_EPOCH": "today"}, "SOURCE_DATE_EPOCH is 'today'; write seconds since 1970"),
        ({"BASE": "docker-archive:/nowhere"}, "`buildah pull docker-archive:/nowhere` says why"),
    ],
)
def test_mistakes_are_explained(builder, tree, tmp_path, variables, message):
    done = make_image(builder, tree, tmp_path / "out", **variables)
    assert done.returncode
    assert message in done.stderr
    assert "Traceback" not in done.stderr
