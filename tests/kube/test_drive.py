"""Several machines of an Indexed Job simulate viewers together, and their reports are merged into one."""

import re

import pytest
import yaml

from helm.render import MANIFESTS, code_blocks
from kube.commands import get, kubectl, run
from loadtest.load.drive.merge import read
from loadtest.load.report.files import holds

MACHINES, VIEWERS = 3, 60
JOB = "batch.kubernetes.io/job-name=drive"
(COMMANDS,) = (
    one for one in code_blocks((MANIFESTS / "README.md").read_text("utf-8"), "sh") if "job/drive" in one
)


def write_overlay(namespace, folder, *settings):
    """A kustomization with another namespace and other numbers, as users would write it."""
    paths = ("/spec/completions", "/spec/parallelism")
    count = [{"op": "replace", "path": path, "value": MACHINES} for path in paths]
    literals = [f"VIEWERS={VIEWERS}", f"MACHINES={MACHINES}", "SCENARIO=/files/final.csv", *settings]
    (folder / "final.csv").write_text("time,viewers\n19:30,100\n19:36,2000\n19:42,2000\n")
    overlay = {
        "namespace": namespace,
        "resources": ["base"],
        "patches": [{"target": {"kind": "Job", "name": "drive"}, "patch": yaml.safe_dump(count)}],
        "configMapGenerator": [{"name": "drive", "behavior": "merge", "literals": literals}],
        "secretGenerator": [{"name": "drive-files", "files": ["final.csv"]}],
        "generatorOptions": {"disableNameSuffixHash": True},
    }
    (folder / "base").symlink_to(MANIFESTS / "loadtest")
    (folder / "kustomization.yaml").write_text(yaml.safe_dump(overlay))


@pytest.fixture
def run_job(live, tmp_path):
    """Runs the commands of the README with an overlay, and returns their output.

    The objects are deleted afterwards: finished pods would count as busy in other tests.
    """

    def run_with(*settings):
        write_overlay(live.release.namespace, tmp_path, *settings)
        script = COMMANDS.replace("manifests/loadtest", str(tmp_path))
        return run("bash", "-ec", script.replace("-n edge", f"-n {live.release.namespace}"), timeout_s=240)

    yield run_with
    kubectl("delete", "-k", str(tmp_path), "--ignore-not-found")


def test_a_mistake_ends_the_job_at_once(run_job):
    output = run_job("CA_FILE=/files/missing.pem")
    assert re.search(r"^drive +Failed", output, re.MULTILINE)
    assert "--ca-file: /files/missing.pem cannot be read" in output


def test_machines_simulate_viewers_together(live, run_job, tmp_path, note):
    namespace = live.release.namespace
    output = run_job("DURATION=30s", "CITIES=mumbai=80% pune=20%", "WATCHED=/live/main.m3u8?zone={city}")
    assert re.search(rf"^drive +Complete +{MACHINES}/{MACHINES}", output, re.MULTILINE)
    assert f"of 30: on this machine of {MACHINES}" in output
    (tmp_path / "drive.log").write_text(output)
    result = read(tmp_path / "drive.log")
    machines = {one["spec"]["nodeName"] for one in get("pods", "-n", namespace, "-l", JOB)}
    peak = max(result["series"]["viewers"])
    note(
        f"{result['counts']['requests']:.0f} requests of {peak} viewers on {len(machines)} machines, "
        f"segments p99 {result['latency_ms']['segment']['p99']} ms, {result['failed_outside']} failed"
    )
    assert result["indices"] == list(range(MACHINES))
    assert peak == VIEWERS
    # The pod that the Service chooses serves the playlists. Media may come from there too, or from any other pod.
    assert set(result["nodes"]) <= {"edge", *(f"{pod.ip}:7780" for pod in live.release.pods())}
    assert sum(result["nodes"].values()) > 10 * VIEWERS
    assert len(machines) > 1
    assert holds(result), result["verdicts"]
