"""Several machines of an Indexed Job simulate viewers together, and their reports are merged into one."""

import pytest
import yaml

from helm.render import MANIFESTS
from kube.commands import get, kubectl, until
from loadtest.load.drive.merge import read
from loadtest.load.report.files import holds

MACHINES, VIEWERS = 3, 60
JOB = "batch.kubernetes.io/job-name=drive"


def write_overlay(namespace, folder):
    """A kustomization with another namespace and other numbers, as users would write it."""
    paths = ("/spec/completions", "/spec/parallelism")
    count = [{"op": "replace", "path": path, "value": MACHINES} for path in paths]
    literals = [f"VIEWERS={VIEWERS}", "SPEED=24", f"MACHINES={MACHINES}", "SCENARIO=/files/final.csv"]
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
def job(live, tmp_path):
    """The overlay's folder. Its objects are deleted afterwards: finished pods would count as busy in other tests."""
    write_overlay(live.release.namespace, tmp_path)
    kubectl("apply", "-k", str(tmp_path))
    yield tmp_path
    kubectl("delete", "-k", str(tmp_path), "--ignore-not-found")


def test_machines_simulate_viewers_together(live, job, note):
    namespace = live.release.namespace
    until(lambda: get("job", "-n", namespace)[0]["status"].get("completionTime"), 240, "the Job is complete")
    assert get("job", "-n", namespace)[0]["status"]["succeeded"] == MACHINES
    first = f"{JOB},batch.kubernetes.io/job-completion-index=0"
    (job / "drive.log").write_text(kubectl("logs", "-n", namespace, "-l", first, "--tail=-1"))
    result = read(job / "drive.log")
    machines = {one["spec"]["nodeName"] for one in get("pods", "-n", namespace, "-l", JOB)}
    peak = max(result["series"]["viewers"])
    note(
        f"{result['counts']['requests']:.0f} requests of {peak} viewers on {len(machines)} machines, "
        f"segments p99 {result['latency_ms']['segment']['p99']} ms, {result['failed_outside']} failed"
    )
    assert result["indices"] == list(range(MACHINES))
    assert peak == VIEWERS
    # Viewers of one stream gather on its owners, so not every node needs to have some.
    assert set(result["nodes"]) <= {f"{pod.ip}:7780" for pod in live.release.pods()}
    assert sum(result["nodes"].values()) > 10 * VIEWERS
    assert len(machines) > 1
    assert holds(result), result["verdicts"]
