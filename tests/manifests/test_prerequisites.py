"""`make try-kubernetes` up to the start of its cluster, with mocks of all programs; tests/kube has the rest."""

import os
import re
import sys

import pytest

from manifests.machine import Machine
from needs import OLDEST_PYTHON, needs
from trial.prerequisites import INOTIFY_FILE, inotify_problem

# One after another, because the trial checks fixed ports.
pytestmark = [needs(OLDEST_PYTHON), pytest.mark.xdist_group("trial")]

# What these programs print. Creating a cluster fails, so the trial ends there.
WORKING = {
    "kind": 'echo "kind v0.31.0 go1.26.1 linux/amd64"; [ "$1" != create ]',
    "minikube": 'echo v1.38.1; [ "$1" != start ]',
    "docker": "true",
    "kubectl": "echo Client Version: v1.34.3",
    "helm": "echo v4.2.0+g3e5ed4b",
}
STOPPED = "echo Cannot connect to the Docker daemon at unix:///var/run/docker.sock. >&2; exit 1"
DENIED = "echo permission denied while trying to connect to the Docker daemon socket >&2; exit 1"


@pytest.fixture
def machine(tmp_path):
    machine = Machine(tmp_path)
    yield machine
    machine.close()


def assert_stops_at_once(machine, message, *options):
    output = machine.start(*options)
    assert message in output
    assert "Traceback" not in output
    assert (machine.process.returncode, machine.take_calls("build", "create", "start")) == (1, [])
    return output


def test_all_missing_programs_are_named(machine):
    output = assert_stops_at_once(machine, "this machine is not ready")
    lines = [re.findall(r"(\w+) \(https://", line) for line in output.splitlines()[1:]]
    assert lines == [["kind", "minikube"], ["docker", "podman"], ["kubectl"], ["helm"]]


@pytest.mark.parametrize(
    ("programs", "message"),
    [
        ({"docker": STOPPED}, "Start Docker"),
        ({"docker": DENIED}, "sudo usermod -aG docker"),
        ({"docker": None, "podman": "exit 125"}, "podman machine start"),
        ({"helm": "echo v3.9.4+gdbc6d8e"}, "Update helm from 3.9 to 3.14 or newer"),
        ({"kind": "echo kind v0.24.0 go1.22.6", "minikube": None}, "Update kind from 0.24 to 0.25 or newer"),
        ({"kubectl": "exit 126"}, "Install kubectl again"),
    ],
)
def test_program_that_does_not_work_gets_one_sentence(machine, programs, message):
    machine.install_scripts(**{name: script for name, script in (WORKING | programs).items() if script})
    assert len(assert_stops_at_once(machine, message).splitlines()) == 2


def test_wrong_files_are_reported_before_anything_is_created(machine):
    machine.install_scripts(**WORKING)
    assert_stops_at_once(machine, "--values: /no.yaml is not a file", "--values=/no.yaml")
    assert_stops_at_once(machine, "is not an archive of `make image`", f"--image={__file__}")


def test_a_match_needs_the_trial(machine):
    machine.install_scripts(**WORKING | {"kubectl": '[ "$1" = version ]'})
    status, output = machine.play_match()
    assert (status, machine.take_calls("build")) == (1, [])
    assert "start `make try-kubernetes` first" in output


@pytest.mark.parametrize("is_rootless", ["true", "false"])
def test_minikube_is_told_to_use_podman(machine, is_rootless):
    minikube = 'echo "v1.38.1 rootless $MINIKUBE_ROOTLESS"; [ "$1" != start ]'
    machine.install_scripts(
        **WORKING | {"docker": STOPPED, "podman": f"echo {is_rootless}", "minikube": minikube}
    )
    assert f"rootless {is_rootless}" in machine.start("--tool=minikube", f"--image={machine.empty_archive()}")
    (call,) = machine.take_calls("start")
    assert {"--driver=podman", "--container-runtime=containerd"} <= {*call}


def test_podman_is_used_by_trial_and_kind_if_docker_is_stopped(machine):
    kind = 'echo "kind uses $KIND_EXPERIMENTAL_PROVIDER"; [ "$1" != create ]'
    machine.install_scripts(**WORKING | {"docker": STOPPED, "podman": '[ "$1" != build ]', "kind": kind})
    assert "pip-ca.crt" in machine.start()
    assert machine.take_calls("build") == [["podman", "build", "--tag", "localhost/edge:trial", "."]]
    assert "kind uses podman" in machine.start(f"--image={machine.empty_archive()}")


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
@pytest.mark.parametrize(
    ("tool", "limit", "last_word"),
    [
        ("kind", 128, "edge-trial"),
        ("kind", 512, "kind-config.yaml"),
        ("minikube", 128, "1"),
        ("minikube", 512, "3"),
    ],
)
def test_cluster_has_one_node_if_the_inotify_limit_is_low(machine, tool, limit, last_word):
    machine.install_scripts(**WORKING)
    machine.inotify_instances = limit
    output = machine.start(f"--tool={tool}", f"--image={machine.empty_archive()}")
    (call,) = machine.take_calls("create", "start")
    assert call[-1].rpartition("/")[2] == last_word
    assert ("sudo sysctl fs.inotify.max_user_instances=512" in output) is (limit == 128)
    assert f"make try-kubernetes ARGS='--remove --tool {tool}'" in output


def test_on_macos_a_container_reads_the_inotify_limit(machine, monkeypatch):
    machine.install_scripts(docker="echo 128")
    monkeypatch.setenv("HOME", str(machine.folder))
    with monkeypatch.context() as patch:
        patch.setattr(sys, "platform", "darwin")
        problem, without_engine = (
            inotify_problem(str(machine.folder / "bin/docker"), "a"),
            inotify_problem("", ""),
        )
    assert "in the virtual machine" in problem
    assert not without_engine
    assert machine.take_calls("run")[0][-2:] == ["a", INOTIFY_FILE]
