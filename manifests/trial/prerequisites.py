"""What the trial needs of this machine. Each thing that is missing gets one sentence that says how to get it."""

from __future__ import annotations

import os
import re
import shutil
import sys
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import NamedTuple

from trial.commands import TrialError, query

TOOLS, ENGINES = ("kind", "minikube"), ("docker", "podman")
KIND_ENGINE = "KIND_EXPERIMENTAL_PROVIDER"  # a variable of kind
PAGES = {
    "docker": "https://docs.docker.com/get-started/get-docker/",
    "helm": "https://helm.sh/docs/intro/install/",
    "kind": "https://kind.sigs.k8s.io/docs/user/quick-start/",
    "kubectl": "https://kubernetes.io/docs/tasks/tools/",
    "minikube": "https://minikube.sigs.k8s.io/docs/start/",
    "podman": "https://podman.io/docs/installation",
}
# The chart needs Kubernetes 1.28, which minikube installs from 1.32 on. kind 0.24 drops DNS queries of pods that have a
# NetworkPolicy (kind#3713).
OLDEST = {"helm": (3, 14), "kind": (0, 25), "minikube": (1, 32)}
VERSION_OPTIONS = {"helm": ["--short"], "kubectl": ["--client"], "minikube": ["--short"]}
# All nodes are containers that share the limit of one kernel. Linux's default of 128 is too low for several.
INOTIFY_FILE, INOTIFY_INSTANCES = "/proc/sys/fs/inotify/max_user_instances", 512


class Programs(NamedTuple):
    """The programs that the trial uses, of those that have alternatives."""

    tool: str  # of TOOLS
    engine: str  # of ENGINES


def choose_programs(tool: str | None, *, installs: bool) -> Programs:
    """Programs that work; raises TrialError with all that is missing.

    Args:
        tool: kind or minikube, if the user has chosen.
        installs: whether the chart is to be installed.
    """
    problems: list[str] = []

    def choose(names: Sequence[str], find_problem: Callable[[str], str]) -> str:
        found = []
        for name in filter(shutil.which, names):
            found.append(find_problem(name))
            if not found[-1]:
                return name
        offers = " or ".join(f"{name} ({PAGES[name]})" for name in names)
        problems.append(found[0] if found else f"Install {offers}.")
        return ""

    tool = choose([tool] if tool else TOOLS, version_problem)
    engines = sorted(ENGINES, key=lambda name: name != os.environ.get(KIND_ENGINE))
    engine = choose(engines, engine_problem)
    for name in ("kubectl", "helm") if installs else ():
        choose([name], version_problem)
    if problems:
        raise TrialError("\n  ".join(["this machine is not ready:", *problems]))
    return Programs(tool, engine)


def version_problem(name: str) -> str:
    """What to do if a program does not run or is too old; else empty."""
    command = [name, "version", *VERSION_OPTIONS.get(name, [])]
    try:
        found = re.search(r"v(\d+)\.(\d+)", query(*command))
    except TrialError:
        return f"Install {name} again ({PAGES[name]}), because `{' '.join(command)}` fails."
    oldest = OLDEST.get(name, (0, 0))
    if found and (int(found[1]), int(found[2])) < oldest:
        return (
            f"Update {name} from {found[1]}.{found[2]} to {oldest[0]}.{oldest[1]} or newer ({PAGES[name]})."
        )
    return ""


def engine_problem(name: str) -> str:
    """What to do if Docker or Podman does not answer; else empty."""
    try:
        query(name, "info")
    except TrialError as error:
        if name == "podman":
            return "Make `podman info` work; on macOS, run `podman machine init` and `podman machine start`."
        if "permission denied" in str(error).lower():
            return "Get access to Docker: run `sudo usermod -aG docker $USER`, and log in again."
        return "Start Docker: open Docker Desktop, or run `sudo systemctl start docker`."
    return ""


def inotify_problem(engine: str, image: str) -> str:
    """What to do if the kernel of the containers allows too few inotify instances for several nodes; else empty.

    On other systems than Linux that kernel is in a virtual machine, so a container of `image` reads the limit. A limit
    that cannot be read counts as high enough.
    """
    on_linux = sys.platform == "linux"
    in_container = (
        engine,
        "run",
        "--rm",
        "--pull=never",
        "--network=none",
        "--entrypoint=cat",
        image,
        INOTIFY_FILE,
    )
    try:
        limit = int(Path(INOTIFY_FILE).read_text() if on_linux else query(*in_container))
    except (OSError, TrialError, ValueError):
        return ""
    if limit >= INOTIFY_INSTANCES:
        return ""
    where = "" if on_linux else f" in the virtual machine of {engine}"
    return (
        f"The limit of {limit} inotify instances is too low for several nodes, so a new cluster has one node for "
        f"all zones.\nFor a node in each, run `sudo sysctl fs.inotify.max_user_instances={INOTIFY_INSTANCES}`{where}, "
        "and remove the cluster if it has one node."
    )
