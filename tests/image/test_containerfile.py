"""What can be checked without building the image; tests/image/built builds it."""

import fnmatch
import json
import os
import re
import runpy
import subprocess
import sys
import tomllib
from importlib.metadata import version
from pathlib import Path
from urllib.parse import quote

import pytest

ROOT = Path(__file__).resolve().parents[2]
TRIM = runpy.run_path(str(ROOT / ".ci/image_trim.py"))
EPOCH_S = 1_767_225_600  # 2026-01-01
CONTAINERFILE = (ROOT / "Containerfile").read_text("utf-8")
BASE = "ARG BASE=docker.io/library/python:3.14-slim\n"


def problems(text):
    """The rules that a Containerfile breaks."""
    lines = re.sub(r"\\\n\s*", "", re.sub(r"(?m)^\s*#.*\n", "", text)).splitlines()
    steps = [(word, rest.strip()) for word, _, rest in (line.partition(" ") for line in lines if line)]
    starts = [index for index, (word, _) in enumerate(steps) if word == "FROM"]
    last = dict(steps[starts[-1] :])
    pip = [part for word, rest in steps if word == "RUN" for part in rest.split("&&") if "/pip" in part]
    locked = [
        ("--require-hashes" in one and "--only-binary :all:" in one) or "--no-index" in one for one in pip
    ]
    rules = {
        "the base is a slim Python image of a fixed version": re.search(
            r"(?m)^ARG BASE=[a-z0-9./-]+/python:3\.\d+(\.\d+)?-slim(-[a-z]+)?$", text
        ),
        "all stages use the base": all(steps[index][1].split()[0] == "${BASE}" for index in starts),
        "there are several stages": len(starts) > 1,
        "the user is a number other than 0": re.fullmatch(r"[1-9]\d*:[1-9]\d*", last.get("USER", "")),
        "the entry point needs no shell": last.get("ENTRYPOINT", "").startswith("["),
        "the last stage runs nothing": "RUN" not in last,
        "packages are locked": locked and all(locked),
        "it needs no BuildKit": not re.search(
            r"(?m)^(# *syntax *=|RUN --|(COPY|ADD) .*--(?!from=|chown=)|\w+ .*<<)", text
        ),
        "no argument is called SOURCE_DATE_EPOCH": "ARG SOURCE_DATE_EPOCH" not in text,
        "nothing is downloaded": not re.search(r"(?m)^ADD |curl |wget ", text),
        "there are no secrets": not re.search(
            r"(?i)(password|passwd|secret|token|api_?key|private_?key)[a-z_]*\s*=", text
        ),
    }
    return [rule for rule, kept in rules.items() if not kept]


def test_the_containerfiles_follow_the_rules():
    assert problems(CONTAINERFILE) == []
    loadtest = (ROOT / "loadtest/Containerfile").read_text("utf-8")
    edge = f"ARG EDGE=localhost/edge:{version('edge-coordinator').partition('+')[0]}\n"
    assert edge in loadtest
    assert problems(loadtest.replace(edge, BASE).replace("${EDGE}", "${BASE}")) == []


@pytest.mark.parametrize(
    ("old", "new", "rule"),
    [
        ("python:3.14-slim-trixie", "python:latest", "the base is a slim Python image of a fixed version"),
        ("FROM ${BASE}\n", "FROM debian\n", "all stages use the base"),
        ("USER 65532:65532", "USER edge", "the user is a number other than 0"),
        ("USER 65532:65532", "USER 0:0", "the user is a number other than 0"),
        ('ENTRYPOINT ["edge"]', "ENTRYPOINT edge", "the entry point needs no shell"),
        ("EXPOSE", "RUN true\nEXPOSE", "the last stage runs nothing"),
        ("--require-hashes", "", "packages are locked"),
        ("--no-index", "", "packages are locked"),
        ("EXPOSE", "ADD https://example.org/x /x\nEXPOSE", "nothing is downloaded"),
        ("RUN if", "RUN --mount=type=cache,target=/wheels if", "it needs no BuildKit"),
        ("COPY --from=build", "COPY --from=build --link", "it needs no BuildKit"),
        ("ARG FILE_TIME_S", "ARG SOURCE_DATE_EPOCH", "no argument is called SOURCE_DATE_EPOCH"),
        ("PYTHONDONTWRITEBYTECODE=1", "ADMIN_TOKEN=hunter2", "there are no secrets"),
    ],
)
def test_a_broken_rule_is_found(old, new, rule):
    assert old in CONTAINERFILE
    assert rule in problems(CONTAINERFILE.replace(old, new))


def test_docker_finds_the_containerfile():
    assert (ROOT / "Dockerfile").read_text("utf-8") == CONTAINERFILE
    assert is_copied("Containerfile"), "without BuildKit, Docker follows the link in its copy of the folder"


