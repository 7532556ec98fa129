"""A host without a network installs, upgrades and rolls back with the archives of `make archives`."""

import json
import platform
import re
import shutil
import sys

import pytest
from packaging.utils import canonicalize_name

from manual.pages import blocks
from manual.shell import open_shell
from needs import needs
from project.checkouts import ROOT, TAG, VERSION, run

pytestmark = [pytest.mark.integration, needs("git", "npm", "unshare", "ip", "python3.14", "sha256sum")]

MACHINE = platform.machine()
DONE = "-- installed --"
# The build tools, and what only they need.
BUILD_TOOLS = {"editables", "hatchling", "packaging", "pathspec", "pluggy", "tomlkit", "trove-classifiers"}


def locked(name):
    pins = re.findall(r"^([\w.-]+)==(\S+)", (ROOT / name).read_text("utf-8"), re.MULTILINE)
    return {library: version for library, version in pins if library not in BUILD_TOOLS}


def build(checkout, host):
    """Copy the archive of the checkout to the host, and return its version."""
    shutil.rmtree(checkout / "dist", ignore_errors=True)
    run(checkout, sys.executable, ".ci/dist.py")
    archive = checkout / run(checkout, sys.executable, ".ci/archives.py", MACHINE)
    assert f"{archive.name}: OK" in run(archive.parent, "sha256sum", "--check", "SHA256SUMS")
    shutil.copy(archive, host)
    return archive.name.split("-")[1]


def install(shell, host, version):
    """The output of the quick start's commands. /opt and /usr are below `host`, and pip has no settings."""
    commands = blocks("docs/hosts.md")[0].text.replace("1.2.3", version).replace("sudo ", "")
    commands = re.sub(r"(?<!\S)/(opt|usr)/", rf"{host}/\1/", commands)
    return shell(f"(set -e; unset ${{!PIP_@}}; export PIP_CONFIG_FILE=/dev/null\n{commands}echo {DONE})")


def installed(host):
    listed = json.loads(run(host, "opt/edge/bin/pip", "list", "--format=json"))
    return {canonicalize_name(one["name"]): one["version"] for one in listed if one["name"] != "pip"}


def pretend_newer(host, library):
    """As if another release had brought a newer version."""
    (metadata,) = host.glob(f"opt/edge/lib/*/site-packages/{library}-*.dist-info/METADATA")
    metadata.write_text(re.sub(r"(?m)^Version: .*", "Version: 99", metadata.read_text()))
    record = metadata.with_name("RECORD")
    record.write_text(record.read_text().replace(metadata.parent.name, f"{library}-99.dist-info"))
    metadata.parent.rename(metadata.parent.with_name(f"{library}-99.dist-info"))
    assert installed(host)[library] == "99"


@pytest.mark.nightly
def test_host_gets_exactly_the_locked_libraries(checkout, tmp_path_factory):
    host = tmp_path_factory.mktemp("host")
    (host / "usr/local/bin").mkdir(parents=True)
    of_commit = build(checkout, host)
    run(checkout, "git", "tag", TAG)
    assert build(checkout, host) == VERSION != of_commit
    libraries = locked("requirements-tracing.lock")
    assert locked("requirements.lock").items() < libraries.items()
    with open_shell(host) as shell:
        for version in (VERSION, of_commit, VERSION):
            output = install(shell, host, version)
            assert output.endswith(DONE), output
            assert installed(host) == libraries | {"edge-coordinator": version}
            assert shell("usr/local/bin/edge --version") == f"edge, version {version}"
            pretend_newer(host, "idna")
        assert shell("opt/edge/bin/python -c 'import edge.app, opentelemetry.sdk.trace'") == ""

        release = f"edge-{of_commit}-linux-{MACHINE}"
        shell(f"echo >> {release}/wheels/edge_*.whl; tar -cf {release}.tar {release}")
        assert "DO NOT MATCH THE HASHES" in install(shell, host, of_commit)
        assert installed(host)["edge-coordinator"] == VERSION


def test_archive_needs_the_wheel(checkout):
    assert "run `make dist`" in run(checkout, sys.executable, ".ci/archives.py", status=1)
