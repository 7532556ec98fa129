"""Versions, and the packages that `make dist` builds."""

import re
import runpy
import shutil
import sys
import tarfile
import zipfile
from pathlib import Path

import pytest
import yaml

from edge.model import ConfigError
from loadtest.extra import require
from needs import needs
from project.checkouts import ROOT, TAG, VERSION, run

read_version = runpy.run_path(str(ROOT / ".ci/version.py"))["read_version"]


def dist(checkout, *options, status=0):
    return run(checkout, sys.executable, ".ci/dist.py", *options, status=status)


@needs("git")
def test_version_names_the_commit_unless_that_is_the_release(tmp_path):
    shutil.copy(ROOT / "pyproject.toml", tmp_path)
    assert read_version(tmp_path) == VERSION
    run(tmp_path, "git", "init")
    assert read_version(tmp_path) == VERSION  # no commit yet
    run(tmp_path, "git", "commit", "--allow-empty", "--message=first")
    run(tmp_path, "git", "tag", f"{TAG}-other")
    commit = run(tmp_path, "git", "rev-parse", "--short=7", "HEAD")
    assert read_version(tmp_path) == f"{VERSION}+20261121.g{commit}"
    run(tmp_path, "git", "tag", TAG)
    assert read_version(tmp_path) == VERSION


def test_chart_and_images_have_the_version_of_the_package():
    chart = ROOT / "helm/edge/Chart.yaml"
    fields = yaml.safe_load(chart.read_text("utf-8"))
    assert fields["version"] == fields["appVersion"] == VERSION
    assert f"\nARG VERSION={VERSION}\n" in (ROOT / "Containerfile").read_text("utf-8")
    for file in (
        chart,
        ROOT / "loadtest/Containerfile",
        ROOT / "manifests/README.md",
        *ROOT.glob("manifests/**/*.yaml"),
    ):
        tags = re.findall(r"localhost/edge(?:-loadtest)?:([\d.]+)", file.read_text("utf-8"))
        assert set(tags) <= {VERSION}, file


def check_files_of_the_chart(wheel, folder):
    """The program finds them in the wheel, away from any checkout."""
    with zipfile.ZipFile(wheel) as packed:
        packed.extractall(folder)
    code = "from edge.chart_files import *; print(ALERTS, NGINX_SCRIPT, *DASHBOARDS.iterdir())"
    paths = [Path(path) for path in run(folder, sys.executable, "-c", code).split()]
    found = {path.relative_to(folder / "edge/chart"): path.read_bytes() for path in paths}
    chart = ROOT / "helm/edge"
    sources = [chart / "files/alerts.yaml", chart / "files/nginx.sh", *chart.glob("dashboards/*.json")]
    assert found == {path.relative_to(chart): path.read_bytes() for path in sources}
    runbooks = Path(run(folder, sys.executable, "-c", "from edge.chart_files import *; print(RUNBOOKS)"))
    assert runbooks.is_relative_to(folder)
    assert {path.name for path in runbooks.iterdir()} == {path.name for path in ROOT.glob("docs/runbooks/*")}


@pytest.mark.nightly
@pytest.mark.integration
@needs("git", "npm", "sha256sum")
@pytest.mark.parametrize("tag", ["", TAG], ids=["commit", "release"])
def test_packages_have_one_version_and_the_player(checkout, tag):
    if tag:
        run(checkout, "git", "tag", tag)
    version, out = read_version(checkout), checkout / "dist"
    dist(checkout, f"--tag={tag}")
    assert run(out, "sha256sum", "--check", "SHA256SUMS").count(": OK") == 3
    assert not tag or (out / "NOTES.md").read_text() == "New.\n"
    with tarfile.open(out / f"edge-{version}.tgz") as packed:
        chart = yaml.safe_load(packed.extractfile("edge/Chart.yaml"))
    assert (chart["version"], chart["appVersion"]) == (version, VERSION)
    wheel = out / f"edge_coordinator-{version}-py3-none-any.whl"
    with zipfile.ZipFile(wheel) as packed:
        names = {Path(name).name for name in packed.namelist() if "/vendor/" in name}
    assert names == {
        f"{name}.{end}" for name in ("hls", "dash") for end in ("min.js", "min.version", "LICENSE.txt")
    }
    check_files_of_the_chart(wheel, checkout / "unpacked")
    options = ("--no-deps", "--no-index", "--no-build-isolation", "--no-cache-dir", "--wheel-dir=again")
    run(out, sys.executable, "-m", "pip", "wheel", *options, f"edge_coordinator-{version}.tar.gz")
    assert (out / "again" / wheel.name).read_bytes() == wheel.read_bytes()


@pytest.mark.integration
@needs("git", "npm")
def test_release_needs_its_tag_unchanged_files_and_a_changelog(checkout):
    assert "check out the tag" in dist(checkout, f"--tag={TAG}", status=1)
    run(checkout, "git", "tag", TAG)
    (checkout / "CHANGELOG.md").write_text("## [Unreleased]\n")
    assert "differ from the tag" in dist(checkout, f"--tag={TAG}", status=1)
    run(checkout, "git", "commit", "--all", "--message=second")
    run(checkout, "git", "tag", "--force", TAG)
    assert f"{VERSION} has no section" in dist(checkout, f"--tag={TAG}", status=1)
    assert not list(checkout.glob("dist/*"))


@pytest.mark.nightly
@pytest.mark.integration
@needs("git", "npm")
def test_pip_finds_the_extra_as_manual_and_error_name_it_without_an_index(checkout):
    with pytest.raises(ConfigError) as missing:
        require("no_such_library")
    in_manual, in_error = (
        re.findall(r"pip install '(.*?)'", re.sub(r"git\+[^']+", f"git+file://localhost{checkout}", text))
        for text in ((ROOT / "docs/loadtest.md").read_text("utf-8"), str(missing.value))
    )
    assert in_manual == in_error
    assert len(in_manual) == 2
    for requirement in in_manual:
        options = ("--dry-run", "--no-index", "--no-build-isolation")
        output = run(checkout, sys.executable, "-m", "pip", "install", *options, requirement)
        assert "Would install edge-coordinator-" in output
        assert "already satisfied: hdrhistogram" in output