def is_copied(path):
    """Whether .dockerignore lets a path into the build: the last pattern that matches it or a parent folder decides."""
    parts, copied = path.split("/"), True
    parents = ["/".join(parts[:count]) for count in range(1, len(parts) + 1)]
    for line in (ROOT / ".dockerignore").read_text("utf-8").splitlines():
        pattern = line.lstrip("!")
        names = parts if pattern.startswith("**/") else parents
        if line and any(fnmatch.fnmatchcase(name, pattern.removeprefix("**/")) for name in names):
            copied = line.startswith("!")
    return copied


def test_only_sources_are_copied_into_the_build():
    sources = [
        ".ci/image_sbom.py",
        ".ci/image_trim.py",
        ".ci/version.py",
        "LICENSE",
        "edge/cli/main.py",
        "pyproject.toml",
    ]
    sources += ["loadtest/requirements.lock", "requirements-tracing.lock", "requirements.lock"]
    build = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["tool"]["hatch"]["build"]
    sources += build["targets"]["wheel"]["only-include"]
    assert [path for path in sources if not ((ROOT / path).exists() and is_copied(path))] == []
    others = [
        ".env",
        ".git/config",
        ".venv/bin/python",
        "build/edge-image.tar",
        "cluster.key",
        "tests/needs.py",
    ]
    assert [path for path in [*others, "edge/__pycache__/model.cpython-313.pyc"] if is_copied(path)] == []
    # Podman and buildah would use it in place of .dockerignore.
    assert not (ROOT / ".containerignore").exists()


@pytest.mark.nightly
def test_the_sbom_lists_this_environment_and_is_reproducible(tmp_path):
    environment = os.environ | {"SOURCE_DATE_EPOCH": str(EPOCH_S)}
    for name in ("one.json", "two.json"):
        command = [sys.executable, ROOT / ".ci/image_sbom.py", tmp_path / name]
        subprocess.run(command, env=environment, timeout=50, check=True)
    assert (tmp_path / "one.json").read_bytes() == (tmp_path / "two.json").read_bytes()
    sbom = json.loads((tmp_path / "one.json").read_bytes())
    assert (sbom["bomFormat"], sbom["specVersion"]) == ("CycloneDX", "1.6")
    assert sbom["metadata"]["timestamp"] == "2026-01-01T00:00:00Z"
    assert (
        sbom["metadata"]["component"]["purl"]
        == f"pkg:pypi/edge-coordinator@{quote(version('edge-coordinator'))}"
    )
    refs = [one["bom-ref"] for one in sbom["components"]]
    assert refs == sorted(set(refs)) == sbom["dependencies"][0]["dependsOn"]
    assert {f"pkg:pypi/{name}@{version(name)}" for name in ("aiohttp", "kubernetes", "zstandard")} <= set(
        refs
    )


@pytest.fixture
def environment(tmp_path):
    """A small Python environment as the build creates it."""
    kept = ["bin/edge", "bin/python3", "lib/p/some/__init__.py", "lib/p/kubernetes/client/models/__init__.py"]
    kept += ["lib/p/kubernetes/aio/client/models/v1_pod.py"]
    unused = [
        "bin/activate",
        "lib/p/some/tests/test_it.py",
        "lib/p/some/fast.pyx",
        "lib/p/zstandard/_cffi.x.so",
    ]
    unused += ["lib/p/kubernetes/client/models/v1_pod.py"]
    for file in kept + unused:
        (tmp_path / file).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / file).write_text("answer = 42\n")
    return tmp_path, kept


def test_unused_files_are_removed(environment):
    folder, kept = environment
    TRIM["trim"](folder, folder / "lib/p")
    assert {str(path.relative_to(folder)) for path in folder.rglob("*") if path.is_file()} == set(kept)


def test_byte_code_has_no_timestamp_and_broken_source_fails(environment, monkeypatch):
    folder, _ = environment
    monkeypatch.setattr(sys, "pycache_prefix", str(folder / "pycache"))
    TRIM["compile_all"](folder / "lib/p")
    (compiled,) = folder.glob("pycache/**/some/__init__.*.pyc")
    assert int.from_bytes(compiled.read_bytes()[4:8], "little") == 1  # PEP 552: unchecked hash
    (folder / "lib/p/some/__init__.py").write_text("answer =\n")
    with pytest.raises(SystemExit, match="some does not compile"):
        TRIM["compile_all"](folder / "lib/p")


def test_all_files_get_the_same_time(environment):
    folder, _ = environment
    (folder / "lib64").symlink_to("lib")
    TRIM["stamp"](folder, EPOCH_S)
    assert {path.lstat().st_mtime for path in [folder, *folder.rglob("*")]} == {EPOCH_S}
