"""The built image: small, reproducible, and able to run as a pod. `make image-test`; takes minutes."""

import asyncio
import json
import re
import signal
import time

import aiohttp
import psutil
import pytest

from needs import needs

pytestmark = [needs("mmdebstrap", "unshare"), pytest.mark.timeout(1700)]

IMPORT_ALL = """
import importlib, pkgutil, edge
names = [one.name for one in pkgutil.walk_packages(edge.__path__, "edge.") if not one.name.endswith("__main__")]
names = [name for name in names if not name.startswith("edge.tracing.")]  # needs EXTRA=tracing
for name in names:
    importlib.import_module(name)
print(len(names))
"""
NOT_COMPILED = """
import os, sys, edge.cli.node, edge.kubernetes.api
print([one.__name__ for one in list(sys.modules.values())
       if getattr(one, "__cached__", None) and not os.path.exists(one.__cached__)])
"""
KUBERNETES_CLIENT = """
from kubernetes.aio.client import V1Pod
pod = V1Pod.from_dict({"metadata": {"name": "a"}, "spec": {"containers": [{"name": "b"}]}})
print(pod.metadata.name, pod.spec.containers[0].name)
"""
BUILD_TOOLS = {"cc", "gcc", "g++", "ld", "make", "hatchling"}
SOURCES = {
    "pip-ca.crt",
    ".env",
    ".git",
    "tests",
    "requirements.lock",
    "requirements-tracing.lock",
    "stale.cpython-313.pyc",
}


def test_the_image_is_small(archive):
    size = archive.compressed_bytes()
    assert size <= 100_000_000
    printed = re.search(r"edge-image\.tar: ([0-9.]+) MB compressed", archive.output)
    assert float(printed[1]) == pytest.approx(size / 1e6, rel=0.01)


def test_the_build_is_reproducible(archive, build):
    other = build()
    assert archive.settings["rootfs"]["diff_ids"] == other.settings["rootfs"]["diff_ids"]
    assert archive.path.read_bytes() == other.path.read_bytes()
    assert archive.sbom_path.read_bytes() == other.sbom_path.read_bytes()


def test_the_configuration_of_the_image(archive):
    config = archive.settings["config"]
    assert (config["User"], config["Entrypoint"], config["Cmd"]) == ("65532:65532", ["edge"], ["run"])
    labels = {name.removeprefix("org.opencontainers.image."): text for name, text in config["Labels"].items()}
    assert labels["licenses"] == "Apache-2.0"
    assert archive.manifest["RepoTags"] == [f"localhost/edge:{labels['version']}"]
    assert archive.sbom["metadata"]["component"]["version"] == labels["version"]


def test_the_image_has_no_secrets_and_no_build_tools(archive, root):
    names = {path.name for path in root.rglob("*")}
    assert "edge" in names
    assert not names & (BUILD_TOOLS | SOURCES)
    assert "hunter2" not in json.dumps(archive.settings)


def test_the_sbom_lists_all_installed_packages(archive, root):
    components = [archive.sbom["metadata"]["component"], *archive.sbom["components"]]
    listed = {one["purl"].split("?")[0] for one in components}
    packages = next(root.glob("opt/edge/lib/python3.*/site-packages"))
    installed = [path.name.removesuffix(".dist-info").split("-") for path in packages.glob("*.dist-info")]
    python = {f"pkg:pypi/{name.replace('_', '-').lower()}@{version}" for name, version in installed}
    assert python == {one for one in listed if one.startswith("pkg:pypi/")}
    debian = (root / "var/lib/dpkg/status").read_text().count("\nStatus: install ok installed\n")
    assert debian == sum("pkg:deb/" in one for one in listed)
    assert (root / "opt/edge/sbom.json").read_bytes() == archive.sbom_path.read_bytes()


def test_all_modules_can_be_imported_and_are_compiled(archive, root):
    assert int(archive.run_python(root, IMPORT_ALL)) > 50
    assert archive.run_python(root, NOT_COMPILED) == "[]"
    assert archive.run_python(root, KUBERNETES_CLIENT) == "a b"


def test_it_runs_without_root_on_a_read_only_file_system(archive, root):
    script = "import os; print(os.getpid(), os.getuid(), os.access('/tmp', os.W_OK))"
    assert archive.run_python(root, script) == "1 65532 False"


async def test_as_process_1_it_starts_quickly_and_stops_on_sigterm(archive, root):
    assert min([await start_and_stop(archive, root) for _ in range(3)]) < 1.5


async def start_and_stop(archive, root):
    """Start a node and stop it when it is ready; the seconds until then."""
    binds = [f"--{port}-bind=127.0.0.1:0" for port in ("gossip", "public", "admin")]
    command = archive.as_a_pod(root, "run", "--node-name=a", "--cache-origin=http://127.0.0.1:1", *binds)
    began = time.monotonic()
    process = await asyncio.create_subprocess_exec(*command, stderr=asyncio.subprocess.PIPE)
    try:
        async with asyncio.timeout(20):
            log = ""
            while not (admin := re.search(r"admin (http://\S+:\d+)", log)):
                line = await process.stderr.readline()
                assert line, log
                log += line.decode()
            async with aiohttp.ClientSession() as http, http.get(f"{admin[1]}/readyz") as response:
                assert response.status == 200
        ready_s = time.monotonic() - began
        psutil.Process(process.pid).children()[0].send_signal(signal.SIGTERM)
        assert await asyncio.wait_for(process.wait(), 8) == 0
    finally:
        if process.returncode is None:
            # `unshare --kill-child` fails after a change of user.
            for child in psutil.Process(process.pid).children():
                child.kill()
            await process.wait()
    return ready_s
