"""Plays a match on the cluster of `make try-kubernetes`, with most viewers in Mumbai, and prints the reports.

The viewers are those of `edge loadtest`, in the Job of manifests/loadtest.
"""

from __future__ import annotations

import argparse
import json
import os
import re
import shutil
import subprocess
import sys
import time
from concurrent.futures import Future, ThreadPoolExecutor

from trial.cluster import CLUSTER, POD_S, RELEASE, ZONES, Cluster
from trial.commands import ROOT, TrialError, query, retry, run
from trial.image import Image, build
from trial.prerequisites import choose_programs
from trial.program import create_parser, run_program

JOB = "batch.kubernetes.io/job-name=drive"
CITIES = "mumbai=80% pune=10% delhi=10%"
FILES = ("match.toml", "match.csv")  # of the scenario, in trial/
CUT_S, CUT_AT = 40, 0.3  # its length, and the share of the match after which it begins
PROGRESS = re.compile(r"(\d+) s of (\d+): ")  # a line of the load test


def start_job(cluster: Cluster, image: Image, options: argparse.Namespace) -> None:
    """Start the viewers in one pod, and wait until it runs or has ended."""
    domain = json.loads(query(*cluster.helm, "get", "values", RELEASE, "--output=json"))["domain"]
    settings = {
        "SCENARIO": f"/files/{FILES[0]}",
        "VIEWERS": options.viewers,
        "DURATION": f"{options.minutes}m",
        "ENTRY": f"http://{domain}",
        "WATCHED": "/live/main.m3u8?zone={city}",
        "CITIES": CITIES,
        "OPTIONS": f"--connect-to={RELEASE}-proxy:80",  # the forwarded port leads there
        "MACHINES": 1,
    }
    changes = {
        "/spec/completions": 1,
        "/spec/parallelism": 1,
        "/spec/template/spec/containers/0/image": image.name,
    }
    patch = [{"op": "replace", "path": path, "value": value} for path, value in changes.items()]
    folder = cluster.kubeconfig.with_name(f"{CLUSTER}-match")
    overlay = {
        "namespace": cluster.namespace,
        "resources": [os.path.relpath(ROOT / "manifests/loadtest", folder)],
        "patches": [{"target": {"kind": "Job"}, "patch": json.dumps(patch)}],
        "configMapGenerator": [
            {
                "name": "drive",
                "behavior": "merge",
                "literals": [f"{name}={value}" for name, value in settings.items()],
            }
        ],
        "secretGenerator": [{"name": "drive-files", "files": FILES}],
        "generatorOptions": {"disableNameSuffixHash": True},
    }
    folder.mkdir(exist_ok=True)
    for name in FILES:
        shutil.copy(ROOT / "manifests/trial" / name, folder)
    (folder / "kustomization.yaml").write_text(json.dumps(overlay))
    query(*cluster.kubectl, "apply", "--kustomize", folder)
    retry(lambda: phase_beyond(cluster, "Pending"), POD_S)


def delete_job(cluster: Cluster) -> None:
    """End the viewers, if there are any."""
    run(*cluster.kubectl, "delete", "job", "drive", "--ignore-not-found", "--cascade=foreground", quiet=True)


def phase_beyond(cluster: Cluster, *phases: str) -> str:
    """The phase of the Job's pod; raises TrialError while it has one of these."""
    found = [str(pod["status"]["phase"]) for pod in cluster.list_all("pods", JOB)] or ["Pending"]
    if found[0] in phases:
        raise TrialError(f"the pod of the load test is still {found[0]}. To see why: {cluster.look_command}")
    return found[0]


def follow(cluster: Cluster, cut_zone: str | None) -> None:
    """Print the log of the load test until it ends, and cut off a zone on the way."""
    cut: Future[None] | None = None
    command = [*cluster.kubectl, "logs", "--follow", "job/drive"]
    with (
        ThreadPoolExecutor() as threads,
        subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as logs,
    ):
        try:
            for line in logs.stdout or ():
                if not line.startswith("loadtest-report:"):  # the line for `merge`
                    print(line, end="")
                progress = PROGRESS.match(line)
                if cut_zone and not cut and progress and int(progress[1]) >= CUT_AT * int(progress[2]):
                    print(f"==> cutting off {cut_zone} for {CUT_S} s")
                    cut = threads.submit(cluster.cut, cut_zone, CUT_S)
                if cut and cut.done():
                    cut.result()  # raises its error
        finally:
            logs.kill()


def play(options: argparse.Namespace) -> None:
    """Check all that is needed, play the match, and print the reports."""
    if options.viewers < 1 or options.minutes < 2:
        raise TrialError("give at least one viewer and two minutes")
    programs = choose_programs(options.tool, installs=True)
    folder = options.folder.resolve()
    cluster = Cluster(programs, folder, options.namespace)
    if not cluster.is_installed():
        raise TrialError("the trial does not run: start `make try-kubernetes` first, in another terminal")
    print("==> loading the image of the load test")
    archive = folder / f"{CLUSTER}-loadtest.tar"
    image = (
        Image.read(options.image) if options.image else build(programs.engine, archive, with_loadtest=True)
    )
    cluster.load(image)
    print(f"==> playing a match of {options.minutes} minutes; watch it in Grafana and on the live page")
    delete_job(cluster)
    began = time.monotonic()
    try:
        start_job(cluster, image, options)
        follow(cluster, options.cut)
        phase = retry(lambda: phase_beyond(cluster, "Pending", "Running"), POD_S)
    except (KeyboardInterrupt, TrialError):
        delete_job(cluster)
        raise
    print("\n==> the report of edge\n")
    since = f"--since={time.monotonic() - began:.0f}s"
    run(*cluster.kubectl, "exec", f"service/{RELEASE}", "--container=edge", "--", "edge", "report", since)
    if phase != "Succeeded":
        raise TrialError("the load test has failed; the first line of its report says why")


if __name__ == "__main__":
    parser = create_parser("try-match", __doc__, "loadtest-image")
    parser.add_argument("--viewers", type=int, default=100, help="at the peak; default: 100")
    parser.add_argument("--minutes", type=int, default=5, help="default: 5")
    parser.add_argument("--cut", choices=ZONES, help=f"cut this zone off for {CUT_S} s")
    arguments = parser.parse_args()
    sys.exit(run_program("try-match", lambda: play(arguments), "the viewers have left"))
